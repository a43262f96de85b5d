/** How a healthy server distributes connections over kids and slots. */

import { openHoldingClients } from '../../support/harness/server-helpers.js'
import {
  handlerOptions,
  socketPath,
  withServerInBothRounds,
} from '../../support/harness/test-server.js'

withServerInBothRounds(
  '100 sequential connections are each accepted on the first order',
  // A loaded machine may delay answers, which is not under test.
  { ...handlerOptions('says-its-pid'), kids: 8, lateAfter: 500 },
  async (t, served) => {
    const results = new Map<string, number>()
    for (let i = 0; i < 100; i++) {
      const { result, text } = await served.exchange()
      const isKnownPid = result === 'ok' && served.livePids.includes(Number(text))
      results.set(
        isKnownPid ? 'served' : result,
        (results.get(isKnownPid ? 'served' : result) ?? 0) + 1,
      )
    }
    t.strictSame([...results], [['served', 100]])
    await served.until(() => served.counters.done === 100)
    const { accepted, empty, late, orders, unanswered } = served.counters
    // On a loaded machine an answer may be late, and then other kids are ordered too.
    t.match({ accepted, unanswered }, { accepted: 100, unanswered: 0 })
    t.ok(orders - accepted <= empty && empty <= late * 8, JSON.stringify(served.counters))
  },
)

withServerInBothRounds(
  'concurrent connections are spread over the idle kids, one each',
  { ...handlerOptions('holds'), kids: 8 },
  async (t, served) => {
    const clients = await openHoldingClients(served, 8)
    const pids = await Promise.all(clients.map(({ answered }) => answered))
    t.equal(new Set(pids).size, 8)
    // A client may get its response before the parent has read the accept.
    await served.until(() => served.server.status().states.busy === 8)
  },
)

withServerInBothRounds(
  'a kid takes one connection per slot, and kids are loaded evenly',
  { ...handlerOptions('holds'), kids: 2, slots: 4, mayLog: [/overload/] },
  async (t, served) => {
    const clients = await openHoldingClients(served, 8)
    // A client may get its response before the parent has read the accept.
    await served.until(() => served.server.status().states.busy === 2)
    const knowsLimit = process.platform === 'linux' && process.env.PREFORKD_POSIX_ONLY !== '1'
    t.match(served.server.status(), {
      states: { busy: 2 },
      kids: [
        { held: 4, slots: 4 },
        { held: 4, slots: 4 },
      ],
      listeners: [{ accepted: 8, waiting: 0, limit: knowsLimit ? Number : undefined }],
    })
    const ninth = served.client()
    await ninth.connected
    t.equal(served.counters.accepted, 8)
    await clients[0]?.end()
    await ninth.answered
    t.equal(served.counters.accepted, 9)
  },
)

withServerInBothRounds(
  'a Unix socket is served like a TCP socket',
  (t) => ({
    ...handlerOptions('says-its-pid'),
    kids: 4,
    listen: `unix:${socketPath(t)}?mode=0600`,
  }),
  async (t, served) => {
    for (let i = 0; i < 20; i++) t.equal((await served.exchange()).result, 'ok')
    const burst = await Promise.all(Array.from({ length: 20 }, () => served.exchange()))
    t.ok(burst.every(({ result }) => result === 'ok'))
    await served.until(() => served.counters.done === 40)
    await served.assertCounters(t, { accepted: 40, lost: 0, unanswered: 0 })
  },
)
