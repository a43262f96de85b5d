/** Handlers as people write them: without cleaning up, and without reading the request. */

import { waitUntil } from '../harness/processes.js'
import { handlerOptions, withServer } from '../harness/test-server.js'
import { useRealTimeScale } from '../harness/time-scale.js'

withServer(
  'kid.signal: a listener per connection keeps no closed socket, and fires for the open ones',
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
