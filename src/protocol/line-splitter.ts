/** Splits the data from a pipe into protocol lines. Used by the parent and by kids. */

import { MAX_LINE_BYTES } from './limits.js'

/** Receives one line, without its newline. Bytes above 127 are decoded as Latin-1. */
type OnLine = (line: string) => void

const NEWLINE = '\n'

/**
 * Buffers only an incomplete line between feeds. A line longer than `maxLineBytes` stops it: it
 * delivers the valid lines before it, calls `onTooLong` once, and ignores all later data.
 */
export class LineSplitter {
  readonly #onLine: OnLine
  readonly #onTooLong: () => void
  /** Includes the newline. */
  readonly #maxLineBytes: number
  /** The incomplete line from the last feed. Always shorter than the limit. */
  #partialLine = ''
  #isStopped = false

  constructor(onLine: OnLine, onTooLong: () => void, maxLineBytes: number = MAX_LINE_BYTES) {
    this.#onLine = onLine
    this.#onTooLong = onTooLong
    this.#maxLineBytes = maxLineBytes
  }

  /**
   * Stops delivering lines, even from the current feed. Called when the kid is about to be killed.
   */
  stop(): void {
    this.#isStopped = true
    this.#partialLine = ''
  }

  /**
   * Consumes the first `length` bytes. The buffer may be reused afterwards. Must not be called from
   * `onLine`.
   */
  feed(bytes: Buffer, length: number = bytes.length): void {
    if (this.#isStopped || length === 0) return
    // Decode the whole read once, then slice it. For two lines, including parsing, that takes 105
    // ns per line, against 129 ns with one string per line and 211 ns character by character (Node
    // 20).
    const chunkText = bytes.toString('latin1', 0, length)
    const text = this.#partialLine === '' ? chunkText : this.#partialLine + chunkText
    this.#partialLine = ''
    let start = 0
    for (;;) {
      const end = text.indexOf(NEWLINE, start)
      if (end === -1) break
      if (end - start >= this.#maxLineBytes) {
        this.#reportTooLong()
        return
      }
      this.#onLine(text.slice(start, end))
      if (this.#isStopped) return
      start = end + 1
    }
    if (start === text.length) return
    // Reject the line as soon as its newline cannot fit, which bounds the buffered text.
    if (text.length - start >= this.#maxLineBytes) this.#reportTooLong()
    else this.#partialLine = text.slice(start)
  }

  #reportTooLong(): void {
    this.stop()
    this.#onTooLong()
  }
}
