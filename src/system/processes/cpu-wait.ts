/**
 * Measures how long a process has waited for a CPU, to distinguish a blocked event loop from a
 * loaded machine.
 */

import { openSync, readSync } from 'node:fs'
import { readSmallProcFile } from './proc.js'

/**
 * Holds the main thread's run time and wait time in nanoseconds, and its number of time slices.
 * Linux only.
 */
const schedstatPath = '/proc/self/schedstat'

export class CpuWait {
  #fd: number | undefined
  readonly #readBuffer = Buffer.alloc(64)

  /**
   * Total milliseconds that the main thread has spent in the run queue. Always 0 if unknown. Never
   * throws.
   */
  get totalMs(): number {
    // Opened lazily, because many kids never need it.
    this.#fd ??= openSchedstat()
    if (this.#fd < 0) return 0
    try {
      // The app may have closed the descriptor, and a connection may have its number now. A
      // positional read fails on a socket instead of consuming data.
      const size = readSync(this.#fd, this.#readBuffer, 0, this.#readBuffer.length, 0)
      const nanoseconds = Number(this.#readBuffer.toString('latin1', 0, size).split(' ')[1])
      if (nanoseconds >= 0) return nanoseconds / 1e6
    } catch {
      // Fall through and stop using the file.
    }
    this.#fd = -1
    return 0
  }
}

/**
 * Milliseconds that a process's main thread has run and waited for a CPU. A wait counts only once
 * it is over. Undefined if unknown.
 */
export function cpuTimesOf(pid: number | 'self'): { runMs: number; waitMs: number } | undefined {
  const [ran, waited] = readSmallProcFile(`/proc/${pid}/schedstat`).split(' ').map(Number)
  return waited === undefined || ran === undefined
    ? undefined
    : { runMs: ran / 1e6, waitMs: waited / 1e6 }
}

function openSchedstat(): number {
  try {
    return openSync(schedstatPath, 'r')
  } catch {
    return -1
  }
}
