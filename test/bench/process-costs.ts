/** Reads the memory and the CPU time of a server's processes. */

import { readOrEmpty } from '../../src/system/processes/proc.js'
import { readTotalCost } from '../../src/system/processes/scheduling-counters.js'

type Measure = (pids: readonly number[]) => number

const sumMb =
  (field: string): Measure =>
  (pids) => {
    const pattern = new RegExp(`^${field}:\\s+(\\d+)`, 'm')
    const readKib = (pid: number) =>
      Number(pattern.exec(readOrEmpty(`/proc/${pid}/smaps_rollup`))?.[1] ?? 0)
    return pids.reduce((sum, pid) => sum + readKib(pid), 0) / 1_024
  }

/** The proportional set size. */
export const pssMb = sumMb('Pss')

/** Heaps, stacks and buffers. Unlike the PSS, it does not depend on who else maps Node.js. */
export const privateMb = sumMb('Anonymous')

/** The CPU time that all their threads have used so far. */
export const cpuMs: Measure = (pids) => (readTotalCost(pids, 'all').cpuNs ?? Number.NaN) / 1e6

/** The figures of the supervisor and of the average worker. null if the workers are threads. */
export function measureEach(pids: readonly number[], workers: number, measure: Measure) {
  if (pids.length <= workers) return { supervisor: null, worker: null }
  return { supervisor: measure(pids.slice(0, 1)), worker: measure(pids.slice(1)) / workers }
}
