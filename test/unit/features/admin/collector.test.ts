/** What the admin interface derives from a server's state: readiness, weight, history, reports. */

import { test } from 'tap'
import { agentCheckReply } from '../../../../src/features/admin/report/agent.js'
import { buildCanaryReport } from '../../../../src/features/admin/report/canary.js'
import { ProcessSampler } from '../../../../src/features/admin/report/processes.js'
import { oldestConnections, ReportCache } from '../../../../src/features/admin/report/report.js'
import type { ParentView } from '../../../../src/parent/loop/parent-view.js'
import { epoch, FakeClock } from '../../../support/harness/fake-clock.js'
import { setCanary, setRollout } from '../../core/rollouts.js'
import { createCollector, emptyInputs } from './scripted-collector.js'

// biome-ignore format: a table
for (const [situation, serverFields, stateFields, reason, reply] of [
  ['a running server', {}, {}, undefined, 'up ready 100%'],
  ['a server without a parent', { parent: undefined }, {}, 'is starting', 'down'],
  ['a starting server', { state: 'starting' }, {}, 'is starting', 'down'],
  ['a parked server', { state: 'parked' }, { phase: 'parked' }, 'is parked', 'maint'],
  ['a stopping server', { state: 'stopDelay' }, {}, 'is stopping', 'drain'],
  ['a server whose kids drain', {}, { phase: 'draining' }, undefined, 'drain'],
  ['an old parent', { hasHandedOver: true }, {}, 'has handed over to another parent', 'drain'],
  ['a short overload', {}, { overload: { beganAt: 501 } }, undefined, 'up ready 100%'],
  ['a long overload', {}, { overload: { beganAt: 500 } }, 'has been overloaded for 0.5 s', 'drain'],
] as const) {
  test(`readiness: the agent-check for ${situation} is "${reply}"`, async (t) => {
    const { server, state, collector } = createCollector(t, { unreadyAfter: 500 })
    Object.assign(server, serverFields)
    Object.assign(state, stateFields)
    t.strictSame([collector.unreadyReason(), agentCheckReply(collector)], [reason, `${reply}\n`])
  })
}

test('readiness: a running server fails after 10 s without a kid, but a starting one does not', async (t) => {
  const { clock, server, collector } = createCollector(t)
  for (const kid of [1, 2]) server.setKid(kid, { stage: 'pending' })
  clock.advance(10_000)
  t.equal(collector.unreadyReason(), undefined)
  clock.advance(1)
  t.equal(collector.unreadyReason(), 'has no kid, and none can start')
  server.state = 'starting'
  t.equal(collector.isFailingToStart, false)
})

// biome-ignore format: a table
for (const [situation, kid, waiting, percent] of [
  ['free slots', { slots: 2, held: 1 }, 0, 100],
  ['full kids', { slots: 2, held: 2 }, 0, 82],
  ['blocked kids', { slots: 2, ping: { isLate: true } }, 0, 82],
  ['full kids that drain', { slots: 2, held: 2, stage: 'leaving' }, 0, 100],
  ['kids without a slot limit', { slots: 2, held: 2, canOvercommit: true }, 0, 100],
  ['a short backlog', {}, 1, 82],
  ['queues in the kids', { queued: 1 }, -9, 82],
  ['twice as many waiting as slots', {}, 8, 45],
  ['an endless backlog', {}, 4_000, 1],
] as const) {
  test(`balancer weight: a second of ${situation} leads to ${percent} %`, async (t) => {
    const { server, state, collector } = createCollector(t)
    Object.assign(state.settings, { maxKids: 4, slots: 1 })
    const percentAfterSecond = (fields: object, backlog: number) => {
      for (const number of [1, 2]) server.setKid(number, fields)
      server.scenario.backlogs = [backlog]
      for (let i = 0; i < 10; i++) collector.updateWeight()
      return collector.balancerWeight.weightPercent
    }
    t.equal(percentAfterSecond(kid, waiting), percent)
    const idle = { held: 0, queued: 0, ping: undefined }
    t.equal(percentAfterSecond(idle, 0), Math.min(100, percent + 5), 'it recovers slowly')
  })
}

test('StatusCollector: publishes when a logged overload began and ended', async (t) => {
  const { inputs, collector } = createCollector(t)
  const events: unknown[] = []
  collector.eventFeed.add = (kind, payload) => void events.push([kind, payload])
  for (const lastSeenAt of [undefined, 200, 300, undefined, undefined]) {
    inputs.currentOverload = () =>
      lastSeenAt === undefined ? undefined : { beganAt: 100, lastSeenAt }
    collector.takeSample()
  }
  t.strictSame(events, [
    ['overload', { at: epoch + 100, on: true }],
    ['overload', { at: epoch + 300, on: false }],
  ])
})

test('StatusCollector: records a sample every second, even if it skips reading the kids', async (t) => {
  const { clock, inputs, collector } = createCollector(t)
  const calls: unknown[] = []
  inputs.requestStatistics.takeSample = (cpuTimeOf) => calls.push([cpuTimeOf(1), cpuTimeOf(2)])
  inputs.requestStatistics.repeatLastSample = () => calls.push('repeated')
  collector.processSampler.usageOfKid = (kid) =>
    ({ cpuLoad: 0, mainThreadCpuMs: 7, sampledAt: kid === 1 ? clock.now : clock.now - 1 }) as never
  for (let i = 0; i < 4; i++) collector.takeSample()
  t.strictSame(calls, [...Array(3).fill([7, undefined]), 'repeated'], 'stale CPU times are omitted')
  t.equal(collector.sampleHistory.samplesSince(0, null).length, 4)
})

test('status report: has the last 20 reloads, and counts reloads and overloads', async (t) => {
  const { clock, server, freshReport } = createCollector(t)
  for (let i = 0; i < 20; i++) server.emit('reloadFailed', { reason: 'bad' })
  clock.advance(1_000)
  server.emit('reload', { generation: 2 })
  for (const on of [true, false, true]) server.emit('overload', { on })
  const report = freshReport()
  t.has(report, { reloadsDone: 1, reloadsFailed: 20, overloads: 2, generationSince: epoch + 2_000 })
  t.strictSame(report.reloads, [
    { at: epoch + 2_000, ok: true, generation: 2, reason: '' },
    ...Array(19).fill({ at: epoch + 1_000, ok: false, generation: 1, reason: 'bad' }),
  ])
})

test('status report: neither a canceled canary nor the restart after an upgrade is a failed reload', async (t) => {
  const { server, freshReport } = createCollector(t)
  server.emit('reloadFailed', { reason: 'a rollback', isCanceled: true })
  Object.assign(server, { reloadKind: 'restore' })
  server.emit('reloadFailed', { reason: 'bad' })
  server.emit('reload', { generation: 3 })
  const report = freshReport()
  t.has(report, { reloadsDone: 0, reloadsFailed: 0, reloadsCanceled: 1 })
  t.equal(report.reloads.length, 1)
})

test('status report: the age of a generation restarts only if a failed reload has kept its own', async (t) => {
  const { clock, server, state, freshReport } = createCollector(t)
  const ages = [1, 2, 2].map((current) => {
    clock.advance(1_000)
    state.generations.current = current
    server.emit('reloadFailed', { reason: 'bad' })
    const { now, generationSince } = freshReport()
    return now - generationSince
  })
  t.strictSame(ages, [1_000, 0, 1_000])
})

test('status report: a halted reload is not in progress, and times are in epoch milliseconds', async (t) => {
  const { state, inputs, collector, freshReport } = createCollector(t)
  t.has(freshReport(), { reloading: false, overloadedSince: 0, overloadToldSince: 0 })
  t.equal(freshReport().machine, undefined)
  for (const isHalted of [true, false]) {
    setRollout(state, { phase: isHalted ? 'halted' : 'replacing' })
    t.equal(freshReport().reloading, !isHalted)
  }
  setCanary(state)
  state.overload.beganAt = 70
  inputs.currentOverload = () => ({ beganAt: 50, lastSeenAt: 60 })
  collector.takeSample()
  const report = freshReport()
  t.has(report, { reloading: true, overloadedSince: epoch + 70, overloadToldSince: epoch + 50 })
  t.has(report.machine, { used: 0, missed: 0 }, 'the first sample has no rates')
})

test('ReportCache: a report and its renderings last 100 ms, or until a change', async (t) => {
  const { clock, collector } = createCollector(t)
  const cache = new ReportCache(collector)
  let renderings = 0
  const textAfter = (ms: number, name = 'a') => {
    clock.advance(ms)
    return cache.cachedText(name, () => `${++renderings}`)
  }
  t.strictSame([textAfter(0), textAfter(99), textAfter(0, 'b'), textAfter(1)], ['1', '1', '2', '3'])
  cache.invalidate()
  t.equal(textAfter(0), '4')
})

test('oldestConnections: lists the 100 oldest of all kids', async (t) => {
  const { server, state, freshReport } = createCollector(t)
  const idleKid = server.scenario.kid(1)
  // Every other kid is idle, and later kids have older connections.
  for (let number = 3; number <= 240; number++) {
    const activeBatches =
      number % 2 ? [] : [{ seq: 1, count: 1, startedAt: 1_000 - number, label: 'a' }]
    state.kids.set(number, { ...idleKid, number, activeBatches } as never)
  }
  const connections = oldestConnections(server.view, freshReport())
  t.strictSame(connections[0], { kid: 240, count: 1, since: epoch + 760, label: 'a' })
  t.strictSame([connections.length, connections.at(-1)?.kid], [100, 42])
})

test("canary report: a release's kid count and memory include only its serving kids", async (t) => {
  const { requestStatistics } = emptyInputs()
  t.equal(buildCanaryReport(requestStatistics, undefined, []), null)
  requestStatistics.canaryResponseTime = (release, fraction) =>
    release === 'old' ? fraction : undefined
  const fresh = { generation: 2, requests: 0, errors: 0, crashes: 0, unanswered: 0 }
  const old = { generation: 1, requests: 8, errors: 2, crashes: 0, unanswered: 0 }
  const report = buildCanaryReport(
    requestStatistics,
    { durationMs: 0, since: 0, new: fresh, old },
    [
      { generation: 1, state: 'idle', rss: 10 },
      { generation: 1, state: 'busy', rss: 30 },
      { generation: 1, state: 'busy', rss: 0 },
      { generation: 1, state: 'leaving', rss: 99 },
      { generation: 2, state: 'pending', rss: 99 },
    ],
  )
  t.strictSame(report?.old, { ...old, kids: 3, errorRate: 0.25, p50: 0.5, p99: 1, rssPerKid: 20 })
  t.strictSame(report?.new, { ...fresh, kids: 0, errorRate: 0, p50: null, p99: null, rssPerKid: 0 })
})

test('ProcessSampler: reads 32 kids per sample in rotation, and forgets exited ones', async (t) => {
  const clock = new FakeClock(t)
  const kids = new Map(Array.from({ length: 40 }, (_, i) => [i + 1, {}]))
  let pid: number | undefined = process.pid
  const parent = { state: { kids }, pidOf: () => pid } as unknown as ParentView
  const sampler = new ProcessSampler()
  const readTimesAfter = (ms: number) => {
    clock.advance(ms)
    sampler.sampleProcesses(parent)
    return [1, 24, 25, 32, 33, 40].map((kid) => sampler.usageOfKid(kid)?.sampledAt)
  }
  t.strictSame(readTimesAfter(0), [1_000, 1_000, 1_000, 1_000, undefined, undefined])
  const first = sampler.parentUsage
  t.has(first, { cpuLoad: 0, runQueueShare: 0 }, 'one reading gives no rate')
  t.strictSame(readTimesAfter(500), [1_500, 1_500, 1_000, 1_000, 1_500, 1_500])
  t.equal(
    sampler.parentUsage?.cpuLoad,
    ((sampler.parentUsage?.cpuMs ?? 0) - (first?.cpuMs ?? 0)) / 500,
  )
  kids.delete(40)
  pid = undefined
  t.strictSame(readTimesAfter(0), [1_500, 1_500, 1_000, 1_000, 1_500, undefined])
  t.ok(
    Number.isFinite(sampler.parentUsage?.cpuLoad),
    'two readings at the same time give a finite rate',
  )
  t.ok(sampler.totalKidUsage().rss > (first?.rssBytes ?? 0))
})
