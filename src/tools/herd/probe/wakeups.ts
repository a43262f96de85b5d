/** Estimates what one connection adds to the idle activity of a server's processes. Pure. */

import { seededRandom } from '../statistics/random.js'
import { percentile, sum } from '../statistics/statistics.js'

/** What a thread, or all threads of a process, did. A wakeup is a voluntary context switch. */
export interface Activity {
  readonly wakeups: number
  readonly cpuUs: number
  /** Time spent runnable but waiting for a CPU. */
  readonly runDelayUs: number
}

/** The activity between two readings of /proc. */
export interface Interval {
  readonly durationMs: number
  /** By pid, or by thread id. The functions below treat a thread like a process. */
  readonly activityById: ReadonlyMap<number, Activity>
}

/** An interval with exactly one connection of ours, and the next one, with none. */
export interface Probe {
  readonly loaded: Interval
  readonly idle: Interval
}

/** A value with its 99 % confidence interval. */
export interface Estimate {
  readonly value: number
  readonly low: number
  readonly high: number
}

/** Fewer probes give no usable confidence interval. */
export const minProbes = 8

/** A garbage collection wakes threads dozens of times, and must not outweigh the other probes. */
const maxWakeupsPerProbe = 2
/** For the same reason, a mean leaves out this fraction of the probes at each end. */
const trimmedFraction = 0.05
const bootstrapSamples = 400

/** The wakeups or the CPU time that a connection adds to the processes together. */
export function estimateCost(
  probes: readonly Probe[],
  pids: readonly number[],
  key: keyof Activity,
): number {
  return trimmedMean(probes.map((probe) => sum(pids.map((pid) => subtractIdle(probe, pid, key)))))
}

/** The CPU time that a connection adds to the workers that do not serve it. */
export function estimateNeedlessCpuUs(
  probes: readonly Probe[],
  workers: readonly number[],
): number {
  return trimmedMean(
    probes.map((probe) => {
      const busiest = findBusiestWorker(probe.loaded, workers)
      return sum(workers.map((pid) => (pid === busiest ? 0 : subtractIdle(probe, pid, 'cpuUs'))))
    }),
  )
}

/** Unlike `estimateCost`, this also notices a process that wakes for only a few connections. */
export function estimateMeanWakeups(probes: readonly Probe[], pid: number): number {
  return mean(probes.map((probe) => subtractIdle(probe, pid, 'wakeups')))
}

/** How often per second the processes together wake without a connection of ours. */
export function measureIdleRate(probes: readonly Probe[], pids: readonly number[]): number {
  const wakeups = sum(
    probes.flatMap(({ idle }) => pids.map((pid) => activityOf(idle, pid).wakeups)),
  )
  return wakeups === 0 ? 0 : (1000 * wakeups) / sum(probes.map(({ idle }) => idle.durationMs))
}

/** The fraction of an idle interval in which a worker runs or waits for a CPU, on average. */
export function measureAwakeShare(probes: readonly Probe[], workers: readonly number[]): number {
  const shares = probes.flatMap(({ idle }) =>
    workers.map((pid) => {
      const { cpuUs, runDelayUs } = activityOf(idle, pid)
      // The times of several threads may add up to more than the interval.
      return Math.min(1, (cpuUs + runDelayUs) / 1000 / idle.durationMs)
    }),
  )
  return mean(shares)
}

/**
 * How many different workers wake for one connection. The busiest worker of each probe counts once,
 * however often it wakes. Each of the others counts by how much more it wakes than when idle, and
 * also at most once.
 */
export function estimateWorkersWoken(
  probes: readonly Probe[],
  workers: readonly number[],
): Estimate {
  // The limit must leave room for the idle noise, or it would cut off a part of the herd too.
  const idleWakeups = mean(
    probes.flatMap(({ idle }) => workers.map((pid) => activityOf(idle, pid).wakeups)),
  )
  const limit = maxWakeupsPerProbe + 3 * Math.sqrt(idleWakeups)
  const rows = probes.map((probe) => {
    const busiest = findBusiestWorker(probe.loaded, workers)
    return workers.map((pid) =>
      pid === busiest
        ? undefined
        : Math.max(-limit, Math.min(limit, subtractIdle(probe, pid, 'wakeups'))),
    )
  })
  const countWoken = (sample: typeof rows) => {
    const perWorker = workers.map((_, column) => {
      const wakeups = sample.map((row) => row[column]).filter((value) => value !== undefined)
      return Math.min(wakeups.length, sum(wakeups)) / sample.length
    })
    return 1 + Math.max(0, sum(perWorker))
  }
  const random = seededRandom(1)
  const resampled = Array.from({ length: bootstrapSamples }, () =>
    countWoken(rows.map(() => rows[Math.floor(random() * rows.length)] ?? [])),
  )
  return {
    value: countWoken(rows),
    low: percentile(resampled, 0.005),
    high: percentile(resampled, 0.995),
  }
}

/** The worker that used the most CPU or, on a kernel without schedstat, woke most often. */
export function findBusiestWorker(
  interval: Interval,
  workers: readonly number[],
): number | undefined {
  return workers
    .map((pid) => ({ pid, ...activityOf(interval, pid) }))
    .sort((a, b) => b.cpuUs - a.cpuUs || b.wakeups - a.wakeups)[0]?.pid
}

/** The activity of one process. */
export function activityOf({ activityById }: Interval, pid: number): Activity {
  return activityById.get(pid) ?? { wakeups: 0, cpuUs: 0, runDelayUs: 0 }
}

function subtractIdle({ loaded, idle }: Probe, pid: number, key: keyof Activity): number {
  return (
    activityOf(loaded, pid)[key] -
    (activityOf(idle, pid)[key] * loaded.durationMs) / idle.durationMs
  )
}

function trimmedMean(costs: number[]): number {
  const trimmed = Math.floor(costs.length * trimmedFraction)
  return Math.max(0, mean(costs.sort((a, b) => a - b).slice(trimmed, costs.length - trimmed)))
}

function mean(values: readonly number[]): number {
  return values.length === 0 ? 0 : sum(values) / values.length
}
