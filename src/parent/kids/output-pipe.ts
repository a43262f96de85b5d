/** A rate-limited reader for a kid's stdout or stderr pipe. */

import { performance } from 'node:perf_hooks'
import pTimeout from 'p-timeout'
import { close, read, shouldRetryRead } from '../../system/descriptors.js'
import { FdWatcher } from '../../system/watch.js'
import { Deferred } from './deferred.js'
import type { OpenPipe } from './spawn/pipes.js'

/*
 * A kid may write endlessly, and the other kids must still be served. So the parent reads in small
 * chunks, and only for a part of each event loop turn. Data left in the pipe triggers the watch
 * again.
 */

/** The normal read size. Even if all lines are empty, they cost the parent about a millisecond. */
const smallBuffer = Buffer.allocUnsafe(1_024)
/** The read size in bulk mode: a whole pipe. */
const bulkBuffer = Buffer.allocUnsafe(65_536)
/**
 * The pause between reads from a kid that writes too much. Its own writes may block for this long.
 */
const throttlePauseMs = 20
/** How long the output of all kids together may take in one event loop turn. */
const turnBudgetMs = 2
/** Enough bulk reads for the 208 KiB of a socket pair, which `openGuardedPipe` may return. */
const maxFinalReads = 4
/** How long to wait for EOF after a kid has died. Another process may keep its pipe open. */
export const eofTimeoutMs = 500

/**
 * What is left of the budget. It carries over to the next turn, and is refilled only once it is
 * used up, so that a lone line needs no immediate.
 */
let budgetLeftMs = turnBudgetMs

function spendBudget(elapsedMs: number): void {
  budgetLeftMs -= elapsedMs
  if (budgetLeftMs > 0) return
  setImmediate(() => {
    budgetLeftMs = turnBudgetMs
  })
}

/** Callbacks for the data of a pipe. */
export interface OutputEvents {
  /** The chunk is valid only during the call. */
  onBytes(chunk: Buffer): void
  /** Whether to read the whole pipe at once and then pause, for data that is cheap to process. */
  isBulkMode?(): boolean
  /** How long to pause after a bulk read of `bytes` bytes. Default: 20 ms. */
  pauseMsAfter?(bytes: number): number
}

export class OutputPipe {
  /** The kid's end of the pipe. */
  readonly kidFd: number
  readonly #ended = new Deferred()
  /** Settles when the pipe is closed. */
  readonly closed = this.#ended.promise
  readonly #fd: number
  readonly #callbacks: OutputEvents
  readonly #watch: FdWatcher
  #pauseTimer: NodeJS.Timeout | undefined
  #isClosed = false
  #isKidDead = false

  /**
   * Opens the pipe.
   * @throws SystemError if the parent is out of file descriptors
   */
  constructor(on: OutputEvents, openPipe: OpenPipe) {
    this.#callbacks = on
    const { readFd, writeFd } = openPipe('readFd')
    this.#fd = readFd
    this.kidFd = writeFd
    this.#watch = new FdWatcher(readFd, () => this.#read())
  }

  /** Closes the parent's copy of the kid's end, and starts reading. Call this after the spawn. */
  start(): void {
    close(this.kidFd)
    this.#watch.start()
  }

  /** Closes both ends, because the kid could not be spawned. */
  abandon(): void {
    close(this.kidFd)
    this.close()
  }

  /**
   * Call this after the kid has died. Settles at EOF, or after a short timeout. A pipe that is still
   * open then is closed, or else passed to `keepOpen` and read on. Never rejects.
   */
  async end(keepOpen?: (pipe: OutputPipe) => void): Promise<void> {
    this.#isKidDead = true
    await pTimeout(this.#ended.promise, { milliseconds: eofTimeoutMs, fallback: () => undefined })
    // A busy parent may not have read the kid's last lines yet, which usually explain its death.
    if (keepOpen === undefined) return this.readRestAndClose()
    this.readRest()
    // The remaining writer is throttled like a live kid.
    this.#isKidDead = false
    if (!this.#isClosed) keepOpen(this)
  }

  /**
   * Reads what the pipe holds now, and closes it. Short of EOF, `passOn` first gets the descriptor.
   * Idempotent.
   */
  readRestAndClose(passOn?: (fd: number) => void): void {
    this.readRest()
    if (!this.#isClosed) passOn?.(this.#fd)
    this.close()
  }

  /** Stops reading and closes the pipe. Idempotent. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    clearTimeout(this.#pauseTimer)
    this.#watch.close()
    close(this.#fd)
    this.#ended.settle()
  }

  #read(): void {
    if (budgetLeftMs <= 0) return
    const startedAt = performance.now()
    do {
      const buffer = this.#callbacks.isBulkMode?.() ? bulkBuffer : smallBuffer
      const readAt = performance.now()
      const bytes = this.#readChunk(buffer)
      spendBudget(performance.now() - readAt)
      if (bytes <= 0 || this.#isClosed) return
      if (this.#callbacks.isBulkMode?.()) {
        this.#pauseReading(this.#callbacks.pauseMsAfter?.(bytes) ?? throttlePauseMs)
        return
      }
      if (bytes < buffer.length) return
    } while (budgetLeftMs > 0)
    // This pipe has used up the turn's budget. Without a pause, it would be first in the next turn
    // too.
    if (!this.#isKidDead)
      this.#pauseReading(Math.min(performance.now() - startedAt, throttlePauseMs))
  }

  /** Reads what the pipe holds now, even if this turn's budget is used up. */
  readRest(): void {
    for (let count = 0; count < maxFinalReads && !this.#isClosed; count++)
      if (this.#readChunk(bulkBuffer) < bulkBuffer.length) return
  }

  /** Returns the result of read(2). */
  #readChunk(buffer: Buffer): number {
    const bytes = read(this.#fd, buffer)
    if (bytes > 0) this.#callbacks.onBytes(buffer.subarray(0, bytes))
    // EOF: the last writer has closed the pipe. A read error is treated the same way.
    else if (!shouldRetryRead(bytes)) this.close()
    return bytes
  }

  #pauseReading(milliseconds: number): void {
    this.#watch.stop()
    this.#pauseTimer = setTimeout(() => this.#watch.start(), milliseconds)
  }
}
