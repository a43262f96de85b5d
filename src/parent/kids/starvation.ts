/**
 * Measures how long a process waited for a CPU, so that a kid is not killed for a delay that it did
 * not cause. Linux only.
 */

import { performance } from 'node:perf_hooks'
import { coreTimesOf } from '../../system/processes/core-wait.js'
import { tracerOf } from '../../system/processes/process.js'
import { hasReadyThread, statOf } from '../../system/processes/stat.js'

export class Starvation {
  readonly #pid: () => number | undefined
  #at: number
  #ran = 0
  #waited = 0
  /** The CPU time of all threads. */
  #cpu = 0

  constructor(pid: () => number | undefined, bornAt: number) {
    this.#pid = pid
    this.#at = bornAt
  }

  /**
   * The milliseconds for which the process was runnable but had no CPU, since the previous call.
   */
  next(): number {
    const pid = this.#pid()
    const stat = pid === undefined ? undefined : statOf(pid)
    if (pid === undefined || stat === undefined) return 0
    const { ran, waited } = coreTimesOf(pid) ?? { ran: stat.cpu, waited: 0 }
    const now = performance.now()
    const passed = now - this.#at
    let time = waited - this.#waited
    // The kernel has not accounted for the current wait yet. A kid that owes an answer does not
    // sleep, so any time in which it did not run was spent waiting.
    if (stat.state === 'R') time = passed - (ran - this.#ran)
    // It does sleep while other threads collect its garbage, and those may be waiting for a CPU
    // too.
    else if (hasReadyThread(pid)) time = Math.max(time, passed - (stat.cpu - this.#cpu))
    this.#at = now
    this.#cpu = stat.cpu
    this.#ran = ran
    this.#waited = waited
    return Math.max(0, Math.min(passed, time))
  }

  /**
   * Whether the process is stopped by a signal or a debugger, or has a debugger that may stop it.
   */
  get isStopped(): boolean {
    const pid = this.#pid()
    if (pid === undefined) return false
    return /^t$/i.test(statOf(pid)?.state ?? '') || this.isTraced
  }

  /** Whether a tracer such as gdb or strace is attached. */
  get isTraced(): boolean {
    const pid = this.#pid()
    return pid !== undefined && tracerOf(pid) !== undefined
  }
}
