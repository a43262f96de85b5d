/**
 * Takes one measurement: warms up, reads the counters, runs the load, and reads the counters again.
 */

import { setTimeout as pause } from 'node:timers/promises'
import { type AllowedCpuUsage, readAllowedCpuUsage } from '../../system/processes/allowed-cpus.js'
import {
  readTotalCost,
  type SchedulingCost,
  schedulingCostBetween,
  zeroSchedulingCost,
} from '../../system/processes/scheduling-counters.js'
import { readListenDrops } from '../../system/sockets/network-namespace.js'
import type { Herd } from './herd-processes.js'
import type { ClientProcess } from './lab/client-process.js'
import { type LabLoad, loadForShape } from './lab/lab-load.js'
import type { ShapeName } from './load-shapes.js'
import { downsample, type QueueSample } from './queue-samples.js'
import type { MeasurementLine, PerConnection } from './results.js'
import { maxOtherProcessesCpuShare } from './show/noisy-machine.js'
import { measureFairness } from './statistics/fairness.js'
import { roundTo, sum } from './statistics/statistics.js'
import { type StrategyName, strategyByName } from './strategies.js'

/** The parameters of one measurement. */
interface MeasurementParams {
  readonly strategy: StrategyName
  readonly shape: ShapeName
  readonly kids: number
  readonly round: number
  readonly order: number
  readonly seconds: number
  readonly clients: number
  readonly rate: number
  readonly seed: number
}

/** The warm-up lasts `warmUpFraction` of the measurement, but at least this long. */
const minWarmUpMs = 150
const warmUpFraction = 0.2
/** How long to let kids go back to sleep after a spurious wakeup. */
const sleepSettleMs = 10
/**
 * Interval for sampling the backlog: five samples while a `stall` connection holds its kid. This
 * process reads TCP_INFO itself, so it does not disturb the kids or the parent. Each sample costs
 * 0.1 to 0.2 ms of CPU, nearly all for the Node.js timer, which is 1 to 2 % of a CPU. Sampling
 * twice as often, or never, changed the counts, p50 and p99 of `trickle` by no more than noise.
 */
const queueSampleIntervalMs = 10
/** If the client used more than this fraction of a CPU, it was the bottleneck. */
const clientSaturationThreshold = 0.9

/** A snapshot of all counters, taken before and after a load. */
interface CounterSnapshot {
  readonly kidsCost: SchedulingCost
  readonly parentCost: SchedulingCost
  readonly acceptedPerKid: readonly number[]
  readonly emptyAcceptCount: number
  readonly waitCount: number
  readonly listenOverflows: number
  readonly listenDrops: number
  readonly allowedCpus: AllowedCpuUsage
  readonly ownCpuSeconds: number
  readonly takenAt: number
}

/**
 * Measures a herd that is ready.
 * @throws KidError if a process exits, or the signal's abort reason
 */
export async function measureStrategy(
  herd: Herd,
  client: ClientProcess,
  params: MeasurementParams,
  signal: AbortSignal,
): Promise<MeasurementLine> {
  const { strategy, shape, kids, round, order, seconds, seed } = params
  const plan = loadForShape(shape, params)
  const load: LabLoad = { ...plan, port: herd.port, durationMs: seconds * 1000, seed }
  await client.generateLoad(
    { ...load, durationMs: Math.max(minWarmUpMs, seconds * 1000 * warmUpFraction) },
    signal,
  )
  await pause(sleepSettleMs)
  const threads = strategyByName(strategy).kind === 'lab' ? 'main' : 'all'
  const before = takeSnapshot(herd, threads)
  const queueDepth: QueueSample[] = []
  const startedAt = performance.now()
  const sampleQueue = () => {
    const depth = herd.backlogLength()
    if (depth !== undefined) queueDepth.push([Math.round(performance.now() - startedAt), depth])
  }
  sampleQueue()
  const sampler = setInterval(sampleQueue, queueSampleIntervalMs)
  const result = await client.generateLoad(load, signal).finally(() => clearInterval(sampler))
  await pause(sleepSettleMs)
  herd.assertProcessesAlive()
  const after = takeSnapshot(herd, threads)
  const acceptedPerKid = after.acceptedPerKid.map(
    (count, kid) => count - (before.acceptedPerKid[kid] as number),
  )
  const overflows = after.listenOverflows - before.listenOverflows
  const drops = after.listenDrops - before.listenDrops
  const isSaturated = result.cpuFraction > clientSaturationThreshold
  const { answeredCount, failedCount } = result
  const otherCpuShare = otherProcessesCpuShare(before, after, result.cpuUs / 1e6)
  const stats = {
    overflows,
    drops,
    saturated: isSaturated,
    answered: answeredCount,
    failed: failedCount,
    accepted: acceptedPerKid,
    others: otherCpuShare,
    shape,
  }
  return {
    type: 'measurement',
    round,
    order,
    strategy,
    shape,
    kids,
    seconds: roundTo(result.seconds, 4),
    connections: answeredCount,
    failed: failedCount,
    perSecond: roundTo(answeredCount / result.seconds, 1),
    latencyUs: result.latencyUs,
    histogram: result.histogram,
    perConnection: computePerConnectionCosts(before, after, answeredCount, threads === 'main'),
    kidsAccepted: acceptedPerKid,
    ...measureFairness(acceptedPerKid),
    drain: result.drain,
    queueDepth: downsample(queueDepth),
    overflows,
    drops,
    others: roundTo(Math.max(0, otherCpuShare), 3),
    client: {
      cpuUsPerConnection: roundTo(result.cpuUs / answeredCount, 2),
      busy: roundTo(result.cpuFraction, 3),
      saturated: isSaturated,
    },
    threads,
    warnings: collectWarnings(stats),
  }
}

/**
 * Puts load on a real server until the JIT has warmed up in every kid. The lab's own kids have too
 * little code to need this.
 */
export async function warmUpServer(
  herd: Herd,
  client: ClientProcess,
  { clients, seconds, seed }: Pick<MeasurementParams, 'clients' | 'seconds' | 'seed'>,
  signal: AbortSignal,
): Promise<void> {
  const plan = loadForShape('saturate', { kids: herd.kidPids.length, clients, rate: 0 })
  await client.generateLoad({ ...plan, port: herd.port, durationMs: seconds * 1000, seed }, signal)
}

function takeSnapshot(herd: Herd, threads: 'main' | 'all'): CounterSnapshot {
  const { kidPids, parentPid, sharedCounters } = herd
  const kids = kidPids.length
  return {
    kidsCost: readTotalCost(kidPids, threads),
    parentCost: parentPid === undefined ? zeroSchedulingCost : readTotalCost([parentPid], threads),
    acceptedPerKid: Array.from({ length: kids }, (_, kid) => sharedCounters.get(kid, 'accepted')),
    emptyAcceptCount: sharedCounters.total(kids, 'empty'),
    waitCount: sharedCounters.total(kids, 'waits'),
    ...readListenDrops(),
    allowedCpus: readAllowedCpuUsage(),
    ownCpuSeconds: process.cpuUsage().user / 1e6 + process.cpuUsage().system / 1e6,
    takenAt: performance.now() / 1000,
  }
}

/** The fraction of the lab's CPUs that was used by unrelated processes. */
function otherProcessesCpuShare(
  before: CounterSnapshot,
  after: CounterSnapshot,
  clientSeconds: number,
): number {
  const delta = (select: (snapshot: CounterSnapshot) => number | null) =>
    Number(select(after)) - Number(select(before))
  const herdSeconds =
    (delta(({ kidsCost }) => kidsCost.cpuNs) + delta(({ parentCost }) => parentCost.cpuNs)) / 1e9
  const otherSeconds =
    delta(({ allowedCpus }) => allowedCpus.busySeconds) -
    herdSeconds -
    clientSeconds -
    delta(({ ownCpuSeconds }) => ownCpuSeconds)
  return Math.min(1, otherSeconds / (delta(({ takenAt }) => takenAt) * after.allowedCpus.count))
}

function computePerConnectionCosts(
  before: CounterSnapshot,
  after: CounterSnapshot,
  connections: number,
  hasKidCounters: boolean,
): PerConnection {
  const kids = schedulingCostBetween(before.kidsCost, after.kidsCost)
  const parent = schedulingCostBetween(before.parentCost, after.parentCost)
  const averagePerConnection = (value: number) =>
    connections === 0 ? 0 : roundTo(value / connections, 4)
  const toAverageMicros = (ns: number | null) =>
    ns === null ? null : averagePerConnection(ns / 1000)
  return {
    emptyAccepts: hasKidCounters
      ? averagePerConnection(after.emptyAcceptCount - before.emptyAcceptCount)
      : null,
    waits: hasKidCounters ? averagePerConnection(after.waitCount - before.waitCount) : null,
    kidSwitchesVoluntary: averagePerConnection(kids.voluntarySwitches),
    kidSwitchesInvoluntary: averagePerConnection(kids.involuntarySwitches),
    parentSwitchesVoluntary: averagePerConnection(parent.voluntarySwitches),
    parentSwitchesInvoluntary: averagePerConnection(parent.involuntarySwitches),
    kidCpuUs: toAverageMicros(kids.cpuNs),
    parentCpuUs: toAverageMicros(parent.cpuNs),
    kidRunDelayUs: toAverageMicros(kids.runQueueDelayNs),
    parentRunDelayUs: toAverageMicros(parent.runQueueDelayNs),
  }
}

/** Returns a warning for each condition that makes the measurement unreliable. */
export function collectWarnings(stats: {
  readonly overflows: number
  readonly drops: number
  readonly saturated: boolean
  readonly answered: number
  readonly failed: number
  readonly accepted: readonly number[]
  readonly others: number
  readonly shape?: ShapeName
}): string[] {
  const { overflows, drops, saturated, answered, failed, accepted, others } = stats
  const total = sum(accepted)
  const warnings: string[] = []
  if (answered === 0) warnings.push('No connection was answered.')
  if (failed > 0) warnings.push(`${failed} connections failed.`)
  if (overflows > 0 || drops > 0)
    warnings.push(`Listeners of this machine overflowed ${overflows} times and dropped ${drops}.`)
  if (saturated) warnings.push('The client was the bottleneck, so this measures its capacity.')
  if (others > maxOtherProcessesCpuShare)
    warnings.push(
      `Other programs used ${Math.round(others * 100)} % of all cores: trust the counts, not the times.`,
    )
  if (answered > 0 && failed === 0 && total !== answered)
    warnings.push(`Kids accepted ${total} connections, but the client completed ${answered}.`)
  // The sweep does not report the distribution.
  if (stats.shape !== 'sweep' && total > 0 && total < 20 * accepted.length)
    warnings.push('Fewer than 20 connections per kid: their distribution is not meaningful.')
  return warnings
}
