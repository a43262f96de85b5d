/**
 * Measures how long a process waited for a CPU, so that a kid is not killed for a delay that it did
 * not cause. Linux only.
 */

import { performance } from 'node:perf_hooks'
import { cpuTimesOf } from '../../system/processes/cpu-wait.js'
import { tracerOf } from '../../system/processes/process.js'
import { hasRunnableThread, readProcessStat } from '../../system/processes/stat.js'

export class CpuStarvation {
  readonly #getPid: () => number | undefined
  #sampledAt: number
  #runTimeMs = 0
  #cpuWaitMs = 0
  /** The CPU time of all threads. */
  #cpuMs = 0

  constructor(pid: () => number | undefined, bornAt: number) {
    this.#getPid = pid
    this.#sampledAt = bornAt
  }

  /**
   * The milliseconds for which the process was runnable but had no CPU, since the previous call.
   */
  takeCpuWaitMs(): number {
    const pid = this.#getPid()
    const stat = pid === undefined ? undefined : readProcessStat(pid)
    if (pid === undefined || stat === undefined) return 0
    const { runMs, waitMs } = cpuTimesOf(pid) ?? { runMs: stat.cpu, waitMs: 0 }
    const now = performance.now()
    const elapsedMs = now - this.#sampledAt
    let starvedMs = waitMs - this.#cpuWaitMs
    // The kernel has not accounted for the current wait yet. A kid that owes an answer does not
    // sleep, so any time in which it did not run was spent waiting.
    if (stat.state === 'R') starvedMs = elapsedMs - (runMs - this.#runTimeMs)
    // It does sleep while other threads collect its garbage, and those may be waiting for a CPU
    // too.
    else if (hasRunnableThread(pid))
      starvedMs = Math.max(starvedMs, elapsedMs - (stat.cpu - this.#cpuMs))
    this.#sampledAt = now
    this.#cpuMs = stat.cpu
    this.#runTimeMs = runMs
    this.#cpuWaitMs = waitMs
    return Math.max(0, Math.min(elapsedMs, starvedMs))
  }

  /**
   * Whether the process is stopped by a signal or a debugger, or has a debugger that may stop it.
   */
  get isStopped(): boolean {
    const pid = this.#getPid()
    if (pid === undefined) return false
    return /^t$/i.test(readProcessStat(pid)?.state ?? '') || this.isTraced
  }

  /** Whether a tracer such as gdb or strace is attached. */
  get isTraced(): boolean {
    const pid = this.#getPid()
    return pid !== undefined && tracerOf(pid) !== undefined
  }
}
