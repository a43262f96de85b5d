/**
 * Reads counters from /proc: context switches, CPU time and run queue delay of processes.
 * Linux only.
 */

import { listThreads, parseProcField, readOrEmpty } from './proc.js'

/** Scheduling cost of processes, either cumulative or between two readings. */
export interface SchedulingCost {
  /**
   * Voluntary context switches. They include wakeups after which the process went back to sleep
   * without leaving the kernel.
   */
  readonly voluntarySwitches: number
  readonly involuntarySwitches: number
  /**
   * Time on a CPU, and time runnable but waiting for a CPU. null if the kernel has no schedstat.
   */
  readonly cpuNs: number | null
  readonly runQueueDelayNs: number | null
}

export const zeroSchedulingCost: SchedulingCost = {
  voluntarySwitches: 0,
  involuntarySwitches: 0,
  cpuNs: 0,
  runQueueDelayNs: 0,
}

/** Sums the cost of the main threads, or all threads, of processes. Exited processes count as 0. */
export function readTotalCost(pids: readonly number[], threads: 'main' | 'all'): SchedulingCost {
  const paths = pids.flatMap((pid) => (threads === 'main' ? [`/proc/${pid}`] : taskPaths(pid)))
  return paths
    .map(readThreadCost)
    .reduce((sum, cost) => addOrSubtractCosts(sum, cost, 1), zeroSchedulingCost)
}

/** The cost between two readings. */
export function schedulingCostBetween(
  before: SchedulingCost,
  after: SchedulingCost,
): SchedulingCost {
  return addOrSubtractCosts(after, before, -1)
}

/** The number of voluntary context switches of a process's main thread. */
export function readVoluntarySwitches(pid: number): number {
  return parseProcField(readOrEmpty(`/proc/${pid}/status`), 'voluntary_ctxt_switches:')
}

/** System-wide busy time of all CPUs, from /proc/stat. The resolution is 10 ms. */
export function readSystemBusySeconds(): number {
  const [, user, nice, system, , , irq, softirq, steal] = readOrEmpty('/proc/stat')
    .split('\n', 1)
    .join()
    .split(/ +/)
    .map(Number)
  const ticks = [user, nice, system, irq, softirq, steal]
  return ticks.reduce<number>((sum, value) => sum + (value ?? 0), 0) / 100
}

function readThreadCost(path: string): SchedulingCost {
  const status = readOrEmpty(`${path}/status`)
  const [cpu, delay] = readOrEmpty(`${path}/schedstat`).split(' ')
  const hasSchedStats = delay !== undefined || status === ''
  return {
    voluntarySwitches: parseProcField(status, 'voluntary_ctxt_switches:'),
    involuntarySwitches: parseProcField(status, 'nonvoluntary_ctxt_switches:'),
    cpuNs: hasSchedStats ? Number(cpu) : null,
    runQueueDelayNs: hasSchedStats ? Number(delay ?? 0) : null,
  }
}

function addOrSubtractCosts(a: SchedulingCost, b: SchedulingCost, sign: 1 | -1): SchedulingCost {
  const combineNullable = (x: number | null, y: number | null) =>
    x === null || y === null ? null : x + sign * y
  return {
    voluntarySwitches: a.voluntarySwitches + sign * b.voluntarySwitches,
    involuntarySwitches: a.involuntarySwitches + sign * b.involuntarySwitches,
    cpuNs: combineNullable(a.cpuNs, b.cpuNs),
    runQueueDelayNs: combineNullable(a.runQueueDelayNs, b.runQueueDelayNs),
  }
}

function taskPaths(pid: number): string[] {
  return listThreads(pid).map((thread) => `/proc/${pid}/task/${thread}`)
}
