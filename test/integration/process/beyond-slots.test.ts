/**
 * Programs that call `listen()` take as many connections as under plain node, unless `slots` is
 * set.
 */

import { fetchBody } from '../../support/clients/http.js'
import { rawGet } from '../../support/clients/raw-http.js'
import { fixture, withServer } from '../../support/harness/test-server.js'

const app = fixture('listening/patient.js')

withServer(
  'app: serves more event streams than a kid has slots',
  { app, kids: 1, mayLog: [/^overload/] },
  async (t, served) => {
    const streams = Array.from({ length: 130 }, () => served.client({ send: rawGet('/events') }))
    for (const stream of streams) t.match(await stream.answered, /^HTTP\/1.1 200 /)
    t.equal(await fetchBody(served), 'here', 'other requests are still served')
    await served.until(() => served.server.status().kids[0]?.held === 130)
    t.match(served.server.status().kids, [{ hasSlotLimit: false }])
    // Clients that wait for a starved kid are an overload, but it must end although all slots are
    // taken. overcommit.test.ts shows that full slots alone do not start one.
    await served.until(() => served.seen('overload').length % 2 === 0, 'any overload to end')
  },
)

withServer(
  'app: can send more concurrent requests to itself than it has slots',
  { app, kids: 1 },
  async (t, served) => {
    const responses = Array.from({ length: 130 }, () => fetchBody(served, '/asks-itself/130'))
    t.strictSame(await Promise.all(responses), Array(130).fill('here'))
  },
)

withServer(
  'app: holds more WebSockets than the default maxDetached, even with a limit on slots',
  { app, kids: 1, slots: 5 },
  async (t, served) => {
    const upgradeRequest = rawGet('/', 'Connection: Upgrade\r\nUpgrade: a\r\n')
    const sockets = Array.from({ length: 1_010 }, () => served.client({ send: upgradeRequest }))
    await Promise.all(sockets.map(({ answered }) => answered))
    await served.until(() => served.counters.detached === sockets.length)
    t.match(served.server.status().kids, [{ held: 0 }])
  },
)
