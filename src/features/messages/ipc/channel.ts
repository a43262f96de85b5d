/** A channel: messages, questions and answers between two processes, over any stream. It knows nothing of the server. */

import { PassThrough, type Readable, type Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { knowInEveryCopy } from '../../../every-copy.js'
import { type Answerer, Answers } from './answers.js'
import { mayBegin, mayGoOn, ownTurn } from './delivery.js'
import { type ChannelEnds, openEnds } from './ends.js'
import { ChannelError } from './errors.js'
import { type Data, encodeFrame, type Frame, FrameReader } from './frames.js'
import { Outbox } from './outbox.js'
import { Questions } from './questions.js'

/** The limits of a channel. */
export interface ChannelOptions {
  /** The longest message, in bytes, both ways: its type and its data. At least 8 KiB. Default: 1 MiB. */
  readonly maxMessage?: number
  /** How many bytes may wait for the other side to read them. Messages beyond that are lost. Default: 16 MiB. */
  readonly maxWaiting?: number
}

/** What has passed through a channel. */
export interface ChannelTraffic {
  /** What has come. */
  readonly received: { readonly messages: number; readonly bytes: number }
  /** What was sent, with what still waits. */
  readonly sent: { readonly messages: number; readonly bytes: number }
  /** Bytes that wait for the other side to read them. */
  readonly waiting: number
  /** Messages that were lost because too much was waiting. */
  readonly dropped: number
}

/** Gets the data of a message, and its type. */
export type Listener = (data: Data, type: string) => void

/** A refusal must fit. */
const leastMaxMessage = 8_192
/** How much is delivered before other channels may have their turn: so many bytes, where each message counts some more. */
const portion = 16_384
const perMessage = 256

/** One side of a connection between two processes: sends and hears messages, asks and answers questions. */
export class Channel {
  /**
   * Settles when the channel is closed, by whichever side. Rejects with ChannelError if the other side has sent what is no
   * message (MALFORMED), or has ended within one (CUT_OFF).
   */
  readonly closed: Promise<void>
  /** Passes on messages that are meant for all. @internal */
  relay: ((frame: Frame) => void) | undefined
  readonly #in: Readable
  readonly #out: Writable
  readonly #outbox: Outbox
  readonly #questions = new Questions()
  readonly #answers = new Answers((frame) => this.#outbox.write(frame))
  /** By the type of messages; undefined for those of any type. */
  readonly #listeners = new Map<string | undefined, Set<Listener>>()
  readonly #received = { messages: 0, bytes: 0 }
  /** Settles when what has come is delivered: with an error if that is no message. */
  #delivered: Promise<ChannelError | undefined> | undefined
  #isClosed = false

  /**
   * Begins to read in the next turn of the event loop. So add listeners and answers at once.
   * @throws TypeError if a descriptor is neither a pipe nor a socket; RangeError if `maxMessage` is too small
   */
  constructor(ends: ChannelEnds, options: ChannelOptions = {}) {
    const { maxMessage = 1_048_576, maxWaiting = 16_777_216 } = options
    if (maxMessage < leastMaxMessage) {
      throw new RangeError(`maxMessage must be at least ${leastMaxMessage}, not ${maxMessage}`)
    }
    const { in: input, out } = openEnds(ends)
    this.#in = input
    this.#out = out
    this.#outbox = new Outbox(out, { maxMessage, maxWaiting })
    const reader = new FrameReader(maxMessage)
    input.on('data', (chunk: Buffer) => {
      if (!this.#isClosed) this.#delivered = this.#deliver(reader, chunk)
    })
    this.closed = this.#end(reader).finally(() => this.destroy())
    // Not everybody wants to know.
    this.closed.catch(() => {})
  }

  /** Makes two channels that are connected within this process, for tests. */
  static pair(options?: ChannelOptions): [Channel, Channel] {
    const [one, other] = [new PassThrough(), new PassThrough()]
    return [
      new Channel({ in: one, out: other }, options),
      new Channel({ in: other, out: one }, options),
    ]
  }

  /**
   * Sends a message. Data is what JSON can express, or bytes (a Buffer or another Uint8Array), which must not change
   * afterwards. Returns false if the other side does not keep up: await `drained()` before you send more. If you do not
   * wait, messages beyond `maxWaiting` are lost, and counted in `traffic`. So are messages to a channel that is closed.
   * @throws ChannelError (TOO_LONG); TypeError if JSON cannot express the data, or if the type is no printable ASCII
   */
  send(type: string, data?: Data): boolean {
    return this.sendFrame(encodeFrame('message', type, 0, data))
  }

  /**
   * Sends a message that the other side is to pass on to all its channels. A side that passes nothing on takes the message
   * for itself. Otherwise the same as `send`.
   */
  sendToAll(type: string, data?: Data): boolean {
    return this.sendFrame(encodeFrame('relay', type, 0, data))
  }

  /** Settles when the other side has taken what waits. Rejects with ChannelError if the channel is closed. */
  async drained(): Promise<void> {
    await this.#outbox.drained()
    if (this.#isClosed) throw closedError()
  }

  /**
   * Calls `listener` for each message of a type. Returns a function that ends this. A message to which nobody listens is
   * lost.
   */
  on(type: string, listener: Listener): () => void {
    return this.#add(type, listener)
  }

  /** Calls `listener` for each message, whatever its type. Returns a function that ends this. */
  onAny(listener: Listener): () => void {
    return this.#add(undefined, listener)
  }

  /**
   * Asks a question. Settles with the answer of the other side. Rejects with ChannelError if no answer comes within
   * `timeout` milliseconds (default: 5000), if the other side refuses, or if the channel closes.
   */
  ask(type: string, data?: Data, { timeout = 5_000 } = {}): Promise<Data> {
    return this.#questions.ask(type, timeout, (id) => {
      if (this.#isClosed) throw closedError()
      const { dropped } = this.#outbox
      this.sendFrame(encodeFrame('question', type, id, data))
      if (this.#outbox.dropped > dropped) {
        throw new ChannelError('FULL', 'the other side is not reading, and the send buffer is full')
      }
    })
  }

  /**
   * Answers questions of a type with what `answerer` returns. If it throws or rejects, the other side gets the message of
   * that error. Each type has one answerer; a later one takes its place.
   */
  answer(type: string, answerer: Answerer): void {
    this.#answers.answerers.set(type, answerer)
  }

  /** Sends a frame, as `send` does. The same frame may go to many channels. @internal */
  sendFrame(frame: readonly Buffer[]): boolean {
    return this.#outbox.write(frame)
  }

  /** Calls `listener` for each message that is lost from now on, instead of the listener before. @internal */
  onDropped(listener: () => void): void {
    this.#outbox.onDropped = listener
  }

  /** The other side has lost so many messages, because this one did not read them. @internal */
  addDropped(count: number): void {
    this.#outbox.dropped += count
  }

  /** What has passed through the channel so far. */
  get traffic(): ChannelTraffic {
    const { messages, bytes, waiting, dropped } = this.#outbox
    return { received: { ...this.#received }, sent: { messages, bytes }, waiting, dropped }
  }

  /** Lets the process end although the channel is open. Only for sockets and descriptors. */
  unref(): this {
    for (const end of [this.#in, this.#out]) if ('unref' in end) (end.unref as () => void)()
    return this
  }

  /**
   * Sends what waits, then closes the channel. Delivers nothing more. Settles when `closed` does: when the other side has
   * taken everything and has ended too.
   */
  close(): Promise<void> {
    this.#stop()
    this.#out.end()
    return this.closed
  }

  /** Closes the channel at once. What waits is lost. */
  destroy(): void {
    this.#stop()
    this.#in.destroy()
    this.#out.destroy()
  }

  async #deliver(reader: FrameReader, chunk: Buffer): Promise<ChannelError | undefined> {
    const next = () => (this.#isClosed ? undefined : reader.next())
    let left = portion
    reader.feed(chunk)
    if (!mayBegin()) await this.#wait()
    try {
      for (let frame = next(); frame !== undefined; frame = next()) {
        this.#received.messages++
        this.#received.bytes += frame.size
        left -= frame.size + perMessage
        if (this.#hear(frame) && (left > 0 || mayGoOn())) continue
        await this.#wait()
        left = portion
      }
    } catch (error) {
      this.destroy()
      return error as ChannelError
    }
    if (!mayGoOn()) await this.#wait()
    return undefined
  }

  /** Lets others have their turn. Meanwhile the other side has to wait, so nothing is lost. */
  async #wait(): Promise<void> {
    this.#in.pause()
    await ownTurn()
    this.#in.resume()
  }

  /** Settles as `closed` does. */
  async #end(reader: FrameReader): Promise<void> {
    // If the other side was killed, a socket may report an error instead of the end. It means the same.
    await finished(this.#in, { writable: false }).catch(() => {})
    const malformed = await this.#delivered
    if (malformed !== undefined) throw malformed
    if (reader.isWithin && !this.#isClosed) {
      throw new ChannelError(
        'CUT_OFF',
        'the other side closed the channel in the middle of a message',
      )
    }
  }

  /** Returns false if a listener throws: an uncaught exception. If the program goes on, the next messages still come. */
  #hear(frame: Frame): boolean {
    const { kind, type, data } = frame
    try {
      if (kind === 'question') void this.#answers.take(frame)
      else if (kind === 'answer' || kind === 'refusal') this.#questions.settle(frame)
      else if (kind === 'relay' && this.relay !== undefined) this.relay(frame)
      else {
        for (const listener of this.#listeners.get(type) ?? []) listener(data, type)
        for (const listener of this.#listeners.get(undefined) ?? []) listener(data, type)
      }
      return true
    } catch (error) {
      process.nextTick(() => {
        throw error
      })
      return false
    }
  }

  /** Adds a listener in a wrapper of its own. So if the same function is added twice, it is called twice. */
  #add(type: string | undefined, listener: Listener): () => void {
    const own: Listener = (data, type) => listener(data, type)
    const listeners = this.#listeners.get(type) ?? new Set()
    this.#listeners.set(type, listeners.add(own))
    return () => void listeners.delete(own)
  }

  #stop(): void {
    this.#isClosed = true
    this.#questions.failAll(closedError())
  }
}

function closedError(): ChannelError {
  return new ChannelError('CLOSED', 'the channel is closed')
}

knowInEveryCopy({ Channel })
