/** Counts the kids that have crashed, and remembers the last one. One for each server. */

import { performance } from 'node:perf_hooks'
import { exitCodes } from '../../../errors.js'
import type { OutputSummary } from '../../../parent/kids/kid-output.js'
import type { KidEnd } from '../../../parent/kids/kid-process.js'
import { describeEnd } from '../../../parent/news/log-lines.js'

/** An app may shut down gracefully after its error. An older one is not the cause of the crash. */
const maxErrorAgeMs = 30_000

export interface CrashReport {
  /** Since the start of this parent. */
  readonly count: number
  readonly last: Crash | undefined
}

export interface Crash {
  /** In milliseconds since 1970. */
  readonly at: number
  readonly kid: number
  /** In words that follow "ended", such as "with exit code 1". Only for trusted clients. */
  readonly how?: string
  /** The app's last error; empty if it printed none. Only for trusted clients. */
  readonly message?: string
}

export class Crashes {
  #count = 0
  #last: (() => Crash) | undefined

  /** A kid has ended. It has crashed if nobody asked it to end, unless it `mayExit` and did so with 0. */
  note(kid: number, end: KidEnd, mayExit: boolean, output: OutputSummary | undefined): void {
    const isClean = end.code === 0 && mayExit
    if (end.asked || isClean || end.code === exitCodes.doNotRestart) return
    this.#count++
    const crash = { at: Date.now(), kid, how: describeEnd(end) }
    const oldest = performance.now() - maxErrorAgeMs
    // V8 aborts after a fatal error. Other signals come without a message.
    const mayExplain = end.signal === null || end.signal === 'SIGABRT'
    // The kid's last lines may still be in its pipes, so the error is looked up on demand.
    this.#last = () => {
      const error = mayExplain ? output?.lastError : undefined
      return { ...crash, message: error !== undefined && error.at >= oldest ? error.message : '' }
    }
  }

  get report(): CrashReport {
    return { count: this.#count, last: this.#last?.() }
  }
}
