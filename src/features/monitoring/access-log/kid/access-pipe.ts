/**
 * The kid's end of the access log pipe. It never blocks: if the pipe is full, lines are buffered up
 * to a limit.
 */

import { kidTimerMark } from '../../../../kid/runtime/loop/kid-io.js'
import { maxAtomicWriteBytes, setNonBlocking, write } from '../../../../system/descriptors.js'
import { errnoName } from '../../../../system/errno.js'

/** The most bytes to buffer while the pipe is full. Further lines are dropped. */
const maxQueuedBytes = 262_144
/** The retry delay for a full pipe. The parent drains the pipe at least ten times per second. */
const retryDelayMs = 10

/*
 * Lines from one event loop turn are written together, because a write costs more than formatting a
 * line. Each write is at most 4 KiB, which is atomic on Linux. Other systems may take a part of it.
 */
export class AccessLogPipe {
  readonly #fd: number
  readonly #onDropped: (lines: number) => void
  readonly #buffer = Buffer.allocUnsafe(maxAtomicWriteBytes)
  /** Chunks of complete lines, each small enough for one write. */
  readonly #queuedChunks: string[] = []
  #queuedBytes = 0
  #droppedLines = 0
  #flushImmediate: NodeJS.Immediate | undefined
  #retryTimer: NodeJS.Timeout | undefined

  /**
   * `onDropped` is called after lines were dropped, once the pipe has room again or the process
   * exits.
   */
  constructor(fd: number, onDropped: (lines: number) => void) {
    this.#fd = fd
    this.#onDropped = onDropped
    setNonBlocking(fd, true)
  }

  /**
   * Queues an ASCII line of at most `maxAtomicWriteBytes` bytes, normally written at the end of
   * this turn. Never blocks.
   */
  readonly write = (line: string): void => {
    if (this.#queuedBytes + line.length > maxQueuedBytes) {
      this.#droppedLines++
      return
    }
    this.#queuedBytes += line.length
    const lastEntry = this.#queuedChunks.at(-1)
    if (lastEntry === undefined || lastEntry.length + line.length > maxAtomicWriteBytes) {
      this.#queuedChunks.push(line)
    } else this.#queuedChunks[this.#queuedChunks.length - 1] = lastEntry + line
    if (this.#retryTimer === undefined) this.#flushImmediate ??= setImmediate(this.flush)
  }

  /** Writes queued lines until the pipe is full. */
  readonly flush = (): void => {
    if (this.#flushImmediate !== undefined) clearImmediate(this.#flushImmediate)
    this.#flushImmediate = undefined
    clearTimeout(this.#retryTimer)
    this.#retryTimer = undefined
    while (this.#queuedChunks.length > 0) {
      const nextEntry = this.#queuedChunks[0] as string
      const result = write(this.#fd, this.#buffer, this.#buffer.write(nextEntry, 'latin1'))
      if (result < 0 && errnoName(result) === 'EAGAIN') {
        this.#retryTimer = setTimeout(this.flush, retryDelayMs).unref()
        return
      }
      if (result > 0 && result < nextEntry.length) {
        this.#queuedChunks[0] = nextEntry.slice(result)
        this.#queuedBytes -= result
        continue
      }
      // Any other error means that the parent is gone, and then the kid exits too.
      this.#queuedChunks.shift()
      this.#queuedBytes -= nextEntry.length
    }
    this.#reportDroppedLines()
  }

  /** Resolves when all lines are written, or after `timeoutMs`. */
  async waitUntilFlushed(timeoutMs: number): Promise<void> {
    const deadline = performance.now() + timeoutMs
    this.flush()
    while (this.#queuedChunks.length > 0 && performance.now() < deadline) {
      await new Promise((resolve) => setTimeout(resolve, retryDelayMs, kidTimerMark))
      this.flush()
    }
  }

  /** Called on process exit. Lines that the pipe does not accept immediately are dropped. */
  end(): void {
    this.flush()
    for (const lines of this.#queuedChunks.splice(0))
      this.#droppedLines += lines.split('\n').length - 1
    this.#reportDroppedLines()
  }

  #reportDroppedLines(): void {
    if (this.#droppedLines === 0) return
    const droppedCount = this.#droppedLines
    this.#droppedLines = 0
    this.#onDropped(droppedCount)
  }
}
