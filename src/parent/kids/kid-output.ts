/** Splits a kid's stdout and stderr into lines, and forwards each line immediately. */

import { performance } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { startFailurePrefix } from '../../protocol/kid-settings.js'
import { type AppError, LastErrorFinder } from './last-error.js'
import { OutputPipe } from './output-pipe.js'
import { sanitizeLine } from './sanitize.js'
import type { KidResource } from './spawn/kid-resource.js'
import type { OpenPipe } from './spawn/pipes.js'

export { escapeInvisibleCharacters } from './sanitize.js'

/** Longer lines are truncated, because a kid may never send the newline. */
export const maxLineBytes = 1_048_576
/** How many lines are kept to explain a failed start, and how much of each. */
const maxRecentLines = 50
const maxRecentLineLength = 8_192

/** How long to wait for a dead kid's last lines if other kids keep its pipes open. */
const lastLinesWaitMs = 50

const newline = 0x0a
const newlineBytes = Buffer.of(newline)

/** One line of a kid's output. */
export interface OutputLine {
  readonly stream: 'stdout' | 'stderr'
  /** Without colors, and with control characters escaped. */
  readonly text: string
  /** The line with the app's colors, if it has any. */
  readonly coloredText?: string
  /** The line before it was sanitized, if that has changed it. Escaping would break its JSON. */
  readonly unsanitizedText?: string
  /** With `kidOutput: 'raw'`, the bytes to write. `text` may then be empty. */
  readonly bytes?: Buffer
}

interface OutputSettings {
  /** Whether lines get their `bytes`. */
  readonly isRaw?: boolean
  /** Receives an exception from handling a line. Later lines are still handled. */
  readonly onError?: ((error: unknown) => void) | undefined
  /** Takes over a pipe that is still open after the kid's death. Without this, it is closed. */
  readonly onPipeLeftOpen?: ((pipe: OutputPipe) => void) | undefined
}

/** What a kid's output shows about its failure. Complete once `KidOutput.end` has settled. */
export interface OutputSummary {
  /** The last error that the app has thrown or printed. */
  readonly lastError: AppError | undefined
  /** The last lines of output. */
  readonly recentLines: readonly string[]
  /** The failure report of preforkd's own kid, if it has not been forwarded yet. */
  readonly withheldLines: readonly string[]
}

/** Sanitizes a line. `excessBytes` is positive if the line was truncated. Pure. */
export function createOutputLine(
  stream: OutputLine['stream'],
  source: string,
  excessBytes = 0,
): OutputLine {
  const note = excessBytes > 0 ? ` (truncated: ${excessBytes} more bytes)` : ''
  const text = sanitizeLine(source, 'strip') + note
  if (text === source) return { stream, text }
  const coloredText = source.includes('\x1b[') ? sanitizeLine(source, 'keep') + note : text
  return { stream, text, coloredText, unsanitizedText: source + note }
}

/** A line whose newline has not arrived yet. */
class PartialLine {
  #buffer = Buffer.alloc(0)
  /** The length of the line so far, which may exceed what was stored. */
  bytes = 0

  append(piece: Buffer): void {
    const neededBytes = Math.min(this.bytes + piece.length, maxLineBytes)
    if (neededBytes > this.#buffer.length) {
      const largerBuffer = Buffer.allocUnsafe(Math.min(2 * neededBytes, maxLineBytes))
      this.#buffer.copy(largerBuffer)
      this.#buffer = largerBuffer
    }
    piece.copy(this.#buffer, Math.min(this.bytes, maxLineBytes))
    this.bytes += piece.length
  }

  /**
   * Returns the stored bytes, which are valid until the next `append`, and starts the next line.
   */
  takeBytes(): Buffer {
    const line = this.#buffer.subarray(0, Math.min(this.bytes, maxLineBytes))
    this.bytes = 0
    // One long line must not cost a megabyte for the rest of the kid's life.
    if (this.#buffer.length > maxRecentLineLength) this.#buffer = Buffer.alloc(0)
    return line
  }
}

interface OutputStream {
  readonly name: OutputLine['stream']
  readonly pipe: OutputPipe
  readonly partial: PartialLine
}

/*
 * Never drops a line. `OutputPipe` limits the time that the parent spends on output, so a kid that
 * writes faster than that gets backpressure from its pipe.
 */
export class KidOutput implements KidResource, OutputSummary {
  /** Filters that see stderr before it is forwarded. */
  readonly #stderrFilters: readonly KidResource[]
  readonly #onLine: (line: OutputLine) => void
  readonly #settings: OutputSettings
  readonly #streams: OutputStream[] = []
  readonly #lastErrorFinder = new LastErrorFinder()
  readonly #recentLines: string[] = []
  /**
   * When preforkd's own kid cannot start, it writes a marked line and a stack trace. They are held
   * until `releaseWithheldLines`, so that a failed start prints them once instead of once per kid.
   */
  readonly #withheldLines: OutputLine[] = []
  #hasReleasedLines = false
  /** How many kids write to these pipes. A primary shares them with its workers. */
  #writerCount = 1

  /**
   * Opens the pipes.
   * @throws SystemError if the parent is out of file descriptors
   */
  constructor(
    onLine: (line: OutputLine) => void,
    openPipe: OpenPipe,
    filters: readonly KidResource[] = [],
    settings: OutputSettings = {},
  ) {
    this.#settings = settings
    this.#stderrFilters = filters
    this.#onLine = onLine
    try {
      for (const name of ['stdout', 'stderr'] as const) this.#openStream(name, openPipe)
    } catch (error) {
      this.onSpawnFailed()
      throw error
    }
  }

  /** The kid's ends of both pipes: stdout, then stderr. */
  get kidFds(): readonly number[] {
    return this.#streams.map(({ pipe }) => pipe.kidFd)
  }

  get lastError(): AppError | undefined {
    return this.#lastErrorFinder.error
  }

  get recentLines(): readonly string[] {
    return this.#recentLines
  }

  get withheldLines(): readonly string[] {
    return this.#withheldLines.map(({ text }) => text).filter((text) => text !== '')
  }

  /**
   * Closes the parent's copies of the kid's ends, and starts reading. Call this after the spawn.
   */
  start(): void {
    for (const { pipe } of this.#streams) pipe.start()
  }

  /** Closes all pipes, because the kid could not be spawned. */
  onSpawnFailed(): void {
    for (const { pipe } of this.#streams) pipe.abandon()
  }

  /**
   * Returns a KidResource for another kid that shares these pipes. They stay open until all have
   * exited.
   */
  shareWithWorker(): KidResource {
    let isCounted = false
    return {
      start: () => {
        isCounted = true
        this.#writerCount++
      },
      end: async () => (isCounted ? this.end() : undefined),
    }
  }

  /**
   * Forwards the held lines and stops holding, once they are not needed to explain a failed start.
   */
  releaseWithheldLines(): void {
    this.#hasReleasedLines = true
    for (const line of this.#withheldLines.splice(0)) this.#catchErrors(() => this.#onLine(line))
  }

  /**
   * Call this after the kid has died. Settles at the end of its output, or after a short timeout if
   * another process keeps the pipe open. Never rejects.
   */
  async end(): Promise<void> {
    if (--this.#writerCount > 0) return sleep(lastLinesWaitMs)
    await Promise.all(this.#streams.map(({ pipe }) => pipe.end(this.#settings.onPipeLeftOpen)))
    for (const stream of this.#streams) {
      const endPartialLine = () => stream.partial.bytes > 0 && this.#endLine(stream)
      endPartialLine()
      void stream.pipe.closed.then(endPartialLine)
    }
  }

  #openStream(name: OutputLine['stream'], openPipe: OpenPipe): void {
    const pipe = new OutputPipe({ onBytes: (chunk) => this.#processChunk(stream, chunk) }, openPipe)
    const stream: OutputStream = { name, pipe, partial: new PartialLine() }
    this.#streams.push(stream)
  }

  #processChunk(stream: OutputStream, chunk: Buffer): void {
    if (stream.name === 'stderr') {
      for (const filter of this.#stderrFilters) this.#catchErrors(() => filter.scanStderr?.(chunk))
    }
    let lineStart = 0
    for (
      let newlineIndex = chunk.indexOf(newline);
      newlineIndex !== -1;
      newlineIndex = chunk.indexOf(newline, lineStart)
    ) {
      if (newlineIndex > lineStart)
        this.#appendToLine(stream, chunk.subarray(lineStart, newlineIndex))
      if (stream.partial.bytes > 0 || this.#settings.isRaw) this.#endLine(stream)
      lineStart = newlineIndex + 1
    }
    this.#appendToLine(stream, chunk.subarray(lineStart))
  }

  #appendToLine(stream: OutputStream, piece: Buffer): void {
    // Raw output is not truncated: a longer line is passed on in pieces.
    const isFull = stream.partial.bytes + piece.length > maxLineBytes
    if (isFull && this.#settings.isRaw) this.#endLine(stream, Buffer.alloc(0))
    stream.partial.append(piece)
  }

  #endLine(stream: OutputStream, ending = newlineBytes): void {
    this.#catchErrors(() => {
      const line = this.#takeCompletedLine(stream, ending)
      if (line !== undefined) this.#forwardLine(line)
    })
  }

  /** Returns undefined if there is nothing to forward. */
  #takeCompletedLine(
    { name: stream, partial }: OutputStream,
    ending: Buffer,
  ): OutputLine | undefined {
    const excessBytes = partial.bytes - maxLineBytes
    const writtenBytes = partial.takeBytes()
    const writtenLine = writtenBytes.toString().replace(/\r$/, '')
    const strip = (rest: string, filter: KidResource) => filter.stripMarkers?.(rest) ?? rest
    const filteredLine =
      stream === 'stderr' ? this.#stderrFilters.reduce(strip, writtenLine) : writtenLine
    const isFiltered = filteredLine !== writtenLine
    const line = createOutputLine(stream, filteredLine, excessBytes)
    if (line.text === '' && (isFiltered || !this.#settings.isRaw)) return undefined
    if (!this.#settings.isRaw) return line
    const content = isFiltered ? Buffer.from(filteredLine) : writtenBytes
    return Object.assign(line, { bytes: Buffer.concat([content, ending]) })
  }

  #catchErrors(action: () => void): void {
    try {
      action()
    } catch (error) {
      if (this.#settings.onError === undefined) throw error
      this.#settings.onError(error)
    }
  }

  #forwardLine(line: OutputLine): void {
    if (line.text !== '') {
      this.#lastErrorFinder.add(line, performance.now())
      this.#recentLines.push(line.text.slice(0, maxRecentLineLength))
      if (this.#recentLines.length > maxRecentLines) this.#recentLines.shift()
    }
    const isReport =
      line.stream === 'stderr' &&
      (this.#withheldLines.length > 0 || line.text.startsWith(startFailurePrefix))
    if (this.#hasReleasedLines || !isReport) this.#onLine(line)
    else if (this.#withheldLines.push(line) > maxRecentLines) this.releaseWithheldLines()
  }
}
