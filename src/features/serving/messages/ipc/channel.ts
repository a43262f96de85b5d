/**
 * A channel for messages, questions and answers between two processes, over any stream. Independent
 * of the server.
 */

import { AsyncResource } from 'node:async_hooks'
import { performance } from 'node:perf_hooks'
import { PassThrough, type Readable, type Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { enableCrossCopyInstanceof } from '../../../../common/cross-copy-instanceof.js'
import type {
  Answerer,
  ChannelTraffic,
  Data,
  MessageListener,
} from '../../../../protocol/messaging.js'
import { type ChannelEnds, openEnds } from './channel-ends.js'
import { ChannelError } from './errors.js'
import { encodeFrame, type Frame, FrameReader } from './frames.js'
import { Outbox } from './outbox.js'
import { IncomingQuestions, OutgoingQuestions } from './questions.js'

/** The limits of a channel. */
export interface ChannelOptions {
  /**
   * The largest message in either direction, in bytes of type and data. At least 8 KiB. Default: 1
   * MiB.
   */
  readonly maxMessage?: number
  /**
   * How many bytes may be buffered for the other side. Messages beyond that are dropped. Default:
   * 16 MiB.
   */
  readonly maxWaiting?: number
}

/** Receives a message's data and type. */
export type Listener = MessageListener

/** `maxMessage` must leave room for a refusal. */
const lowestMaxMessageBytes = 8_192
/**
 * The bytes to deliver before yielding to other channels. Each message is charged a fixed overhead.
 */
const deliveryBudgetBytes = 16_384
const messageOverheadBytes = 256

/**
 * One side of a connection between two processes. Sends and receives messages, and asks and answers
 * questions.
 */
export class Channel {
  /**
   * Resolves when either side closes the channel. Rejects with ChannelError if the other side sent
   * invalid data (MALFORMED) or ended in the middle of a message (CUT_OFF).
   */
  readonly closed: Promise<void>
  /** Forwards messages that were sent with `sendToAll`. @internal */
  relay: ((frame: Frame) => void) | undefined
  readonly #input: Readable
  readonly #output: Writable
  readonly #outbox: Outbox
  readonly #outgoingQuestions = new OutgoingQuestions()
  readonly #incomingQuestions = new IncomingQuestions((frame) => this.#outbox.write(frame))
  /** Listeners by message type. The key undefined matches any type. */
  readonly #listeners = new Map<string | undefined, Set<MessageListener>>()
  readonly #receivedTotals = { messages: 0, bytes: 0 }
  /** Resolves when the received data has been delivered, with an error if it was malformed. */
  #deliveryResult: Promise<ChannelError | undefined> | undefined
  #isClosed = false

  /**
   * Starts reading in the next event loop turn, so add listeners and answerers immediately.
   * @throws TypeError if a descriptor is neither a pipe nor a socket; RangeError if `maxMessage` is
   * too small
   */
  constructor(ends: ChannelEnds, options: ChannelOptions = {}) {
    const { maxMessage = 1_048_576, maxWaiting = 16_777_216 } = options
    if (maxMessage < lowestMaxMessageBytes) {
      throw new RangeError(
        `maxMessage must be at least ${lowestMaxMessageBytes}, not ${maxMessage}`,
      )
    }
    const { in: input, out } = openEnds(ends)
    this.#input = input
    this.#output = out
    this.#outbox = new Outbox(out, { maxMessage, maxWaiting })
    const reader = new FrameReader(maxMessage)
    input.on('data', (chunk: Buffer) => {
      if (!this.#isClosed) this.#deliveryResult = this.#deliverChunk(reader, chunk)
    })
    this.closed = this.#waitForEnd(reader).finally(() => this.destroy())
    // Avoid an unhandled rejection if nobody awaits `closed`.
    this.closed.catch(() => {})
  }

  /** Creates two channels that are connected to each other within this process, for tests. */
  static pair(options?: ChannelOptions): [Channel, Channel] {
    const [one, other] = [new PassThrough(), new PassThrough()]
    return [
      new Channel({ in: one, out: other }, options),
      new Channel({ in: other, out: one }, options),
    ]
  }

  /**
   * Sends a message. `data` is a JSON value, or bytes (a Buffer, a Uint8Array, a DataView or an
   * ArrayBuffer), which are copied. Returns false on backpressure: await `drained()` before
   * sending more. Otherwise messages beyond `maxWaiting` are dropped and counted in `traffic`.
   * Messages to a closed channel are lost too.
   * @throws ChannelError (TOO_LONG); TypeError if the data is not serializable or the type is not
   * printable ASCII
   */
  send(type: string, data?: Data): boolean {
    return this.sendFrame(encodeFrame('message', type, 0, data))
  }

  /**
   * Like `send`, but asks the other side to forward the message to all its channels. A side that
   * does not forward treats it as an ordinary message.
   */
  sendToAll(type: string, data?: Data): boolean {
    return this.sendFrame(encodeFrame('relay', type, 0, data))
  }

  /**
   * Resolves when the buffered messages have left this process, so that it may exit. Rejects with
   * ChannelError if the channel is closed.
   */
  async drained(): Promise<void> {
    await this.#outbox.drained()
    if (this.#isClosed) throw closedError()
  }

  /**
   * Calls `listener` for each message of this type. Returns a function that removes the listener.
   * Messages without a listener are discarded.
   */
  on(type: string, listener: MessageListener): () => void {
    return this.#addListener(type, listener)
  }

  /**
   * Calls `listener` for every message of any type. Returns a function that removes the listener.
   */
  onAny(listener: MessageListener): () => void {
    return this.#addListener(undefined, listener)
  }

  /**
   * Asks a question and resolves with the other side's answer. Rejects with ChannelError if no
   * answer arrives within `timeout` milliseconds (default: 5000), if the other side refuses, or if
   * the channel closes.
   */
  ask(type: string, data?: Data, { timeout = 5_000 } = {}): Promise<Data> {
    return this.#outgoingQuestions.ask(type, timeout, (id) => {
      if (this.#isClosed) throw closedError()
      const { droppedMessages } = this.#outbox
      this.sendFrame(encodeFrame('question', type, id, data))
      if (this.#outbox.droppedMessages > droppedMessages) {
        throw new ChannelError('FULL', 'the other side is not reading, and the send buffer is full')
      }
    })
  }

  /**
   * Answers questions of this type with the result of `answerer`. If it throws or rejects, the
   * other side receives the error's message. A later answerer for the same type replaces the
   * earlier one.
   */
  answer(type: string, answerer: Answerer): void {
    this.#incomingQuestions.answerers.set(type, answerer)
  }

  /** Like `answer`, for an answerer that bounds its pending answers itself. @internal */
  answerWithoutLimit(type: string, answerer: Answerer): void {
    this.#incomingQuestions.unlimitedTypes.add(type)
    this.answer(type, answerer)
  }

  /** Sends an encoded frame, like `send`. The same frame may be sent to many channels. @internal */
  sendFrame(frame: readonly Buffer[]): boolean {
    return this.#outbox.write(frame)
  }

  /** Sets the one listener that is called for each dropped message. @internal */
  onDropped(listener: () => void): void {
    this.#outbox.onDropped = listener
  }

  /** Counts messages that the other side dropped because this side did not read them. @internal */
  addDropped(count: number): void {
    this.#outbox.droppedMessages += count
  }

  /** The channel's traffic so far. */
  get traffic(): ChannelTraffic {
    const { sentMessages, sentBytes, bufferedBytes, droppedMessages } = this.#outbox
    return {
      received: { ...this.#receivedTotals },
      sent: { messages: sentMessages, bytes: sentBytes },
      waiting: bufferedBytes,
      dropped: droppedMessages,
    }
  }

  /** Lets the process exit while the channel is open. Only for sockets and descriptors. */
  unref(): this {
    for (const end of [this.#input, this.#output]) if ('unref' in end) (end.unref as () => void)()
    return this
  }

  /**
   * Sends the buffered messages, then closes the channel. No further messages are delivered.
   * Returns `closed`, which settles when the other side has read everything and closed too.
   */
  close(): Promise<void> {
    this.#markClosed()
    this.#output.end()
    return this.closed
  }

  /** Closes the channel immediately. Buffered messages are lost. */
  destroy(): void {
    this.#markClosed()
    this.#input.destroy()
    this.#output.destroy()
  }

  async #deliverChunk(reader: FrameReader, chunk: Buffer): Promise<ChannelError | undefined> {
    const readNextFrame = () => (this.#isClosed ? undefined : reader.next())
    let budgetBytes = deliveryBudgetBytes
    reader.feed(chunk)
    if (!mayStartDelivery()) await this.#yieldTurn()
    try {
      for (let frame = readNextFrame(); frame !== undefined; frame = readNextFrame()) {
        this.#receivedTotals.messages++
        this.#receivedTotals.bytes += frame.sizeBytes
        budgetBytes -= frame.sizeBytes + messageOverheadBytes
        // A listener's `enterWith` must not reach the next message, but the channel's context must.
        const context = new AsyncResource('preforkd')
        const isDelivered = context.runInAsyncScope(this.#dispatchFrame, this, frame)
        if (isDelivered && (budgetBytes > 0 || mayContinueDelivery())) continue
        await this.#yieldTurn()
        budgetBytes = deliveryBudgetBytes
      }
    } catch (error) {
      this.destroy()
      return error as ChannelError
    }
    if (!mayContinueDelivery()) await this.#yieldTurn()
    return undefined
  }

  /** Yields to other work. The input is paused meanwhile, so nothing is lost. */
  async #yieldTurn(): Promise<void> {
    this.#input.pause()
    await waitForDeliveryTurn()
    this.#input.resume()
  }

  /** Waits for the end of the input. Its result becomes `closed`. */
  async #waitForEnd(reader: FrameReader): Promise<void> {
    // If the other side was killed, a socket may report an error instead of EOF. Treat both the
    // same.
    await finished(this.#input, { writable: false }).catch(() => {})
    const malformed = await this.#deliveryResult
    if (malformed !== undefined) throw malformed
    if (reader.hasPartialFrame && !this.#isClosed) {
      throw new ChannelError(
        'CUT_OFF',
        'the other side closed the channel in the middle of a message',
      )
    }
  }

  /**
   * Returns false if a listener throws. The error is rethrown as an uncaught exception, and if the
   * process survives, delivery continues.
   */
  #dispatchFrame(frame: Frame): boolean {
    const { kind, type, data } = frame
    try {
      if (kind === 'question') void this.#incomingQuestions.answerQuestion(frame)
      else if (kind === 'answer' || kind === 'refusal')
        this.#outgoingQuestions.settleQuestion(frame)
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

  /** Wraps the listener, so that a function that is added twice is called twice. */
  #addListener(type: string | undefined, listener: MessageListener): () => void {
    const wrapper: MessageListener = (data, type) => listener(data, type)
    const listeners = this.#listeners.get(type) ?? new Set()
    this.#listeners.set(type, listeners.add(wrapper))
    return () => void listeners.delete(wrapper)
  }

  #markClosed(): void {
    this.#isClosed = true
    this.#outgoingQuestions.failAll(closedError())
  }
}

function closedError(): ChannelError {
  return new ChannelError('CLOSED', 'the channel is closed')
}

enableCrossCopyInstanceof({ Channel })

/*
 * Shares event loop time fairly among a process's channels, so that messages do not starve its
 * other work.
 */

/** How long all channels together may deliver messages before they yield to other work. */
const timeSliceMs = 1

/** When the current time slice ends. */
let timeSliceEndsAt = 0
/** Resolves when the last waiting channel gets its turn. Each channel gets a separate turn. */
let deliveryQueueTail: Promise<void> | undefined

/**
 * Whether a channel that has just received data may deliver it now, or must queue behind other
 * channels.
 */
function mayStartDelivery(): boolean {
  if (deliveryQueueTail !== undefined) return false
  const now = performance.now()
  if (now >= timeSliceEndsAt) timeSliceEndsAt = now + timeSliceMs
  return true
}

/** Whether the current time slice has time left. */
function mayContinueDelivery(): boolean {
  return performance.now() < timeSliceEndsAt
}

/** Resolves when this channel may deliver again, after all channels that are already waiting. */
export async function waitForDeliveryTurn(): Promise<void> {
  const previousTurn = deliveryQueueTail
  const turn = (async () => {
    await previousTurn
    await nextTurn()
    timeSliceEndsAt = performance.now() + timeSliceMs
  })()
  deliveryQueueTail = turn
  await turn
  if (deliveryQueueTail === turn) deliveryQueueTail = undefined
}
