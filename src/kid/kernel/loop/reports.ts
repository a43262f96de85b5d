/**
 * The kid's end of the status pipe. Writes answers immediately, and batches changes that can wait.
 */

import { hasNews } from '../book/news.js'
import type { Book, ReportWhen } from '../book/records.js'
import type { World } from './world.js'

/** Up to this size, `writeText` needs no Buffer. It is also far below PIPE_BUF. */
const longestWrite = 448

/**
 * How long changes are batched. Every write wakes the parent, which costs more than handling the
 * line (4 kids x 8 slots, 32 closed-loop clients: a third fewer wakeups). No timeout or statistic
 * of the parent is this fine.
 */
const gatherFor = 2

/** The part of the kid's loop that the writer uses. */
export interface Reporter {
  readonly book: Book
  /** Whether any listener has connections in its backlog. */
  anyWaitingNow(): boolean
  feed(event: { type: 'report' }): void
}

/**
 * Writes block while the pipe is full, so a stalled parent stalls the kid. Errors are ignored: only
 * EPIPE is possible, and the command pipe reports the parent's death too.
 */
export class Reports {
  /** Whether to report at the end of this event loop turn. */
  isUrgent = false
  readonly #world: World
  readonly #fd: number
  readonly #on: Reporter
  /** Whether `#onTurnEnd` is scheduled. */
  #decides = false
  #later: object | undefined

  constructor(world: World, fd: number, on: Reporter) {
    this.#world = world
    this.#fd = fd
    this.#on = on
  }

  /** Writes lines immediately, and cancels any pending report. */
  write(lines: readonly string[]): void {
    if (this.#later !== undefined) this.#world.clearTimeout(this.#later)
    this.#later = undefined
    this.isUrgent = false
    let text = ''
    for (const line of lines) {
      if (text.length + line.length > longestWrite) {
        this.#world.writeText(this.#fd, text)
        text = ''
      }
      text += line
    }
    if (text !== '') this.#world.writeText(this.#fd, text)
  }

  /**
   * Schedules a report for the end of this event loop turn if it is urgent, otherwise 2 ms later.
   * Most requests start and end within one turn and leave nothing to report, so the timer, which
   * costs a wakeup, is set only at the end of the turn.
   */
  soon(when: ReportWhen): void {
    this.isUrgent ||= when === 'now' || (when === 'ifAwaited' && this.#on.anyWaitingNow())
    if (this.#decides || (this.#later !== undefined && !this.isUrgent)) return
    this.#decides = true
    this.#world.setImmediate(this.#decide)
  }

  readonly #decide = (): void => {
    this.#decides = false
    if (this.isUrgent) this.#on.feed({ type: 'report' })
    else if (hasNews(this.#on.book)) {
      this.#later ??= this.#world.setTimeout(() => {
        this.#later = undefined
        this.#on.feed({ type: 'report' })
      }, gatherFor)
    }
  }
}
