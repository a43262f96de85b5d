/** Turns the observations of `herd test` into figures and a verdict. Pure. */

import { formatPercent } from '../../../common/format.js'
import { maxOtherProcessesCpuShare } from '../show/noisy-machine.js'
import { percentile } from '../statistics/statistics.js'
import type { Observations } from './observe.js'
import { selectWorkers } from './processes.js'
import {
  type Activity,
  type Estimate,
  estimateCost,
  estimateWorkersWoken,
  measureAwakeShare,
  measureIdleRate,
} from './wakeups.js'

/** What --json prints. null means unknown. */
export interface HerdTestResult {
  readonly address: string
  readonly program: string
  readonly isHerd: boolean | null
  /** The verdict and its reason, in one sentence. */
  readonly verdict: string
  readonly workers: number
  readonly workerPids: readonly number[]
  readonly parentPids: readonly number[]
  /** The number of connections that the figures per connection are based on. */
  readonly connections: number
  readonly workersWokenPerConnection: number | null
  /** Of the workers and the parent together, without their idle activity. */
  readonly wakeupsPerConnection: number | null
  readonly cpuUsPerConnection: number | null
  /** The parent's part of those two. */
  readonly parentWakeupsPerConnection: number | null
  readonly parentCpuUsPerConnection: number | null
  readonly idleWakeupsPerSecond: number | null
  /** Until the first byte of the reply, with one connection at a time. */
  readonly latencyUs: { readonly p50: number; readonly p99: number } | null
  /** The median burst: how many connections each worker held, the busiest first. */
  readonly burst: { readonly size: number; readonly perWorker: readonly number[] } | null
  readonly warnings: readonly string[]
}

/** Fewer probes give no usable confidence interval. */
const minProbes = 8
/**
 * A herd wakes this share of the other workers, or at least `minHerdBystanders` of them. An accept
 * mutex wakes one, its next owner.
 */
const minHerdShare = 0.7
const minHerdBystanders = 3
/**
 * A worker that is awake cannot be woken, so beyond these limits a herd could go unnoticed. With
 * 10 ms timers on an overloaded machine, a herd of 8 measured as 3.5.
 */
const maxIdleWakeupsPerSecond = 300
const maxAwakeShare = 0.15
/** Above this rate per worker, idle wakeups are worth a warning. */
const noisyWakeupsPerSecond = 20
/** New processes are not observed, so replacing more than this share could hide a herd. */
const maxChangedShare = 0.25
/** Below this many wakeups per connection, the processes that we found are not doing the work. */
const minWakeups = 0.5

/** Computes the result. */
export function buildResult(address: string, observed: Observations): HerdTestResult {
  const { processes, probes, outcomes } = observed
  const workerPids = selectWorkers(processes, observed.bursts.flat())
  const parentPids = processes
    .filter(({ pid, role }) => role === 'parent' && !workerPids.includes(pid))
    .map(({ pid }) => pid)
  const allPids = [...workerPids, ...parentPids]
  const woken = estimateWorkersWoken(probes, workerPids)
  const latencies = outcomes.flatMap(({ latencyUs }) =>
    latencyUs === undefined ? [] : [Math.round(latencyUs)],
  )
  const toFigure = (value: number) => (probes.length === 0 ? null : Number(value.toFixed(2)))
  const estimateTotal = (key: keyof Activity) =>
    estimateCost(probes, workerPids, key) + estimateCost(probes, parentPids, key)
  const cpuUs = estimateTotal('cpuUs')
  return {
    address,
    program: (observed.program.split(/[: ]/)[0] ?? '').replace(/[^!-~]/g, '?'),
    ...decideVerdict(observed, workerPids, woken),
    workers: workerPids.length,
    workerPids,
    parentPids,
    connections: probes.length,
    workersWokenPerConnection: toFigure(woken.value),
    wakeupsPerConnection: toFigure(estimateTotal('wakeups')),
    cpuUsPerConnection: cpuUs === 0 ? null : toFigure(cpuUs),
    parentWakeupsPerConnection: toFigure(estimateCost(probes, parentPids, 'wakeups')),
    parentCpuUsPerConnection:
      cpuUs === 0 ? null : toFigure(estimateCost(probes, parentPids, 'cpuUs')),
    idleWakeupsPerSecond: toFigure(measureIdleRate(probes, allPids)),
    latencyUs:
      latencies.length === 0
        ? null
        : { p50: percentile(latencies, 0.5), p99: percentile(latencies, 0.99) },
    burst: selectMedianBurst(observed, workerPids),
    warnings: collectWarnings(observed, workerPids),
  }
}

function decideVerdict(
  observed: Observations,
  workers: readonly number[],
  woken: Estimate,
): Pick<HerdTestResult, 'isHerd' | 'verdict'> {
  const { probes, outcomes, otherConnections, changedProcesses } = observed
  const cannotTell = (reason: string) => ({ isHerd: null, verdict: `Cannot tell: ${reason}.` })
  if (workers.length === 1)
    return cannotTell('the server has a single worker process, and a herd takes at least two')
  if (probes.length < minProbes) return cannotTell(explainFewProbes(observed))
  const threshold = 1 + Math.min(minHerdBystanders, minHerdShare * (workers.length - 1))
  const finding = `a connection wakes ${woken.value.toFixed(1)} of ${workers.length} workers`
  if (woken.low >= threshold) {
    // An app that calls itself makes its connections just when we do, so they are not subtracted.
    return woken.low - otherConnections.opened / outcomes.length >= threshold
      ? { isHerd: true, verdict: `Thundering herd: ${finding}.` }
      : cannotTell("many workers woke, but other clients' traffic could explain that")
  }
  if (changedProcesses > maxChangedShare * workers.length)
    return cannotTell('too many workers started or exited during the test')
  if (woken.high >= threshold)
    return cannotTell(
      `a connection wakes between ${woken.low.toFixed(1)} and ${woken.high.toFixed(1)} of ${workers.length} workers`,
    )
  if (
    measureIdleRate(probes, workers) > maxIdleWakeupsPerSecond * workers.length ||
    measureAwakeShare(probes, workers) > maxAwakeShare
  )
    return cannotTell(
      'timers or other clients keep the workers so busy that a herd could go unnoticed',
    )
  const wereSeenServing = observed.bursts.flat().some((pid) => workers.includes(pid))
  if (!wereSeenServing && estimateCost(probes, workers, 'wakeups') < minWakeups)
    return cannotTell('the connections caused no measurable wakeups in the workers')
  return { isHerd: false, verdict: `No herd: ${finding}.` }
}

function explainFewProbes({ outcomes, probes }: Observations): string {
  if (outcomes.some(({ isFailed }) => isFailed)) return 'the server stopped replying'
  if (outcomes.length > probes.length)
    return 'the server or the machine is so busy that the workers do not go to sleep'
  return `the server or the machine is too slow to measure ${minProbes} connections in time`
}

/** Bursts are not added up, because a different worker may take all of each. */
function selectMedianBurst(
  { bursts, burstSize }: Observations,
  workers: readonly number[],
): HerdTestResult['burst'] {
  const spreads = bursts
    .map((holders) =>
      workers.map((pid) => holders.filter((holder) => holder === pid).length).sort((a, b) => b - a),
    )
    .filter(([busiest = 0]) => busiest > 0)
    .sort(([a = 0], [b = 0]) => a - b)
  const perWorker = spreads[Math.floor(spreads.length / 2)]
  return perWorker === undefined ? null : { size: burstSize, perWorker }
}

function collectWarnings(
  { probes, outcomes, otherConnections, otherCpuShare, changedProcesses }: Observations,
  workers: readonly number[],
): string[] {
  const warnings: string[] = []
  const others = otherConnections.opened + otherConnections.kept
  if (others > 0)
    warnings.push(
      `Other clients had ${others} or more connections during the test, and their traffic makes the figures less exact.`,
    )
  // A connection that was reset, or was made to a Unix socket, leaves no trace in /proc.
  else if (measureIdleRate(probes, workers) > noisyWakeupsPerSecond * workers.length)
    warnings.push(
      "Timers or other clients' traffic woke the workers, so the figures are less exact.",
    )
  const failed = outcomes.filter(({ isFailed }) => isFailed).length
  if (failed > 0) warnings.push(`${failed} of ${outcomes.length} connections failed.`)
  const errors = outcomes.filter(({ httpStatus = 0 }) => httpStatus >= 400)
  if (errors.length > 0)
    warnings.push(
      `${errors.length} of ${outcomes.length} replies were HTTP errors, such as ${errors[0]?.httpStatus}.`,
    )
  if (outcomes.some(({ isFailed, latencyUs }) => !isFailed && latencyUs === undefined))
    warnings.push('The connections carried no request: to measure latency, give a URL or --send.')
  if (changedProcesses > 0)
    warnings.push('Processes started or exited during the test, so the figures may be too low.')
  if (otherCpuShare > maxOtherProcessesCpuShare)
    warnings.push(
      `Other programs used ${formatPercent(otherCpuShare)} of all cores, which distorts the times and the burst.`,
    )
  return warnings
}
