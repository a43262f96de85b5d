/** Writes log lines to a descriptor without ever blocking the event loop. A destination for pino. */

import { close, write, writeSync } from 'node:fs'

/** How many bytes may wait for a slow destination. Lines beyond that are dropped and counted. */
export const maxWaitingBytes = 8 * 1_048_576
/** A full non-blocking pipe (EAGAIN) is tried again after 1 ms, then 2, up to this. */
const maxRetryMs = 100

const stderr = 2
const newline = 0x0a

/** Lines can be written again, after `lines` lines were lost because of `cause`. */
export type OnLoss = (lines: number, cause: string) => void

/*
 * Only one write is under way at a time, with everything that waits. If a write fails (a full or
 * broken disk), its lines are lost. If they were kept, they would take the place of new lines, for
 * an unknown time.
 */
export class LineWriter {
  /** How many lines were lost. */
  dropped = 0
  #fd: number
  /** The new file, to be used as soon as no write to the old one is under way. */
  #nextFd: number | undefined
  readonly #onLoss: OnLoss | undefined
  #waiting: string[] = []
  #waitingBytes = 0
  #isWriting = false
  /** A failed write may have left half a line. Then the next write begins with a newline. */
  #endsInHalfLine = false
  #reportedLosses = 0
  #isReporting = false
  #lossCause = ''
  #closed: Promise<void> | undefined
  #onIdle: (() => void) | undefined

  /** @param fd is closed at the end, unless it is stdout or stderr */
  constructor(fd: number, onLoss?: OnLoss) {
    this.#fd = fd
    this.#onLoss = onLoss
  }

  /** Writes lines, each with its newline, as soon as possible. Never throws and never waits. */
  write(text: string): void {
    const bytes = Buffer.byteLength(text)
    const isFull = this.#waitingBytes + bytes > maxWaitingBytes && !this.#isReporting
    if (this.#closed !== undefined || isFull) {
      this.#lose(text, 'too many lines at once')
      return
    }
    this.#waiting.push(text)
    this.#waitingBytes += bytes
    if (!this.#isWriting) this.#writeWaiting()
  }

  /** Sends the lines that wait, and all later ones, to another file. */
  switchTo(fd: number): void {
    if (this.#nextFd !== undefined) closeFile(this.#nextFd)
    this.#nextFd = fd
    if (!this.#isWriting) this.#switchFile()
  }

  /**
   * Writes what waits in one blocking attempt: for a process that exits without `close`. Not
   * called `flushSync`: pino calls that after each fatal line, which would overtake a write under way.
   */
  flushAtExit(): void {
    try {
      if (this.#waiting.length > 0) writeSync(this.#fd, this.#takeWaiting())
    } catch {
      // There is no other place to report it.
    }
  }

  /** Writes what waits, then closes. Never rejects. A write that hangs keeps it waiting. */
  close(): Promise<void> {
    if (this.#closed !== undefined) return this.#closed
    this.#reportLosses()
    this.#closed = new Promise<void>((resolve) => {
      if (this.#isWriting) this.#onIdle = resolve
      else resolve()
    }).then(() => closeFile(this.#fd))
    return this.#closed
  }

  #takeWaiting(): Buffer {
    const bytes = Buffer.from((this.#endsInHalfLine ? '\n' : '') + this.#waiting.join(''))
    this.#waiting = []
    this.#waitingBytes = 0
    return bytes
  }

  #writeWaiting(): void {
    this.#isWriting = this.#waiting.length > 0
    if (this.#isWriting) this.#writeBytes(this.#takeWaiting())
    else this.#onIdle?.()
  }

  #writeBytes(bytes: Buffer, retryMs = 1): void {
    write(this.#fd, bytes, 0, bytes.length, null, (error, written) => {
      if (error?.code === 'EAGAIN') {
        setTimeout(() => this.#writeBytes(bytes, Math.min(2 * retryMs, maxRetryMs)), retryMs)
        return
      }
      if (error !== null || written === 0) {
        // A newline at the beginning ends a line that is in the file already.
        this.#lose(bytes.toString('latin1', 1), error?.code ?? 'nothing was written')
      } else {
        this.#endsInHalfLine = bytes[written - 1] !== newline
        if (written < bytes.length) return this.#writeBytes(bytes.subarray(written))
        this.#reportLosses()
      }
      this.#switchFile()
      this.#writeWaiting()
    })
  }

  #lose(text: string, cause: string): void {
    this.dropped += text.split('\n').length - 1
    this.#lossCause = cause
  }

  /** The report is itself a line, which must not be dropped even if the queue is still full. */
  #reportLosses(): void {
    const lost = this.dropped - this.#reportedLosses
    if (lost === 0 || this.#closed !== undefined) return
    this.#reportedLosses = this.dropped
    this.#isReporting = true
    this.#onLoss?.(lost, this.#lossCause)
    this.#isReporting = false
  }

  #switchFile(): void {
    if (this.#nextFd === undefined) return
    closeFile(this.#fd)
    this.#fd = this.#nextFd
    this.#nextFd = undefined
    this.#endsInHalfLine = false
  }
}

function closeFile(fd: number): void {
  // The standard streams belong to the whole process. A disk may report late errors (EIO) here, but
  // what was lost can no longer be known.
  if (fd > stderr) close(fd, () => {})
}
