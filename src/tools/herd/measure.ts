/**
 * Takes one measurement: warms up, reads the counters, runs the load, and reads the counters again.
 */

import { availableParallelism } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import {
  busySeconds,
  type Cost,
  costBetween,
  costOfAll,
  listenTroubles,
  noCost,
} from './counters.js'
import type { Herd } from './herds.js'
import type { ClientProcess } from './lab/client-process.js'
import { type LabLoad, loadOf } from './lab/lab-load.js'
import type { SharedCounts } from './lab/shared-counts.js'
import { type QueueSample, thinned } from './queue-samples.js'
import type { MeasurementLine, PerConnection } from './results.js'
import type { ShapeName } from './shapes.js'
import { tooShared } from './show/busy.js'
import { spreadOf } from './statistics/fairness.js'
import { type StrategyName, strategyOf } from './strategies.js'

/** The parameters of one measurement. */
export interface Wanted {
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
const leastWarmUp = 150
const warmUpPart = 0.2
/** How long to let kids go back to sleep after a spurious wakeup. */
const settling = 10
/**
 * Interval for sampling the backlog: five samples while a `stall` connection holds its kid. This
 * process reads TCP_INFO itself, so it does not disturb the kids or the parent. Each sample costs
 * 0.1 to 0.2 ms of CPU, nearly all for the Node.js timer, which is 1 to 2 % of a CPU. Sampling
 * twice as often, or never, changed the counts, p50 and p99 of `trickle` by no more than noise.
 */
const queueBeat = 10
/** If the client used more than this fraction of a CPU, it was the bottleneck. */
const tooBusy = 0.9

/** A snapshot of all counters, taken before and after a load. */
interface Reading {
  readonly kids: Cost
  readonly parent: Cost
  readonly accepted: readonly number[]
  readonly empty: number
  readonly waits: number
  readonly overflows: number
  readonly drops: number
  /** System-wide busy CPU time, in seconds. */
  readonly busy: number
  readonly ours: number
  readonly at: number
}

/**
 * Measures a herd that is ready.
 * @throws KidError if a process exits, or the signal's abort reason
 */
export async function measure(
  herd: Herd,
  client: ClientProcess,
  wanted: Wanted,
  signal: AbortSignal,
): Promise<MeasurementLine> {
  const { strategy, shape, kids, round, order, seconds, seed } = wanted
  const plan = loadOf(shape, wanted)
  const load: LabLoad = { ...plan, port: herd.port, milliseconds: seconds * 1000, seed }
  await client.make(
    { ...load, milliseconds: Math.max(leastWarmUp, seconds * 1000 * warmUpPart) },
    signal,
  )
  await pause(settling)
  const threads = strategyOf(strategy).kind === 'lab' ? 'main' : 'all'
  const before = read(herd, threads)
  const queueDepth: QueueSample[] = []
  const began = performance.now()
  const look = () => {
    const depth = herd.depth()
    if (depth !== undefined) queueDepth.push([Math.round(performance.now() - began), depth])
  }
  look()
  const sampler = setInterval(look, queueBeat)
  const result = await client.make(load, signal).finally(() => clearInterval(sampler))
  await pause(settling)
  herd.check()
  const after = read(herd, threads)
  const accepted = after.accepted.map((count, kid) => count - (before.accepted[kid] as number))
  const overflows = after.overflows - before.overflows
  const drops = after.drops - before.drops
  const saturated = result.busy > tooBusy
  const { answered, failed } = result
  const others = othersShare(before, after, result.cpuUs / 1e6)
  const figures = { overflows, drops, saturated, answered, failed, accepted, others }
  return {
    type: 'measurement',
    ...{ round, order, strategy, shape, kids },
    seconds: rounded(result.seconds, 4),
    connections: answered,
    failed,
    perSecond: rounded(answered / result.seconds, 1),
    latencyUs: result.latencyUs,
    histogram: result.histogram,
    perConnection: perConnection(before, after, answered, threads === 'main'),
    kidsAccepted: accepted,
    ...spreadOf(accepted),
    drain: result.drain,
    queueDepth: thinned(queueDepth),
    ...{ overflows, drops },
    others: rounded(Math.max(0, others), 3),
    client: {
      cpuUsPerConnection: rounded(result.cpuUs / answered, 2),
      busy: rounded(result.busy, 3),
      saturated,
    },
    threads,
    warnings: warningsOf(figures),
  }
}

/**
 * Puts load on a real server until the JIT has warmed up in every kid. The lab's own kids have too
 * little code to need this.
 */
export async function warmServer(
  herd: Herd,
  client: ClientProcess,
  { clients, seconds, seed }: Pick<Wanted, 'clients' | 'seconds' | 'seed'>,
  signal: AbortSignal,
): Promise<void> {
  const plan = loadOf('saturate', { kids: herd.kidPids.length, clients, rate: 0 })
  await client.make({ ...plan, port: herd.port, milliseconds: seconds * 1000, seed }, signal)
}

function read(herd: Herd, threads: 'main' | 'all'): Reading {
  const { kidPids, parentPid, counts } = herd
  const kids = kidPids.length
  return {
    kids: costOfAll(kidPids, threads),
    parent: parentPid === undefined ? noCost : costOfAll([parentPid], threads),
    accepted: Array.from({ length: kids }, (_, kid) => counts.of(kid, 'accepted')),
    empty: sum(counts, kids, 'empty'),
    waits: sum(counts, kids, 'waits'),
    ...listenTroubles(),
    busy: busySeconds(),
    ours: process.cpuUsage().user / 1e6 + process.cpuUsage().system / 1e6,
    at: performance.now() / 1000,
  }
}

/** The fraction of all CPUs that was used by processes unrelated to the lab. */
function othersShare(before: Reading, after: Reading, clientSeconds: number): number {
  const spent = (of: (reading: Reading) => number | null) => Number(of(after)) - Number(of(before))
  const herd = (spent(({ kids }) => kids.cpuNs) + spent(({ parent }) => parent.cpuNs)) / 1e9
  const others = spent(({ busy }) => busy) - herd - clientSeconds - spent(({ ours }) => ours)
  return others / (spent(({ at }) => at) * availableParallelism())
}

function sum(counts: SharedCounts, kids: number, what: 'empty' | 'waits'): number {
  let total = 0
  for (let kid = 0; kid < kids; kid++) total += counts.of(kid, what)
  return total
}

function perConnection(
  before: Reading,
  after: Reading,
  connections: number,
  counted: boolean,
): PerConnection {
  const kids = costBetween(before.kids, after.kids)
  const parent = costBetween(before.parent, after.parent)
  const each = (value: number) => (connections === 0 ? 0 : rounded(value / connections, 4))
  const micros = (ns: number | null) => (ns === null ? null : each(ns / 1000))
  return {
    emptyAccepts: counted ? each(after.empty - before.empty) : null,
    waits: counted ? each(after.waits - before.waits) : null,
    kidSwitchesVoluntary: each(kids.voluntary),
    kidSwitchesInvoluntary: each(kids.involuntary),
    parentSwitchesVoluntary: each(parent.voluntary),
    parentSwitchesInvoluntary: each(parent.involuntary),
    kidCpuUs: micros(kids.cpuNs),
    parentCpuUs: micros(parent.cpuNs),
    kidRunDelayUs: micros(kids.delayNs),
    parentRunDelayUs: micros(parent.delayNs),
  }
}

/** Returns a warning for each condition that makes the measurement unreliable. */
export function warningsOf(figures: {
  readonly overflows: number
  readonly drops: number
  readonly saturated: boolean
  readonly answered: number
  readonly failed: number
  readonly accepted: readonly number[]
  readonly others: number
}): string[] {
  const { overflows, drops, saturated, answered, failed, accepted, others } = figures
  const total = accepted.reduce((sum, count) => sum + count, 0)
  const warnings: string[] = []
  if (answered === 0) warnings.push('No connection was answered.')
  if (failed > 0) warnings.push(`${failed} connections failed.`)
  if (overflows > 0 || drops > 0)
    warnings.push(`Listeners of this machine overflowed ${overflows} times and dropped ${drops}.`)
  if (saturated) warnings.push('The client was the bottleneck, so this measures its capacity.')
  if (others > tooShared)
    warnings.push(
      `Other programs used ${Math.round(others * 100)} % of all cores: trust the counts, not the times.`,
    )
  if (answered > 0 && total !== answered + failed && failed === 0)
    warnings.push(`Kids accepted ${total} connections, but the client completed ${answered}.`)
  if (total > 0 && total < 20 * accepted.length)
    warnings.push('Fewer than 20 connections per kid: their distribution is not meaningful.')
  return warnings
}

function rounded(value: number, digits: number): number {
  const scale = 10 ** digits
  return Number.isFinite(value) ? Math.round(value * scale) / scale : 0
}
