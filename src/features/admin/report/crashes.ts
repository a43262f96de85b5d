/** Counts a server's crashed kids and remembers the last crash. */

import type { KidEnding } from '../../../core/events.js'
import { isFailure } from '../../../core/kids/ending.js'
import type { OutputSummary } from '../../../parent/kids/kid-output.js'
import type { KidExit } from '../../../parent/kids/kid-process.js'
import { describeExit } from '../../../parent/reporting/log-lines.js'
import { captureCrashError } from '../../../parent/server/crash-events.js'

export interface CrashReport {
  /** Crashes since this parent started. */
  readonly count: number
  readonly last: Crash | undefined
  /** The part of `count` that was kids which had come up. Only for trusted clients. */
  readonly afterStart?: number
  /** Kids that were replaced after an unrequested exit with code 0. Only for trusted clients. */
  readonly finished?: number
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
  #finishedCount = 0
  /** A function, because the kid's last output may still be in its pipes. */
  readLastCrash: (() => Crash) | undefined

  recordExit(
    kid: number,
    exit: KidExit,
    ending: KidEnding,
    output: OutputSummary | undefined,
  ): void {
    if (ending === 'finished') this.#finishedCount++
    if (!isFailure(ending)) return
    this.#count++
    if (ending === 'crashed') this.#crashesAfterStart++
    const crash = { at: Date.now(), kid, how: describeExit(exit) }
    const readError = captureCrashError(exit, output)
    this.readLastCrash = () => ({ ...crash, message: readError() })
  }

  get report(): CrashReport {
    return {
      count: this.#count,
      last: this.readLastCrash?.(),
      afterStart: this.#crashesAfterStart,
      finished: this.#finishedCount,
    }
  }
}
