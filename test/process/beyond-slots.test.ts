/** Programs that listen by themselves take as many connections as they would alone, unless the user has set `slots`. */

import type { Client } from '../clients/tcp.js'
import { fixture, type Served, withServer } from '../harness/served.js'

const app = fixture('listening/patient.js')
const head = 'Host: a\r\n\r\n'

/** So many clients of a path, each with a connection of its own. */
function clients(served: Served, count: number, path: string): Client[] {
  const send = `GET /${path} HTTP/1.1\r\nConnection: close\r\n${head}`
  return Array.from({ length: count }, () => served.client({ send }))
}

withServer('more event streams than a kid has slots', { app, kids: 1 }, async (t, served) => {
  const streams = clients(served, 130, 'events')
  for (const stream of streams) t.match(await stream.answered, /^HTTP\/1.1 200 /)
  const [other] = clients(served, 1, '')
  t.match((await other?.outcome)?.text, /here$/, 'and others are answered')
  await served.until(() => served.server.status().kids[0]?.held === 130)
  t.equal(served.seen('overload').length, 0)
})

withServer(
  'a program that asks itself in more requests than it has slots',
  { app, kids: 1 },
  async (t, served) => {
    for (const { outcome } of clients(served, 130, 'asks-itself/130')) {
      t.match((await outcome).text, /here/)
    }
  },
)

withServer(
  'more WebSockets than the default of maxDetached',
  { app, kids: 1 },
  async (t, served) => {
    const send = `GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: a\r\n${head}`
    const sockets = Array.from({ length: 1_010 }, () => served.client({ send }))
    await Promise.all(sockets.map(({ answered }) => answered))
    await served.until(() => served.counters.detached === sockets.length)
    t.match(served.server.status().kids, [{ held: 0 }])
  },
)
