/** What a full pool of one-slot kids reports about its slots. */

import { adminPort, pollUntil } from '../../support/clients/admin.js'
import { waitUntil } from '../../support/harness/processes.js'
import { openHoldingClients } from '../../support/harness/server-helpers.js'
import { handlerOptions, socketPath, withServer } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

const hint = /use --slots 100 \(slots: 100\)$/
const title = 'Overloaded: every slot is taken; try --slots 100'

withServer(
  'full pool: the log, the event and the health name --slots, and a reload with it serves everyone',
  {
    ...handlerOptions('holds'),
    startKids: 1,
    maxKids: 2,
    status: '127.0.0.1:0',
    logs: [/^the pool has reached maxKids/],
  },
  async (t, served) => {
    const port = await adminPort(served, 'status')
    const holders = await openHoldingClients(served, 2)
    const waiting = Array.from({ length: 10 }, () => served.client())
    t.match((await served.event('overload', ({ on }) => on)).hint, hint)
    t.match((await served.logged(/^the pool has reached maxKids/)).msg, hint)
    t.match((await served.logged(/^overload begins/)).msg, hint)
    const report = await pollUntil(port, '/status', ({ health }) => health.title === title)
    t.notMatch(JSON.stringify(report.findings), /other programs/)

    const reloaded = served.server.reload({ slots: 100 })
    await Promise.all(waiting.map(({ answered }) => answered))
    for (const client of holders) await client.end()
    await reloaded
    const later = await pollUntil(port, '/status', ({ health }) => health.title !== title)
    t.equal(later.suggestedSlots, undefined)
  },
)

withServer(
  'full pool: a handler with slots set to 1 gets no hint',
  { ...handlerOptions('holds'), kids: 1, slots: 1 },
  async (t, served) => {
    await openHoldingClients(served, 1)
    served.client()
    t.equal((await served.event('overload', ({ on }) => on)).hint, undefined)
    t.notMatch((await served.logged(/^overload begins/)).msg, /--slots/)
  },
)

withServer(
  'full pool: the health does not suggest slots for a handler that blocks',
  (t) => ({ ...handlerOptions('blocks-briefly'), kids: 2, control: socketPath(t) }),
  async (t, served) => {
    const control = served.server.options.control as string
    for (let i = 0; i < 16; i++) served.client()
    const suggestions = new Set<unknown>()
    // 12 connections take 4.2 s, which covers the provisional verdict and the first window.
    await pollUntil(control, '/status', ({ suggestedSlots, overloadToldSince, counters }) => {
      if (overloadToldSince > 0) suggestions.add(suggestedSlots)
      return counters.done >= 12
    })
    t.strictSame([...suggestions], [undefined])
    await waitUntil(() => served.counters.done === 16, 'all clients to be served')
  },
)
