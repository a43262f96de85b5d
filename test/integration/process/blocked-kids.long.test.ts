/**
 * Kids with a blocked event loop: which are killed, which finish, and how other clients are served
 * meanwhile.
 */

import { Connection, fetchBody } from '../../support/clients/http.js'
import { letTimePass } from '../../support/harness/processes.js'
import { fixture, type TestServer, withServer } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

const program = { app: fixture('listening/computes.js'), kids: 2, readyTimeout: 24_000 } as const

/** A kid's entry in the public status. */
function kidStatus(testServer: TestServer, pid: number) {
  return testServer.server.status().kids.find((each) => each.pid === pid)
}

withServer(
  'hangTimeout: an Express app in an endless loop is killed, and other kids serve its client',
  {
    ...program,
    hangTimeout: 2_000,
    logs: [
      /^killed kid \d: hangs: its event loop was blocked for \d+ ms; it was running/,
      /^kid \d died: 1 connection lost/,
    ],
  },
  async (t, served) => {
    const keepAlive = new Connection(served)
    const pid = Number(/^looped by (\d+)$/.exec((await keepAlive.request('/loop')).text)?.[1])
    const lostRequest = keepAlive.request('/')
    await served.until(() => kidStatus(served, pid)?.state === 'late')
    const blockedSince = kidStatus(served, pid)?.blockedSince ?? 0
    t.ok(Math.abs(Date.now() - blockedSince) < 25_000, 'the status has blockedSince')
    t.match(await fetchBody(served), /from \d+$/, 'others are served')
    t.match(await served.event('kill'), { reason: 'hangs' })
    t.match((await lostRequest).failed, /^(closed|reset)$/)
    const text = await fetchBody(served)
    t.match(text, /from \d+$/)
    t.notMatch(text, `from ${pid}`)
    // A kid that is still loading Express may miss the 1 s that the final quick stop gives it.
    await served.until(() => served.server.status().states.idle === 2)
  },
)

withServer(
  'an Express app that computes for seconds loses no connections',
  program,
  async (t, served) => {
    const heavyRequests = [1, 2, 3].map(() => fetchBody(served, '/compute'))
    const otherRequests: Promise<string>[] = []
    for (let second = 0; second < 4; second++) {
      await letTimePass(500)
      otherRequests.push(fetchBody(served))
    }
    for (const heavyRequest of heavyRequests) t.match(await heavyRequest, /computed by \d+$/)
    for (const otherRequest of otherRequests) t.match(await otherRequest, /from \d+$/)
    await served.assertCounters(t, { kills: {}, deaths: 0, lost: 0 })
    await served.until(() => served.server.status().states.idle === 2)
  },
)

withServer(
  'blocked kid: with one slot and a CPU-heavy keep-alive request, it is not killed for a late order',
  { ...program, kids: 1, slots: 1 },
  async (t, served) => {
    const keepAlive = new Connection(served)
    await keepAlive.request('/')
    await served.until(() => served.server.status().kids[0]?.parked === 1)
    const heavyRequest = keepAlive.request({ path: '/compute', headers: { Connection: 'close' } })
    await letTimePass(100)
    const otherRequest = fetchBody(served)
    t.match((await heavyRequest).text, /computed by \d+$/)
    t.match(await otherRequest, /from \d+$/)
    await served.assertCounters(t, { kills: {}, deaths: 0, lost: 0 })
  },
)
