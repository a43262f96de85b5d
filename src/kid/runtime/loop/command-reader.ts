/** The kid's end of the command pipe. A blocking kid also reads it outside its event loop. */

import { parseCommand } from '../../../protocol/commands.js'
import { LineSplitter } from '../../../protocol/line-splitter.js'
import { shouldRetryRead } from '../../../system/descriptors.js'
import { isStandingOrderDue } from '../scheduler/scheduler.js'
import type { Scheduler } from '../scheduler/types.js'
import type { KidIo, WatchControl } from './kid-io.js'
import type { StatusWriter } from './status-writer.js'

/** How long a blocking kid may serve consecutive orders without returning to its event loop. */
const maxTurnMs = 50
/**
 * How long a blocking kid waits for its next order before it returns to the event loop. Under load
 * the order arrives within 0.1 ms.
 */
const nextOrderTimeoutMs = 1

/** The part of the kid's loop that the reader uses. */
export interface CommandSink {
  readonly scheduler: Scheduler
  readonly statusWriter: StatusWriter
  /** Called when the pipe has become readable, before it is read. */
  beforeRead(): void
  onCommand(line: string): void
  onParentGone(): void
  report(): void
}

export class CommandReader {
  /** Once started, the watch keeps the process alive unless it is unref'd. */
  readonly watcher: WatchControl
  readonly #io: KidIo
  readonly #fd: number
  readonly #sink: CommandSink
  readonly #lineSplitter: LineSplitter
  readonly #buffer = Buffer.allocUnsafe(4096)
  /** A blocking kid handles commands after it has split them, so that its handler can read more. */
  readonly #pendingCommands: string[] = []
  /** When a blocking kid last returned to its event loop. */
  #turnEndedAt = Number.NEGATIVE_INFINITY

  constructor(io: KidIo, fd: number, sink: CommandSink) {
    this.#io = io
    this.#fd = fd
    this.#sink = sink
    // The parent never sends an overlong line. If one arrives, the sender is not our parent.
    this.#lineSplitter = new LineSplitter(
      sink.scheduler.rules.isSequential
        ? (line) => this.#pendingCommands.push(line)
        : sink.onCommand,
      sink.onParentGone,
    )
    this.watcher = io.watch(fd, this.#onReadable)
  }

  /**
   * For a handler that blocks the event loop: reads the commands that have arrived, and returns
   * whether one of them aborts `kid.signal`. They are handled when the handler has returned.
   */
  pollForLeave(): boolean {
    const bytes = this.#io.read(this.#fd, this.#buffer)
    if (bytes > 0) {
      // The pipe is no longer readable, so its watch would not fire.
      if (this.#pendingCommands.length === 0) this.#io.runAtPollEnd(() => this.#serveNextOrders())
      this.#lineSplitter.feed(this.#buffer, bytes)
    }
    return this.#pendingCommands.some((line) =>
      ['leave', 'expire'].includes(parseCommand(line).type),
    )
  }

  readonly #onReadable = (): void => {
    this.#sink.beforeRead()
    const bytes = this.#io.read(this.#fd, this.#buffer)
    if (bytes > 0) {
      this.#lineSplitter.feed(this.#buffer, bytes)
      if (this.#sink.scheduler.rules.isSequential) this.#serveNextOrders()
      return
    }
    if (shouldRetryRead(bytes)) return
    // EOF or a read error: either way the parent is gone.
    this.watcher.stop()
    this.#sink.onParentGone()
  }

  #handlePendingCommands(): void {
    while (this.#pendingCommands.length > 0)
      this.#sink.onCommand(this.#pendingCommands.shift() as string)
  }

  /**
   * For blocking kids: reads the next order right after serving a connection, because under load it
   * is already there and an event loop turn would cost as much as the connection. Timers, signals
   * and logging are delayed by at most `maxTurnMs`.
   */
  #serveNextOrders(): void {
    const io = this.#io
    const sink = this.#sink
    const { scheduler } = sink
    // Under a light load, a wait for the next order would only end in one more wakeup.
    const isUnderLoad = io.now() - this.#turnEndedAt < nextOrderTimeoutMs
    this.#handlePendingCommands()
    const deadline = io.now() + maxTurnMs
    while (scheduler.activeConnectionCount === 0 && scheduler.takesOrders && io.now() < deadline) {
      if (scheduler.standingOrder !== undefined) sink.report()
      else if (!this.#readNextOrder(isUnderLoad)) break
      this.#handlePendingCommands()
    }
    this.#turnEndedAt = io.now()
    // A standing order may have arrived just before the deadline, and nothing else would trigger
    // it.
    if (isStandingOrderDue(scheduler)) sink.statusWriter.scheduleReport('now')
  }

  /** Returns whether anything has arrived. */
  #readNextOrder(mayWait: boolean): boolean {
    const io = this.#io
    let bytes = io.read(this.#fd, this.#buffer)
    if (bytes < 0) {
      // No order arrived while the kid was busy, so the parent must learn that it is idle.
      this.#sink.report()
      if (mayWait && io.waitUntil(this.#fd, 'readable', nextOrderTimeoutMs) === 'ready')
        bytes = io.read(this.#fd, this.#buffer)
    }
    if (bytes > 0) this.#lineSplitter.feed(this.#buffer, bytes)
    return bytes > 0
  }
}
