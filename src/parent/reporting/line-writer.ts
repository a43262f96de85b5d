/** A pino destination that writes log lines to an fd without ever blocking the event loop. */

import {
  close,
  closeSync,
  constants,
  fstatSync,
  openSync,
  readSync,
  write,
  writeSync,
} from 'node:fs'
import { performance } from 'node:perf_hooks'
import { maxAtomicWriteBytes, writeNoWait } from '../../system/descriptors.js'
import { fdPath } from '../../system/processes/proc.js'
import type { LostLineCounter, WriteProgress } from '../loop/features.js'

/** How many bytes may be buffered for a slow destination. Further lines are dropped and counted. */
export const maxBufferedBytes = 8 * 1_048_576
/**
 * Each buffered text counts as at least this, or empty lines of raw output could take gigabytes.
 */
const minChunkBytes = 64
/** After EAGAIN from a full non-blocking pipe, the retry delay doubles from 1 ms up to this. */
const maxRetryMs = 100
/**
 * The usual limit of a write to a pipe, a socket or a terminal. A blocking write returns only when
 * all of it has left, so a larger one hides the progress of a slow reader.
 */
export const streamWriteBytes = 65_536
/** Lines that follow a write sooner than this are a burst, which is cheaper to write in batches. */
const minQuietMs = 0.1

const stderrFd = 2
const newline = 0x0a
const noBytes = Buffer.alloc(0)

/** Called when writing works again, after `lines` lines were dropped because of `cause`. */
export type OnLinesLost = (lines: number, cause: string) => void

/** Buffered text. If it is the report of a loss, `reportedLostLines` is the number in it. */
interface Chunk {
  readonly bytes: Buffer
  readonly reportedLostLines: number
}

/*
 * Only one batch is in flight at a time, and it takes all buffered lines. If a write fails (a full
 * or broken disk), the batch is dropped: keeping it would displace new lines for an unknown time.
 *
 * Batches go through the thread pool, which wakes a thread and then the event loop again. A lone
 * line avoids both wakeups if the destination takes it without waiting.
 */
export class LineWriter implements LostLineCounter, WriteProgress {
  droppedLines = 0
  /** When the last batch began or the last write ended, by `performance.now()`. */
  lastProgressAt = 0
  /** The size of the write in flight. */
  writeSize = 0
  #fd: number
  /** The file to switch to as soon as no write to the old one is in flight. */
  #nextFd: number | undefined
  readonly #onLinesLost: OnLinesLost | undefined
  readonly #path: string | undefined
  #pendingChunks: Chunk[] = []
  #chunksInFlight: Chunk[] = []
  /** The rest of the batch in flight. */
  #unwritten: Buffer = noBytes
  #isRegularFile: boolean
  /** False once `writeNoWait` has failed. The thread pool then writes, and reports any error. */
  #canWriteNoWait = true
  #usesSmallWrites = false
  #bufferedBytes = 0
  #isWriting = false
  /**
   * A failed write, also of an earlier process, may have left a partial line. The next write must
   * then start with a newline.
   */
  #endsInPartialLine: boolean
  #unreportedLostLines = 0
  /** While `onLinesLost` runs, the number that it reports. */
  #lostLinesBeingReported = 0
  #sendLostLines: ((lines: number, cause: string) => boolean) | undefined
  #lossCause = ''
  #closePromise: Promise<void> | undefined
  readonly #idleListeners: (() => void)[] = []

  /**
   * @param fd is closed at the end, unless it is stdout or stderr
   * @param path where the file can be opened for reading, if that is known
   */
  constructor(fd: number, onLinesLost?: OnLinesLost, path?: string) {
    this.#path = path
    this.#endsInPartialLine = endsInPartialLine(fd, path)
    this.#fd = fd
    this.#isRegularFile = isRegularFile(fd)
    this.#onLinesLost = onLinesLost
  }

  /** Whether any lines are still to be written. */
  get isWriting(): boolean {
    return this.#isWriting
  }

  /** Queues newline-terminated lines for writing. Never throws and never blocks. */
  write(lines: string | Buffer): void {
    const bytes = typeof lines === 'string' ? Buffer.from(lines) : lines
    const reportedLostLines = this.#lostLinesBeingReported
    const isFull = this.#bufferedBytes + bytes.length > maxBufferedBytes && reportedLostLines === 0
    if (this.#closePromise !== undefined || isFull) {
      this.addLostLines(countLines(bytes), 'too many lines at once')
      return
    }
    this.#pendingChunks.push({ bytes, reportedLostLines })
    this.#bufferedBytes += Math.max(bytes.length, minChunkBytes)
    if (!this.#isWriting) this.#writeBuffered()
  }

  addLostLines(lines: number, cause: string): void {
    this.droppedLines += lines
    this.#unreportedLostLines += lines
    this.#lossCause = cause
    this.#forwardUnreportedLosses()
  }

  forwardLostLines(send: (lines: number, cause: string) => boolean): void {
    this.#sendLostLines = send
    this.#forwardUnreportedLosses()
  }

  /** Redirects the buffered lines, and all later ones, to another file. */
  switchToFile(fd: number): void {
    if (this.#nextFd !== undefined) closeFile(this.#nextFd)
    this.#nextFd = fd
    if (!this.#isWriting) this.#switchFile()
  }

  /**
   * Writes the buffered lines in one blocking attempt, for a process that exits without `close`. It
   * is not named `flushSync`, which pino calls after each fatal line: that would overtake a write
   * in flight.
   */
  flushAtExit(): void {
    // The exit waits for the write in flight, but nothing starts the next one of its batch.
    const rest = this.#unwritten.subarray(this.writeSize)
    this.#unwritten = this.#unwritten.subarray(0, this.writeSize)
    try {
      if (rest.length > 0) writeSync(this.#fd, Buffer.concat([rest, this.#takeBuffered()]))
      else if (this.#pendingChunks.length > 0)
        writeSync(this.#fd, this.#prependNewlineIfNeeded(this.#takeBuffered()))
    } catch {
      // There is nowhere else to report the error.
    }
  }

  /** Shows the progress of even a very slow reader, at the cost of more system calls. */
  useSmallWrites(): void {
    this.#usesSmallWrites = true
  }

  /** Settles when no lines are left to write. Never rejects, but stays pending if a write hangs. */
  async flushed(): Promise<void> {
    if (this.#isWriting) await new Promise<void>((resolve) => this.#idleListeners.push(resolve))
  }

  /**
   * Drops all lines after those of the write in flight. Returns how many lines have not arrived,
   * including those in flight, which still may.
   */
  dropUnwrittenLines(): number {
    let lines = countLines(this.#unwritten)
    for (const { bytes, reportedLostLines } of this.#pendingChunks)
      lines += reportedLostLines || countLines(bytes)
    const lineEnd = this.#unwritten.indexOf(newline, Math.max(0, this.writeSize - 1))
    if (lineEnd !== -1) this.#unwritten = this.#unwritten.subarray(0, lineEnd + 1)
    this.#pendingChunks = []
    this.#bufferedBytes = 0
    this.droppedLines += lines
    return lines
  }

  /** Flushes the buffered lines, then closes. Never rejects, but stays pending if a write hangs. */
  close(): Promise<void> {
    if (this.#closePromise !== undefined) return this.#closePromise
    this.#reportLosses()
    this.#closePromise = this.flushed().then(() => closeFile(this.#fd))
    return this.#closePromise
  }

  /**
   * Called before each batch of lines. A subclass may delay the batch with a promise that never
   * rejects, and call `switchToFile` in the meantime.
   */
  protected prepareWrite(_byteCount: number): Promise<void> | undefined {
    return undefined
  }

  #takeBuffered(): Buffer {
    this.#chunksInFlight = this.#pendingChunks
    this.#pendingChunks = []
    this.#bufferedBytes = 0
    return Buffer.concat(this.#chunksInFlight.map(({ bytes }) => bytes))
  }

  /** Puts a newline before `bytes` if the file needs one. */
  #prependNewlineIfNeeded(bytes: Buffer): Buffer {
    return this.#endsInPartialLine ? Buffer.concat([Buffer.of(newline), bytes]) : bytes
  }

  #writeBuffered(): void {
    this.#isWriting = this.#pendingChunks.length > 0
    const bytes = this.#takeBuffered()
    if (this.#isWriting) this.#writeBatch(bytes)
    else for (const listener of this.#idleListeners.splice(0)) listener()
  }

  #writeBatch(bytes: Buffer): void {
    const now = performance.now()
    const isLone = now - this.lastProgressAt >= minQuietMs && bytes.length <= maxAtomicWriteBytes
    this.#unwritten = bytes
    this.lastProgressAt = now
    const writeBytes = () => {
      this.#switchFile()
      this.#unwritten = this.#prependNewlineIfNeeded(this.#unwritten)
      const written = isLone ? this.#writeNoWait() : 0
      if (written > 0) this.#finishWrite(written)
      else this.#writeBytes()
    }
    const preparation = this.prepareWrite(bytes.length)
    if (preparation === undefined) writeBytes()
    else void preparation.then(writeBytes)
  }

  /** Returns the number of bytes written. A TCP socket may take only a part of a line. */
  #writeNoWait(): number {
    // Despite RWF_NOWAIT, a file system may wait for its journal.
    if (this.#isRegularFile || !this.#canWriteNoWait) return 0
    const written = writeNoWait(this.#fd, this.#unwritten)
    this.#canWriteNoWait = written !== undefined
    return written ?? 0
  }

  get #maxWriteBytes(): number {
    // One append cannot be split by those of other processes.
    if (this.#isRegularFile) return Number.POSITIVE_INFINITY
    if (this.#usesSmallWrites) return maxAtomicWriteBytes
    // There is one write per event loop turn, in which kids can deliver far more than 64 KiB.
    return Math.max(streamWriteBytes, Math.floor(this.#bufferedBytes / 4))
  }

  #writeBytes(retryMs = 1): void {
    const piece = takeWholeLines(this.#unwritten, this.#maxWriteBytes)
    this.writeSize = piece.length
    write(this.#fd, piece, 0, piece.length, null, (error, written) => {
      this.writeSize = 0
      if (error === null) this.#finishWrite(written)
      else if (error.code !== 'EAGAIN') this.#finishWrite(0, error.code)
      else setTimeout(() => this.#writeBytes(Math.min(2 * retryMs, maxRetryMs)), retryMs)
    })
  }

  /** Continues with the rest of the batch, or with the next. A write of 0 bytes has failed. */
  #finishWrite(written: number, failure = 'nothing was written'): void {
    const bytes = this.#unwritten
    this.#unwritten = noBytes
    this.lastProgressAt = performance.now()
    if (written === 0) {
      this.#dropUnwritten(bytes.length, failure)
    } else {
      // A batch of raw output may end within a long line, which the next one continues.
      this.#endsInPartialLine = written < bytes.length && bytes[written - 1] !== newline
      if (written < bytes.length) {
        this.#unwritten = bytes.subarray(written)
        this.#writeBytes()
        return
      }
      this.#reportLosses()
    }
    this.#switchFile()
    this.#writeBuffered()
  }

  /** Counts the lines in the last `byteCount` bytes of the batch. A lost report is due again. */
  #dropUnwritten(byteCount: number, cause: string): void {
    let lostLines = 0
    let restBytes = byteCount
    for (const { bytes, reportedLostLines } of this.#chunksInFlight.reverse()) {
      if (restBytes <= 0) break
      if (reportedLostLines > 0) this.#unreportedLostLines += reportedLostLines
      else lostLines += countLines(bytes.subarray(Math.max(0, bytes.length - restBytes)))
      restBytes -= bytes.length
    }
    this.addLostLines(lostLines, cause)
  }

  #forwardUnreportedLosses(): void {
    const lines = this.#unreportedLostLines
    if (lines > 0 && this.#sendLostLines?.(lines, this.#lossCause)) this.#unreportedLostLines = 0
  }

  /**
   * The report is itself a log line, which must not be dropped even if the buffer is still full.
   */
  #reportLosses(): void {
    const lostLines = this.#unreportedLostLines
    if (lostLines === 0 || this.#closePromise !== undefined) return
    this.#unreportedLostLines = 0
    this.#lostLinesBeingReported = lostLines
    this.#onLinesLost?.(lostLines, this.#lossCause)
    this.#lostLinesBeingReported = 0
  }

  #switchFile(): void {
    if (this.#nextFd === undefined) return
    closeFile(this.#fd)
    this.#fd = this.#nextFd
    this.#nextFd = undefined
    this.#isRegularFile = isRegularFile(this.#fd)
    this.#endsInPartialLine = endsInPartialLine(this.#fd, this.#path)
  }
}

/** The start of `bytes`, up to `maxBytes`. It ends within a line only if that line is too long. */
function takeWholeLines(bytes: Buffer, maxBytes: number): Buffer {
  if (bytes.length <= maxBytes) return bytes
  const start = bytes.subarray(0, maxBytes)
  return start.subarray(0, start.lastIndexOf(newline) + 1 || maxBytes)
}

function isRegularFile(fd: number): boolean {
  try {
    return fstatSync(fd, { bigint: true }).isFile()
  } catch {
    // An embedding program may have closed its standard streams.
    return false
  }
}

/** Whether `fd` is a regular file whose last line has no newline. False if that is unknown. */
function endsInPartialLine(fd: number, path = fdPath(fd)): boolean {
  try {
    if (!isRegularFile(fd)) return false
    const stats = fstatSync(fd)
    if (stats.size === 0) return false
    // `fd` is open only for writing.
    const readFd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
    try {
      const lastByte = Buffer.alloc(1, newline)
      if (fstatSync(readFd).ino === stats.ino) readSync(readFd, lastByte, 0, 1, stats.size - 1)
      return lastByte[0] !== newline
    } finally {
      closeSync(readFd)
    }
  } catch {
    return false
  }
}

function countLines(bytes: Buffer): number {
  let count = 0
  for (let at = bytes.indexOf(newline); at !== -1; at = bytes.indexOf(newline, at + 1)) count++
  return count
}

function closeFile(fd: number): void {
  // The standard streams belong to the whole process. close() may report a delayed error (EIO), but
  // it is too late to know which lines were lost.
  if (fd > stderrFd) close(fd, () => {})
}
