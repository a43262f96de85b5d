/**
 * The kid's end of the status pipe. Writes answers immediately, and batches changes that can wait.
 */

import { wouldReportAccept } from '../scheduler/scheduler.js'
import type { ReportUrgency, Scheduler } from '../scheduler/types.js'
import { hasUnreportedChanges } from '../scheduler/unreported.js'
import type { JournalWriter } from './journal-writer.js'
import type { KidIo } from './kid-io.js'

/** Up to this size, `writeText` needs no Buffer. It is also far below PIPE_BUF. */
const maxWriteBytes = 448

/**
 * How long changes are batched. Every write wakes the parent, which costs more than handling the
 * line (4 kids x 8 slots, 32 closed-loop clients: a third fewer wakeups). No timeout or statistic
 * of the parent is this fine.
 */
const batchDelayMs = 2

/** The part of the kid's loop that the writer uses. */
export interface StatusSource {
  readonly scheduler: Scheduler
  readonly journal?: JournalWriter | undefined
  /** Whether any listener has connections in its backlog. */
  isBacklogReadableCached(): boolean
  dispatch(event: { type: 'report' } | { type: 'reserve' }): void
}

/**
 * Writes block while the pipe is full, so a stalled parent stalls the kid. Errors are ignored: only
 * EPIPE is possible, and the command pipe reports the parent's death too.
 */
export class StatusWriter {
  /** Whether to report at the end of this event loop turn. */
  isReportUrgent = false
  readonly #io: KidIo
  readonly #fd: number
  readonly #loop: StatusSource
  /** Whether `#onPollEnd` or `#onTurnEnd` is scheduled. */
  #isScheduled = false
  #batchTimer: object | undefined

  constructor(io: KidIo, fd: number, loop: StatusSource) {
    this.#io = io
    this.#fd = fd
    this.#loop = loop
  }

  /** Writes lines immediately, and cancels any pending report. */
  write(lines: readonly string[]): void {
    if (this.#batchTimer !== undefined) this.#io.clearTimeout(this.#batchTimer)
    this.#batchTimer = undefined
    this.isReportUrgent = false
    if (lines.length === 0) return
    let text = this.#loop.journal?.takeAnnouncement() ?? ''
    for (const line of lines) {
      if (text.length + line.length > maxWriteBytes) {
        this.#io.writeText(this.#fd, text)
        text = ''
      }
      text += line
    }
    this.#io.writeText(this.#fd, text)
  }

  /**
   * Schedules a report for the end of this event loop turn if it is urgent, otherwise 2 ms later.
   * Most requests start and end within one turn and leave nothing to report, so the timer, which
   * costs a wakeup, is set only at the end of the turn.
   */
  scheduleReport(when: ReportUrgency): void {
    this.isReportUrgent ||=
      when === 'now' || (when === 'ifAwaited' && this.#loop.isBacklogReadableCached())
    if (this.#isScheduled || (this.#batchTimer !== undefined && !this.isReportUrgent)) return
    this.#isScheduled = true
    if (this.isReportUrgent && wouldReportAccept(this.#loop.scheduler))
      this.#io.runAtPollEnd(this.#onPollEnd)
    else this.#io.setImmediate(this.#onTurnEnd)
  }

  /** Saves an iteration of the event loop, unless the last client may have left an immediate. */
  readonly #onPollEnd = (): void => {
    if (!this.isReportUrgent || this.#io.hasPendingImmediates()) {
      this.#io.setImmediate(this.#onTurnEnd)
      return
    }
    this.#isScheduled = false
    this.#report()
  }

  readonly #onTurnEnd = (): void => {
    this.#isScheduled = false
    const { scheduler } = this.#loop
    if (this.isReportUrgent) {
      if (wouldReportAccept(scheduler)) this.#reportAfterNextPoll()
      else this.#report()
    } else if (hasUnreportedChanges(scheduler))
      this.#batchTimer ??= this.#io.setTimeout(this.#onBatchEnd, batchDelayMs)
  }

  /**
   * Called from an immediate, so the last client's immediates precede the next handler call. The
   * keep-alive requests of that poll could take every free slot, and so starve the backlog.
   */
  #reportAfterNextPoll(): void {
    this.#loop.dispatch({ type: 'reserve' })
    this.#io.runAtPollEnd(this.#report)
  }

  readonly #onBatchEnd = (): void => {
    this.#batchTimer = undefined
    if (wouldReportAccept(this.#loop.scheduler)) this.scheduleReport('now')
    else this.#report()
  }

  readonly #report = (): void => this.#loop.dispatch({ type: 'report' })
}
