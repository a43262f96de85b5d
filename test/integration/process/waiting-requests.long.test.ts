/**
 * Requests that wait for a slot in their kid: no client keeps waiting behind a busy kid while
 * another is idle.
 */

import type { Test } from 'tap'
import { Connection, type HttpResult, sendRequest } from '../../support/clients/http.js'
import { withTimeout } from '../../support/harness/processes.js'
import { httpApp, isIdle } from '../../support/harness/server-helpers.js'
import {
  type ServerOptions,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

const app = {
  ...httpApp('takes-its-time'),
  keepAliveTimeout: '1m',
  mayLog: [/^overload /],
} as const

/** Runs a test with two keep-alive connections to the same kid. */
function withTwoConnections(
  title: string,
  options: ServerOptions,
  body: (
    t: Test,
    served: TestServer,
    two: { first: Connection; second: Connection; kid: number },
  ) => Promise<void>,
): void {
  withServer(title, { ...app, ...options }, async (t, served) => {
    const byKid = new Map<number, Connection>()
    for (;;) {
      const second = new Connection(served)
      const kid = Number(/by kid (\d)/.exec((await second.request('/first')).text)?.[1])
      const first = byKid.get(kid)
      if (first === undefined) {
        byKid.set(kid, second)
        continue
      }
      await served.until(() => isIdle(served), 'all to be parked')
      await body(t, served, { first, second, kid })
      for (const connection of [second, ...byKid.values()]) await connection.disconnect()
      return
    }
  })
}

/** The kids that logged `serves PATH`. */
function kidsThatServed({ log }: TestServer, path: string): number[] {
  return log.filter(({ msg }) => msg === `serves ${path}`).map(({ kid }) => kid as number)
}

/** The expected response from a kid, with its `Connection` header. */
function expectedResponse(path: string, kid: number, connection: string | RegExp = /./) {
  return { text: `${path} by kid ${kid}.`, headers: { connection }, failed: undefined }
}

/**
 * Sends a long request, and a second one on the other connection while it runs. Returns both
 * responses.
 */
async function sendOneBehindOther(
  served: TestServer,
  first: Connection,
  second: Connection,
  long: string,
  waitingPath: string,
) {
  const before = first.request(long)
  await served.logged(new RegExp(`^serves ${long}$`))
  return Promise.all([before, second.request(waitingPath)])
}

for (const how of ['slow', 'block']) {
  withTwoConnections(
    `keep-alive: a request that waited behind a ${how === 'slow' ? 'slow' : 'blocking'} one closes its connection if another kid is idle`,
    { kids: 2 },
    async (t, served, { first, second, kid }) => {
      // A blocked kid reads no commands. It learns that others have room only after one request has
      // waited, so it is the next that closes. On a slow machine, a request may also arrive too
      // late to wait.
      for (let turn = 1; turn <= 20 && second.isReusable; turn++) {
        const [long, waitingPath] = [`/${how}/400/${turn}`, `/waits/${turn}`]
        t.match(await sendOneBehindOther(served, first, second, long, waitingPath), [
          expectedResponse(long, kid),
          expectedResponse(waitingPath, kid),
        ])
      }
      if (!t.notOk(second.isReusable, 'the response has Connection: close')) return
      await withTimeout(second.closed, 'its connection to end')
      // A client that reconnects while that kid is busy reaches the other one.
      await served.until(() => isIdle(served), 'both to be idle')
      const longRequest = first.request(`/${how}/2000`)
      await served.logged(new RegExp(`^serves /${how}/2000$`))
      const keepAliveRequest = { path: '/again', headers: { Connection: 'keep-alive' } }
      t.match(
        await sendRequest(served, keepAliveRequest),
        expectedResponse('/again', 3 - kid, 'keep-alive'),
      )
      t.match(await longRequest, expectedResponse(`/${how}/2000`, kid))
    },
  )
}

withTwoConnections(
  'keep-alive: a local client whose requests often wait briefly is moved to another kid',
  { kids: 2 },
  async (t, served, { first, second, kid }) => {
    let answers: HttpResult[] = []
    const hasClosed = () => answers.some(({ headers }) => headers.connection === 'close')
    // A kid closes none in its first 5 s.
    for (let turn = 1; turn <= 300 && !hasClosed(); turn++) {
      const [long, waitingPath] = [`/block/40/${turn}`, `/waits/${turn}`]
      answers = await sendOneBehindOther(served, first, second, long, waitingPath)
      t.match(answers, [expectedResponse(long, kid), expectedResponse(waitingPath, kid)])
    }
    t.ok(hasClosed(), 'one of its connections has ended')
  },
)

withTwoConnections(
  'keep-alive: a request that waited keeps its connection if no other kid is idle',
  { kids: 1 },
  async (t, served, { first, second }) => {
    const both = sendOneBehindOther(served, first, second, '/slow/300', '/waits')
    await served.until(
      () => served.server.status().kids[0]?.waiting === 1,
      'the second request to wait',
    )
    t.strictSame(
      kidsThatServed(served, '/waits'),
      [],
      'the app has no more requests than there are slots',
    )
    t.match(await both, [
      expectedResponse('/slow/300', 1, 'keep-alive'),
      expectedResponse('/waits', 1, 'keep-alive'),
    ])
    await served.assertCounters(t, { accepted: 2, done: 0 })
  },
)

withTwoConnections(
  'shedAfter: a request that waits in its kid gets a 503, and never reaches the app',
  { kids: 1, shedAfter: 300 },
  async (t, served, { first, second }) => {
    const [long, shed] = await sendOneBehindOther(served, first, second, '/slow/1000', '/waits')
    t.match(shed, { status: 503, headers: { connection: 'close' }, failed: undefined })
    const waitedMs = shed.endedAt - shed.askedAt
    t.ok(waitedMs > 280, `after ${waitedMs.toFixed()} ms`)
    await withTimeout(second.closed, 'its connection to end')
    t.match(long, expectedResponse('/slow/1000', 1, 'keep-alive'))
    t.strictSame(kidsThatServed(served, '/waits'), [])
    await served.assertCounters(t, { lost: 0, kills: {} })
  },
)
