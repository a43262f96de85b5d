/** Counts a server's crashed kids and remembers the last crash. */

import { performance } from 'node:perf_hooks'
import { exitCodes } from '../../../common/errors.js'
import type { OutputSummary } from '../../../parent/kids/kid-output.js'
import type { KidExit } from '../../../parent/kids/kid-process.js'
import { describeExit } from '../../../parent/reporting/log-lines.js'

/**
 * An app may shut down gracefully after an error. An error older than this did not cause the crash.
 */
const maxErrorAgeMs = 30_000

export interface CrashReport {
  /** Crashes since this parent started. */
  readonly count: number
  readonly last: Crash | undefined
  /** The part of `count` that was kids which had come up. Only for trusted clients. */
  readonly afterStart?: number
}

interface Crash {
  /** Epoch milliseconds. */
  readonly at: number
  readonly kid: number
  /** A phrase that follows "ended", such as "with exit code 1". Only for trusted clients. */
  readonly how?: string
  /** The app's last error; empty if it printed none. Only for trusted clients. */
  readonly message?: string
}

export class CrashTracker {
  #count = 0
  #crashesAfterStart = 0
  #getLastCrash: (() => Crash) | undefined

  /**
   * Records a kid's exit. It is a crash unless it was requested, or `mayExit` is set and the code
   * is 0.
   */
  recordExit(kid: number, end: KidExit, mayExit: boolean, output: OutputSummary | undefined): void {
    const isClean = end.code === 0 && mayExit
    if (end.wasRequested || isClean || end.code === exitCodes.doNotRestart) return
    this.#count++
    if (mayExit) this.#crashesAfterStart++
    const crash = { at: Date.now(), kid, how: describeExit(end) }
    const cutoff = performance.now() - maxErrorAgeMs
    // V8 aborts after a fatal error. Other signals come without a message.
    const mayHaveErrorMessage = end.signal === null || end.signal === 'SIGABRT'
    // The kid's last output may still be in its pipes, so the error is read lazily.
    this.#getLastCrash = () => {
      const error = mayHaveErrorMessage ? output?.lastError : undefined
      return {
        ...crash,
        message: error !== undefined && error.readAt >= cutoff ? error.message : '',
      }
    }
  }

  get report(): CrashReport {
    return { count: this.#count, last: this.#getLastCrash?.(), afterStart: this.#crashesAfterStart }
  }
}
