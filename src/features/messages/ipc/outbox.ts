/** The sending half of a channel: gathers the frames of a turn, and bounds what may wait for the other side. */

import type { Writable } from 'node:stream'
import { ChannelError } from './errors.js'
import { headerLength } from './frames.js'

export class Outbox {
  /** Frames sent, and their bytes. */
  messages = 0
  bytes = 0
  /** Frames lost because too much was waiting. */
  dropped = 0
  /** Called after each of these. */
  onDropped: () => void = () => {}
  readonly #stream: Writable
  readonly #limits: { readonly maxMessage: number; readonly maxWaiting: number }

  constructor(stream: Writable, limits: { maxMessage: number; maxWaiting: number }) {
    this.#stream = stream
    this.#limits = limits
    // Once the other side has closed its end, what is sent is lost. The end of what comes from there says so too.
    stream.on('error', () => {})
  }

  /** Bytes that wait for the other side to read them. */
  get waiting(): number {
    return this.#stream.writableLength
  }

  /** Sends a frame. Returns whether the other side keeps up. @throws ChannelError (TOO_LONG) */
  write(frame: readonly Buffer[]): boolean {
    const { maxMessage, maxWaiting } = this.#limits
    let size = 0
    for (const part of frame) size += part.length
    const length = size - headerLength
    if (length > maxMessage) {
      const why = `a message of ${length} bytes, but the limit is ${maxMessage}`
      throw new ChannelError('TOO_LONG', why)
    }
    const stream = this.#stream
    if (!stream.writable) return false
    if (stream.writableLength + size > maxWaiting) {
      this.dropped++
      this.onDropped()
      return false
    }
    this.messages++
    this.bytes += size
    // All that is sent in one go leaves with one system call.
    if (stream.writableCorked === 0) {
      stream.cork()
      process.nextTick(() => stream.uncork())
    }
    let keepsUp = true
    for (const part of frame) keepsUp = stream.write(part)
    return keepsUp
  }

  /** Settles when the other side has taken what waits, or when the stream is closed. */
  async drained(): Promise<void> {
    const stream = this.#stream
    if (!stream.writableNeedDrain || stream.destroyed) return
    // An empty write ends after those before it, or with the stream.
    await new Promise<void>((resolve) => stream.write('', () => resolve()))
  }
}
