/** Handlers as people write them: without cleaning up, and without reading the request. */

import { waitUntil } from '../../support/harness/processes.js'
import { handlerOptions, withServer } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

withServer(
  "kid.signal: the manual's recipe keeps no closed socket, and fires for the open ones",
  { ...handlerOptions('long-lived'), kids: 1, slots: 50, nodeArgs: ['--expose-gc'] },
  async (t, served) => {
    const openClients = Array.from({ length: 15 }, () => served.client())
    await Promise.all(openClients.map(({ answered }) => answered))
    for (let count = 0; count < 50; count++) await served.exchange({ halfClose: true })
    const areCollected = async () =>
      /kept \d\n/.test((await served.exchange({ send: 'kept' })).text)
    await waitUntil(areCollected, 'the closed sockets to be collected')
    await served.server.stop()
    for (const { outcome } of openClients) t.equal((await outcome).text, 'hello\nbye\n')
    t.notMatch(JSON.stringify(served.log), 'MaxListenersExceededWarning')
  },
)

withServer(
  'kid.signal: the log warns if listeners pile up',
  { ...handlerOptions('leaks-listeners'), kids: 1, logs: [/^listeners pile up/] },
  async (t, served) => {
    await served.exchange()
    await served.logged(/^listeners pile up on kid\.signal: it has 11\d\d;/)
    t.notMatch(JSON.stringify(served.log), 'MaxListenersExceededWarning')
  },
)

withServer(
  'slots: the log names the option if clients that stay connected fill an idle pool',
  (t) => {
    useRealTimeScale(t)
    return { ...handlerOptions('long-lived'), kids: 1 }
  },
  async (t, served) => {
    await served.client().answered
    const waitingClient = served.client()
    await served.logged(/event loops are mostly idle; raise slots/)
    await served.server.reload({ slots: 10 })
    t.equal(await waitingClient.answered, 'hello\n')
  },
)

withServer(
  'handler without end(): a client that has closed frees the slot, and still gets late data',
  { ...handlerOptions('forgets-end'), kids: 1, logs: [/without calling socket\.end\(\)/] },
  async (t, served) => {
    const first = served.client({ send: 'hi', halfClose: true })
    await first.answered
    t.equal(await served.client().answered, 'hello\n')
    t.equal((await first.outcome).text, 'hello\nlate\n')
    await served.logged(/socket\.end/)
  },
)

withServer(
  'kid.signal: work that outlives its connection is notified once, also after garbage collection',
  { ...handlerOptions('outlives-connection'), kids: 1, nodeArgs: ['--expose-gc'] },
  async (t, served) => {
    const names = ['batch', 'batch', 'combined', 'pool', 'pool', 'pool', 'timer']
    for (const send of ['ping', ...names, 'removed', 'removed', 'ping', 'ping'])
      await served.exchange({ send })
    await served.server.stop()
    const notified = served.log.flatMap(({ msg }) => /^notified (\w+)/.exec(msg)?.[1] ?? [])
    t.strictSame(notified.sort(), [...names, 'shared'].sort())
  },
)

withServer(
  'failed handler: is logged and loses its connection, even if something still writes',
  { ...handlerOptions('iterates'), kids: 1, logs: [/^the handler failed/] },
  async (t, served) => {
    t.equal((await served.exchange({ send: 'fail' })).text, 'part')
    await served.logged(/^the handler failed/)
  },
)

withServer(
  'for await handler: has not failed if a stop closes its connection',
  { ...handlerOptions('iterates'), kids: 1, stopTimeout: 2_000, logs: [/connection/] },
  async (t, served) => {
    await served.client({ send: 'hello' }).answered
    await served.server.stop()
    t.notMatch(JSON.stringify(served.log), 'the handler failed')
  },
)
