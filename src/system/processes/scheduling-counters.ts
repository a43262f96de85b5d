/**
 * Reads counters from /proc: context switches, CPU time and run queue delay of processes.
 * Linux only.
 */

import { listThreads, readOrEmpty } from './proc.js'

/** Scheduling cost of processes, either cumulative or between two readings. */
export interface SchedulingCost {
  /**
   * Voluntary context switches. They include wakeups after which the process went back to sleep
   * without leaving the kernel.
   */
  readonly voluntary: number
  readonly involuntary: number
  /**
   * Time on a CPU, and time runnable but waiting for a CPU. null if the kernel has no schedstat.
   */
  readonly cpuNs: number | null
  readonly delayNs: number | null
}

export const zeroCost: SchedulingCost = { voluntary: 0, involuntary: 0, cpuNs: 0, delayNs: 0 }

/** Sums the cost of the main threads, or all threads, of processes. Exited processes count as 0. */
export function totalCost(pids: readonly number[], threads: 'main' | 'all'): SchedulingCost {
  const paths = pids.flatMap((pid) => (threads === 'main' ? [`/proc/${pid}`] : taskPaths(pid)))
  return paths.map(costOfTask).reduce((sum, cost) => addOrSubtractCosts(sum, cost, 1), zeroCost)
}

/** The cost between two readings. */
export function costBetween(before: SchedulingCost, after: SchedulingCost): SchedulingCost {
  return addOrSubtractCosts(after, before, -1)
}

/** The number of voluntary context switches of a process's main thread. */
export function voluntarySwitches(pid: number): number {
  return matchNumber(readOrEmpty(`/proc/${pid}/status`), /^voluntary_ctxt_switches:\s+(\d+)/m)
}

/** System-wide busy time of all CPUs, from /proc/stat. The resolution is 10 ms. */
export function busySeconds(): number {
  const [, user, nice, system, , , irq, softirq, steal] = readOrEmpty('/proc/stat')
    .split('\n', 1)
    .join()
    .split(/ +/)
    .map(Number)
  const ticks = [user, nice, system, irq, softirq, steal]
  return ticks.reduce<number>((sum, value) => sum + (value ?? 0), 0) / 100
}

function costOfTask(path: string): SchedulingCost {
  const status = readOrEmpty(`${path}/status`)
  const [cpu, delay] = readOrEmpty(`${path}/schedstat`).split(' ')
  const hasSchedStats = delay !== undefined || status === ''
  return {
    voluntary: matchNumber(status, /^voluntary_ctxt_switches:\s+(\d+)/m),
    involuntary: matchNumber(status, /^nonvoluntary_ctxt_switches:\s+(\d+)/m),
    cpuNs: hasSchedStats ? Number(cpu) : null,
    delayNs: hasSchedStats ? Number(delay ?? 0) : null,
  }
}

function addOrSubtractCosts(a: SchedulingCost, b: SchedulingCost, sign: 1 | -1): SchedulingCost {
  const combineNullable = (x: number | null, y: number | null) =>
    x === null || y === null ? null : x + sign * y
  return {
    voluntary: a.voluntary + sign * b.voluntary,
    involuntary: a.involuntary + sign * b.involuntary,
    cpuNs: combineNullable(a.cpuNs, b.cpuNs),
    delayNs: combineNullable(a.delayNs, b.delayNs),
  }
}

function matchNumber(text: string, pattern: RegExp): number {
  return Number(pattern.exec(text)?.[1] ?? 0)
}

function taskPaths(pid: number): string[] {
  return listThreads(pid).map((thread) => `/proc/${pid}/task/${thread}`)
}
