/** For how long a process had no core, through no fault of its own. Asked before a kid is blamed for what it has not done. Only on Linux. */

import { performance } from 'node:perf_hooks'
import { coreTimesOf } from '../../system/processes/core-wait.js'
import { tracerOf } from '../../system/processes/process.js'
import { hasReadyThread, statOf } from '../../system/processes/stat.js'

export class Starvation {
  readonly #pid: () => number | undefined
  #at: number
  #ran = 0
  #waited = 0
  /** Of all its threads. */
  #cpu = 0

  constructor(pid: () => number | undefined, bornAt: number) {
    this.#pid = pid
    this.#at = bornAt
  }

  /** For how many milliseconds it was ready to run and had no core, since this was last asked. */
  next(): number {
    const pid = this.#pid()
    const stat = pid === undefined ? undefined : statOf(pid)
    if (pid === undefined || stat === undefined) return 0
    const { ran, waited } = coreTimesOf(pid) ?? { ran: stat.cpu, waited: 0 }
    const now = performance.now()
    const passed = now - this.#at
    let time = waited - this.#waited
    // The kernel has not counted the present wait yet. Whoever owes an answer does not sleep, so all that it has not run it has waited.
    if (stat.state === 'R') time = passed - (ran - this.#ran)
    // But it sleeps while other threads collect its garbage, and they may have no core either.
    else if (hasReadyThread(pid)) time = Math.max(time, passed - (stat.cpu - this.#cpu))
    this.#at = now
    this.#cpu = stat.cpu
    this.#ran = ran
    this.#waited = waited
    return Math.max(0, Math.min(passed, time))
  }

  /** Whether a signal or a debugger has stopped it, or may do so at any time. */
  get isStopped(): boolean {
    const pid = this.#pid()
    if (pid === undefined) return false
    return /^t$/i.test(statOf(pid)?.state ?? '') || this.isTraced
  }

  /** Whether a debugger such as gdb or strace is attached to it. */
  get isTraced(): boolean {
    const pid = this.#pid()
    return pid !== undefined && tracerOf(pid) !== undefined
  }
}
