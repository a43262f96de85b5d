/**
 * The sending half of a channel: batches the frames of one tick, and limits how much may be
 * buffered.
 */

import type { Writable } from 'node:stream'
import { ChannelError } from './errors.js'
import { headerLength } from './frames.js'

/** The streams that hold back the frames of this tick. */
const corkedStreams = new Set<Writable>()
let exitListenerState: 'missing' | 'added' | 'called' = 'missing'

/** Makes everything that is sent in this tick go out in one system call. */
function corkUntilNextTick(stream: Writable): void {
  // No tick follows the `exit` event.
  if (exitListenerState === 'called' || corkedStreams.has(stream)) return
  if (corkedStreams.size === 0) process.nextTick(uncorkAll)
  corkedStreams.add(stream)
  stream.cork()
}

function uncorkAll(): void {
  for (const stream of corkedStreams) {
    corkedStreams.delete(stream)
    stream.uncork()
  }
}

function uncorkAtExit(): void {
  if (exitListenerState !== 'missing') return
  exitListenerState = 'added'
  process.once('exit', () => {
    exitListenerState = 'called'
    uncorkAll()
  })
}

export class Outbox {
  /** The number of frames and bytes sent. */
  sentMessages = 0
  sentBytes = 0
  /** Frames dropped because the buffer was full. */
  droppedMessages = 0
  /** Called for each dropped frame. */
  onDropped: () => void = () => {}
  readonly #stream: Writable
  readonly #limits: { readonly maxMessage: number; readonly maxWaiting: number }

  constructor(stream: Writable, limits: { maxMessage: number; maxWaiting: number }) {
    this.#stream = stream
    this.#limits = limits
    // Writes fail once the other side has closed. The input stream reports that too, so ignore the
    // error here.
    stream.on('error', () => {})
    uncorkAtExit()
  }

  /** Bytes buffered for the other side. */
  get bufferedBytes(): number {
    return this.#stream.writableLength
  }

  /**
   * Sends a frame. Returns false on backpressure.
   * @throws ChannelError (TOO_LONG)
   */
  write(frame: readonly Buffer[]): boolean {
    const { maxMessage, maxWaiting } = this.#limits
    let size = 0
    for (const part of frame) size += part.length
    const length = size - headerLength
    if (length > maxMessage) {
      const message = `a message of ${length} bytes, but the limit is ${maxMessage}`
      throw new ChannelError('TOO_LONG', message)
    }
    const stream = this.#stream
    if (!stream.writable) return false
    if (stream.writableLength + size > maxWaiting) {
      this.droppedMessages++
      this.onDropped()
      return false
    }
    this.sentMessages++
    this.sentBytes += size
    corkUntilNextTick(stream)
    let hasRoom = true
    for (const part of frame) hasRoom = stream.write(part)
    return hasRoom
  }

  /** Resolves when the buffer has been flushed, or when the stream is closed. */
  async drained(): Promise<void> {
    const stream = this.#stream
    if (stream.writableLength === 0 || !stream.writable) return
    // An empty write completes after all earlier writes, or when the stream closes.
    await new Promise<void>((resolve) => stream.write('', () => resolve()))
  }
}
