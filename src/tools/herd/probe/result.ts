/** Turns the observations of `herd test` into figures and a verdict. Pure. */

import { formatPercent } from '../../../common/format.js'
import { maxOtherProcessesCpuShare } from '../show/noisy-machine.js'
import { percentile } from '../statistics/statistics.js'
import { adviseCure, adviseOnBackends } from './advice.js'
import type { Backend } from './backends.js'
import type { Observations } from './observe.js'
import { nameServer } from './program.js'
import { compareThreads, compareWorkers, decideVerdict } from './verdict.js'
import { type Activity, estimateCost, estimateNeedlessCpuUs, measureIdleRate } from './wakeups.js'
import { selectWorkers } from './workers.js'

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
  /** The threads that wait on the listener, if the verdict is about them. */
  readonly threads: {
    readonly ids: readonly number[]
    readonly wokenPerConnection: number | null
  } | null
  /** What a herd costs: the CPU time of those that woke but did not serve. */
  readonly needlessCpuUsPerConnection: number | null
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
  readonly backends: readonly Backend[]
  readonly warnings: readonly string[]
  /** What to change, or to try next. */
  readonly advice: readonly string[]
}

/** Above this rate per worker, idle wakeups are worth a warning. */
const noisyWakeupsPerSecond = 20

/** Computes the result. */
export function buildResult(address: string, observed: Observations): HerdTestResult {
  const { processes, probes, outcomes, backends } = observed
  const workers = selectWorkers(observed)
  const parents = processes.filter((each) => each.role === 'parent' && !workers.includes(each))
  const workerPids = workers.map(({ pid }) => pid)
  const parentPids = parents.map(({ pid }) => pid)
  const allPids = [...workerPids, ...parentPids]
  const byWorker = compareWorkers(observed, workers)
  const byThread = compareThreads(observed, workers, byWorker.woken)
  const rivals = byThread ?? byWorker
  const { isHerd, verdict, nextStep } = decideVerdict(observed, workers, rivals)
  // The last parent is the nearest. The first may be systemd.
  const program = nameServer([...workers, ...parents.slice(-1)].map((each) => each.program))
  const interpreter = workers[0]?.program.interpreter ?? ''
  const latencies = outcomes.flatMap(({ latencyUs }) =>
    latencyUs === undefined ? [] : [Math.round(latencyUs)],
  )
  const toFigure = (value: number) => (probes.length === 0 ? null : Number(value.toFixed(2)))
  const estimateTotal = (key: keyof Activity) =>
    estimateCost(probes, workerPids, key) + estimateCost(probes, parentPids, key)
  const cpuUs = estimateTotal('cpuUs')
  return {
    address,
    program,
    isHerd,
    verdict,
    workers: workerPids.length,
    workerPids,
    parentPids,
    connections: probes.length,
    workersWokenPerConnection: toFigure(byWorker.woken.value),
    threads: byThread
      ? { ids: byThread.ids, wokenPerConnection: toFigure(byThread.woken.value) }
      : null,
    needlessCpuUsPerConnection:
      isHerd && cpuUs > 0 ? toFigure(estimateNeedlessCpuUs(rivals.probes, rivals.ids)) : null,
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
    backends,
    warnings: collectWarnings(observed, workerPids),
    advice: [
      isHerd ? adviseCure([program, interpreter], rivals.kind) : nextStep,
      adviseOnBackends(program, backends),
    ].filter((line) => line !== undefined),
  }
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
