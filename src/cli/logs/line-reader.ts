/** Reads the lines of a file in linear time, with memory that does not depend on its size. */

import { readSync } from 'node:fs'

/** The size of a read. */
export const chunkBytes = 65_536
const newline = 0x0a
/** Longer lines are truncated. Escaping makes at most 10 MB of a kid's longest line. */
export const maxLineBytes = 12 * 1_048_576

/** Splits chunks into lines, and omits empty ones. */
export class LineDecoder {
  /** Copies of the pieces of an incomplete line. */
  #partialLinePieces: Buffer[] = []
  /** The length of that line, which may exceed what was stored. */
  #partialLineBytes = 0
  #isSkippingFirstLine: boolean

  /** With `skipsFirstLine`, the input begins within a line, which is ignored. */
  constructor(skipsFirstLine = false) {
    this.#isSkippingFirstLine = skipsFirstLine
  }

  /** Whether the ignored first line has not ended yet. */
  get isSkippingFirstLine(): boolean {
    return this.#isSkippingFirstLine
  }

  /** Returns the lines that the chunk completes. The chunk may be reused afterwards. */
  push(chunk: Buffer): string[] {
    const first = chunk.indexOf(newline)
    if (!this.#isSkippingFirstLine) this.#append(first === -1 ? chunk : chunk.subarray(0, first))
    if (first === -1) return []
    this.#isSkippingFirstLine = false
    const last = chunk.lastIndexOf(newline)
    const lines = [...this.end(), ...chunk.toString('utf8', first, last).split('\n')]
    this.#append(chunk.subarray(last + 1))
    return lines.filter((line) => line !== '')
  }

  /** Returns the incomplete line, if there is one. */
  end(): string[] {
    const excessBytes = this.#partialLineBytes - maxLineBytes
    const text = Buffer.concat(this.#partialLinePieces).toString()
    this.#partialLinePieces = []
    this.#partialLineBytes = 0
    if (text === '') return []
    return [excessBytes > 0 ? `${text} (truncated: ${excessBytes} more bytes)` : text]
  }

  #append(piece: Buffer): void {
    // After logrotate's copytruncate, a writer without O_APPEND leaves a hole before its next line.
    let start = 0
    if (this.#partialLineBytes === 0) while (piece[start] === 0) start++
    const stored = piece.subarray(start, start + Math.max(0, maxLineBytes - this.#partialLineBytes))
    if (stored.length > 0) this.#partialLinePieces.push(Buffer.from(stored))
    this.#partialLineBytes += piece.length - start
  }
}

const sharedBuffer = Buffer.allocUnsafe(chunkBytes)

/** Reads from `start` to `end`, or to the end of the file. Each chunk overwrites the one before. */
export function* readChunks(fd: number, start: number, end = Infinity): Generator<Buffer> {
  for (let position = start; position < end; ) {
    const count = readSync(fd, sharedBuffer, 0, Math.min(chunkBytes, end - position), position)
    if (count === 0) return
    position += count
    yield sharedBuffer.subarray(0, count)
  }
}

/** A decoder for the lines that begin at `offset` or later. */
export function createDecoderAt(fd: number, offset: number): LineDecoder {
  const [previous] = offset === 0 ? [] : readChunks(fd, offset - 1, offset)
  return new LineDecoder(previous !== undefined && previous[0] !== newline)
}

/** The lines that begin between `start` and `end`, in batches. The last one may end later. */
export function* readLines(fd: number, start: number, end: number): Generator<string[]> {
  const decoder = createDecoderAt(fd, start)
  let isLineOpen = false
  for (const chunk of readChunks(fd, start, end)) {
    isLineOpen = chunk.at(-1) !== newline
    yield decoder.push(chunk)
  }
  if (!isLineOpen || decoder.isSkippingFirstLine) return
  for (const chunk of readChunks(fd, end)) {
    const lineEnd = chunk.indexOf(newline)
    decoder.push(lineEnd === -1 ? chunk : chunk.subarray(0, lineEnd))
    if (lineEnd !== -1) break
  }
  yield decoder.end()
}
