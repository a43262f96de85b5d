/** Simulates traffic spikes against the real parent and kid logic, and checks what clients get. */

import { test } from 'tap'
import { countQueuedInKids } from '../../../../src/core/listeners/newest-first.js'
import type { CoreSettings } from '../../../../src/core/settings.js'
import { step } from '../../../../src/core/state-machine.js'
import { seededRandom } from '../../../../src/tools/herd/statistics/random.js'
import type { HandlerPhase, SimulatedRequest } from '../../../../src/tools/simulate/client.js'
import { SimulatedServer } from '../../../../src/tools/simulate/server.js'
import { settingsWith, staticPool } from '../../../support/harness/core-settings.js'
import fc from '../../../support/harness/fast-check.js'
import { stateViolations } from '../../core/invariants.js'

const wait = (durationMs: number): HandlerPhase => ({ kind: 'wait', durationMs })
const compute = (durationMs: number): HandlerPhase => ({ kind: 'compute', durationMs })
/** Two kids can serve 50 of these per second. */
const pagePhases = [wait(10), compute(20), wait(10), compute(20)]

interface Spike {
  readonly rate: number
  readonly parts?: readonly HandlerPhase[]
  readonly settings?: Partial<CoreSettings>
  /** The fraction of clients that wait forever. The others disconnect after 2 s. */
  readonly patient?: number
  readonly seed?: number
  readonly meanwhile?: (server: SimulatedServer) => void
}

const [spikeMs, afterMs, timeoutMs] = [20_000, 6_000, 2_000]

/** Simulates a spike, followed by 20 requests per second. */
function simulateSpike({
  rate,
  parts: handlerPhases = pagePhases,
  settings,
  patient = 0,
  seed = 1,
  meanwhile,
}: Spike) {
  const random = seededRandom(seed)
  const sentRequests = new Map<
    SimulatedRequest,
    { at: number; isPatient: boolean; latency?: number }
  >()
  const observations = { maxQueued: 0, switches: 0, faults: new Set<string>(), lost: 0 }
  const allSettings = {
    startKids: 2,
    maxKids: 2,
    ...staticPool(2),
    slots: 100,
    sendsPressureNotices: true,
    ...settings,
  }
  const server: SimulatedServer = new SimulatedServer(
    settingsWith({ kidEnforcesConnectionTimeout: true, ...allSettings }),
    {
      cores: 4,
      onRequestServed(request) {
        const client = sentRequests.get(request)
        if (client === undefined) return
        const latency = server.now - client.at
        if (client.isPatient || latency <= timeoutMs) client.latency = latency
      },
      onConnectionEnded(_, outcome) {
        if (outcome === 'lost' || outcome === 'abandoned') observations.lost++
      },
      step(state, event, now) {
        const effects = step(state, event, now)
        for (const effect of effects) {
          // Requests on connections that are already open are always read, so only orders are
          // bounded.
          if (effect.type === 'order' && effect.forQueue) {
            const queuedCount = countQueuedInKids(state) + effect.count
            observations.maxQueued = Math.max(observations.maxQueued, queuedCount)
          }
          if (effect.type === 'newestFirst') observations.switches++
          if (effect.type === 'kill' && effect.reason !== 'asked')
            observations.faults.add(effect.detail)
        }
        if (event.type === 'reaped')
          for (const fault of stateViolations(state)) observations.faults.add(fault)
        return effects
      },
    },
  )
  server.run(1_000)
  const startedAt = server.now
  for (let at = 0; at < spikeMs + afterMs; ) {
    server.clock.schedule(at, () => {
      // A real parent admits no new clients once it is stopping.
      if (server.parent.state.phase !== 'running') return
      const request = { delayMs: 0, handlerPhases }
      const client = server.connect(0, [request])
      const isPatient = random() < patient
      if (client === undefined) return
      sentRequests.set(request, { at: server.now, isPatient })
      if (!isPatient) server.clock.schedule(timeoutMs, () => server.disconnectClient(client))
    })
    at += (-Math.log(1 - random()) * 1_000) / (at < spikeMs ? rate : 20)
  }
  meanwhile?.(server)
  server.run(startedAt + 120_000)
  for (const fault of stateViolations(server.parent.state)) observations.faults.add(fault)
  const clients = [...sentRequests.values()].map((client) => ({
    ...client,
    at: client.at - startedAt,
  }))
  const latencies = clients
    .filter(({ at }) => at >= 5_000 && at < spikeMs)
    .flatMap(({ latency }) => latency ?? [])
    .sort((a, b) => a - b)
  const failedClients = clients.filter(({ latency }) => latency === undefined)
  return {
    ...observations,
    faults: [...observations.faults],
    state: server.parent.state,
    goodput: (1_000 * latencies.length) / (spikeMs - 5_000),
    p50: latencies[latencies.length >> 1] ?? Number.NaN,
    failedLater: failedClients.filter(({ at }) => at >= spikeMs + 2_000).length,
    failedPatient: failedClients.filter(({ isPatient }) => isPatient).length,
    failed: failedClients.length,
  }
}

test('simulated spike: goodput stays near capacity, and recovers at once', async (t) => {
  const table = [
    ['a page that computes, twice the capacity', { rate: 100 }, 50, 260],
    ['a page that computes, five times the capacity', { rate: 250 }, 50, 260],
    ['a page without a pause', { rate: 200, parts: [compute(20)] }, 100, 110],
    ['a slow database', { rate: 400, parts: [wait(200), compute(10)] }, 200, 850],
    ['one slot', { rate: 100, settings: { slots: 1 } }, 33, 260],
    [
      'an unknown backlog length',
      { rate: 250, settings: { isBacklogLengthKnown: [false] } },
      50,
      260,
    ],
  ] as const
  for (const [title, spike, capacity, maxP50] of table) {
    const { goodput, p50, failedLater, faults, state, switches } = simulateSpike(spike)
    t.ok(goodput >= 0.85 * capacity, `${title}: goodput ${goodput} of ${capacity}`)
    t.ok(p50 <= maxP50, `${title}: p50 ${p50} ms`)
    t.strictSame({ failedLater, faults, switches }, { failedLater: 0, faults: [], switches: 2 })
    t.ok(state.counters.gaveUp > 0)
  }
})

test('simulated spike: goodput stays above 65 % of capacity with a slow database or expensive pages', async (t) => {
  const table = [
    ['a very slow database', { rate: 200, parts: [wait(800), compute(20)] }, 100],
    ['an expensive page', { rate: 30, parts: [wait(20), compute(200)] }, 10],
  ] as const
  for (const [title, spike, capacity] of table) {
    const { goodput, switches } = simulateSpike(spike)
    t.ok(goodput >= 0.65 * capacity, `${title}: goodput ${goodput} of ${capacity}`)
    t.equal(switches, 2, title)
  }
})

test('simulated spike: with queueOrder fifo, goodput collapses', async (t) => {
  const { goodput, switches } = simulateSpike({ rate: 250, settings: { queueOrder: 'fifo' } })
  t.ok(goodput < 10, `${goodput} of 50`)
  t.equal(switches, 0)
})

test('simulated spike: newest-first mode stays off unless enough clients disconnect', async (t) => {
  t.match(simulateSpike({ rate: 100, patient: 1 }), { switches: 0, maxQueued: 0, failed: 0 })
  t.match(
    simulateSpike({ rate: 100, patient: 0.95 }),
    { switches: 0, failedPatient: 0 },
    'a few impatient clients',
  )
  t.match(
    simulateSpike({ rate: 20, parts: [wait(3_000)] }),
    { switches: 0 },
    'a slow app without a queue',
  )
})

test('simulated spike: clients that keep waiting are all served, despite reloads, recycling or a stop', async (t) => {
  const event = fc.record({
    at: fc.integer({ min: 1_000, max: spikeMs }),
    what: fc.constantFrom('reload', 'recycle', 'kill', 'stop'),
  })
  const spike = fc.record({
    seed: fc.integer({ min: 1, max: 1e6 }),
    rate: fc.constantFrom(70, 100, 150),
    slots: fc.constantFrom(1, 4, 100),
    backlog: fc.constantFrom(40, 2_048),
    events: fc.array(event, { maxLength: 3 }),
  })
  const property = fc.property(spike, ({ seed, rate, slots, backlog, events }) => {
    const meanwhile = ({ clock, parent }: SimulatedServer) => {
      for (const { at, what } of events) {
        clock.schedule(at, () => {
          const [kid] = parent.state.kids.keys()
          if (what === 'stop') parent.stop(true)
          else if (what === 'reload')
            parent.dispatch({ type: what, settings: parent.state.settings })
          else if (kid !== undefined) parent.dispatch({ type: what, kid })
        })
      }
    }
    const settings = { slots, backlog, stopTimeout: 90_000 }
    const result = simulateSpike({ seed, rate, patient: 0.2, settings, meanwhile })
    const hasKills = events.some(({ what }) => what === 'kill')
    if (result.faults.length > 0) throw new Error(result.faults.join('; '))
    if (result.maxQueued > backlog) throw new Error(`${result.maxQueued} were queued`)
    if (result.state.phase === 'running' && result.state.isNewestFirst)
      throw new Error('never ends')
    if (result.failedPatient > (hasKills ? result.lost : 0)) {
      throw new Error(`${result.failedPatient} patient clients were not served`)
    }
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: Number(process.env.RUNS ?? 12) }))
})
