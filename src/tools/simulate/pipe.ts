/** A simulated pipe, which buffers what one process has written until the other reads it. */

import { negatedErrno } from '../../system/errno.js'

/** The result when there is nothing to read, or no room to write. */
export const wouldBlockResult = negatedErrno('EAGAIN')

/** A value of `maxReadBytes` that makes each read return one line. */
const oneLinePerRead = 0

export class SimulatedPipe {
  bufferedText = ''
  /** The capacity in bytes. */
  capacityBytes = 65_536
  /** The maximum number of bytes that one read returns, or `oneLinePerRead`. */
  maxReadBytes = Number.POSITIVE_INFINITY

  /** The last read ended in the middle of a line. */
  isMidLine = false
  /** The last read left text in the pipe: the rest of a line, or whole lines. */
  wasReadShort = false
  /** One side has closed the pipe. */
  isClosed = false

  /** Writes the whole text, or nothing if it does not fit. */
  write(text: string): number {
    if (this.bufferedText.length + text.length > this.capacityBytes) return wouldBlockResult
    this.bufferedText += text
    return text.length
  }

  read(buffer: Buffer): number {
    const { bufferedText } = this
    const maxBytes =
      this.maxReadBytes === oneLinePerRead ? bufferedText.indexOf('\n') + 1 : this.maxReadBytes
    const length = Math.min(bufferedText.length, maxBytes, buffer.length)
    if (length === 0) return this.isClosed ? 0 : wouldBlockResult
    buffer.write(bufferedText, 0, length, 'latin1')
    this.bufferedText = bufferedText.slice(length)
    this.isMidLine = bufferedText[length - 1] !== '\n'
    this.wasReadShort = length < bufferedText.length
    return length
  }

  /** The number of complete lines in the pipe. */
  get lineCount(): number {
    const text = this.bufferedText
    let count = 0
    for (let end = text.indexOf('\n'); end !== -1; end = text.indexOf('\n', end + 1)) count++
    return count
  }
}
