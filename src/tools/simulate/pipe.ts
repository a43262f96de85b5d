/** A simulated pipe, which buffers what one process has written until the other reads it. */

import { negated } from '../../system/errno.js'

/** The result when there is nothing to read, or no room to write. */
export const later = negated('EAGAIN')

/** A value of `maxReadBytes` that makes each read return one line. */
export const aLine = 0

export class Pipe {
  text = ''
  /** The capacity in bytes. */
  size = 65_536
  /** The maximum number of bytes that one read returns, or `oneLinePerRead`. */
  piece = Number.POSITIVE_INFINITY

  /** The last read ended in the middle of a line. */
  isCut = false
  /** One side has closed the pipe. */
  isEnded = false

  /** Writes the whole text, or nothing if it does not fit. */
  write(text: string): number {
    if (this.text.length + text.length > this.size) return later
    this.text += text
    return text.length
  }

  read(buffer: Buffer): number {
    const { text } = this
    const piece = this.piece === aLine ? text.indexOf('\n') + 1 : this.piece
    const length = Math.min(text.length, piece, buffer.length)
    if (length === 0) return this.isEnded ? 0 : later
    buffer.write(text, 0, length, 'latin1')
    this.text = text.slice(length)
    this.isCut = text[length - 1] !== '\n'
    return length
  }

  /** The number of complete lines in the pipe. */
  get lines(): number {
    let count = 0
    for (let end = this.text.indexOf('\n'); end !== -1; end = this.text.indexOf('\n', end + 1)) {
      count++
    }
    return count
  }
}
