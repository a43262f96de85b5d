/**
 * The public types for handler modules: what a module exports, and the `kid` object that it gets.
 */

import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Logger } from 'pino'
import type {
  Answerer,
  AnswerOf,
  Data,
  DataArguments,
  DataOf,
  MessageListener,
  MessageType,
  QuestionArguments,
  SharedStore,
} from '../../../protocol/messaging.js'

/** The listener a connection came from. */
export interface KidListener {
  /** Its number, counted from 0 in the order of `listen`. */
  readonly number: number
  /** The name given in `listen`, or else the address. */
  readonly name: string
  /** `host:port`, `[v6]:port` or `unix:/path`. */
  readonly address: string
}

/**
 * The kid's API. Passed to the handler with each connection, and to hooks such as `setup` and
 * `teardown`; `KidData` and `Messages` are the optional types of `data` and of messages. `Messages`
 * has a signature for each, such as `{ add(amount: number): number }`: its data and its answer.
 */
export interface Kid<KidData = Data, Messages = Data> {
  /** The kid's number, as in the log and the scoreboard. */
  readonly number: number
  /**
   * The kid's position in the pool, from 0. Unique among kids that are not being replaced; a
   * replacement inherits the index.
   */
  readonly index: number
  /** 1 for the first kids, and incremented by each reload. */
  readonly generation: number
  /** This kid's own copy of the option `data`, as it was for its generation; or undefined. */
  readonly data: KidData
  /** A logger whose lines go to the parent's log, tagged with the kid's number. */
  readonly log: Logger
  /** The listener this connection came from; the first one in `setup` and `teardown`. */
  readonly listener: KidListener
  /** Aborted when the kid starts to drain, or has reached `maxAge`. Finish the work in progress. */
  readonly signal: AbortSignal
  /**
   * Aborted when this connection's client disconnects: it reset the connection, or the socket
   * closed before the handler was done. A half-close does not count, because the client may still
   * be waiting for the response. If the socket has no reader, detection takes up to a second. Never
   * aborted in `setup` and `teardown`.
   */
  readonly gone: AbortSignal
  /**
   * Milliseconds since this connection's client last sent data. Read at the start of the handler,
   * it is a lower bound of the time that the client waited for a kid. Linux only; `undefined`
   * elsewhere, for Unix sockets, and in `setup` and `teardown`.
   */
  readonly waited: number | undefined
  /**
   * Describes what this connection is doing, for the scoreboard and for the log if the kid has to
   * be killed. Truncated to about 50 printable ASCII characters. Has no effect after the connection
   * is complete, or in `setup` and `teardown`.
   */
  label(text: string): void
  /** Asks the whole server to stop: gracefully, or with `{ now: true }` at once. */
  shutdown(how?: { now?: boolean }): void
  /**
   * Drains this kid: it takes no more orders and finishes its connections. Its replacement
   * starts only now, so clients may have to wait for it.
   */
  recycle(): void
  /**
   * Whether connections are waiting in a backlog while this kid has no free slot. If so, close idle
   * keep-alive connections. Never blocks, and polls the listeners only if no slot is free.
   */
  waiting(): boolean
  /**
   * Calls `listener` whenever connections are waiting and no kid has a free slot, so that you can
   * close idle keep-alive connections. Returns a function that unsubscribes.
   */
  onPressure(listener: () => void): () => void
  /**
   * Frees the slot of a long-lived connection, such as a WebSocket or an event stream. The kid
   * still counts the connection, shows its status on the scoreboard, and asks it to close when
   * draining. A draining kid exits after its last detached connection, or is killed at its
   * deadline. Call this once per socket, as soon as you know that it is long-lived.
   *
   * Throws if the socket is not a connection of this kid, is already detached, or has ended. Also
   * throws if the kid already has `maxDetached` such connections; the connection then keeps its
   * slot.
   */
  detach(socket: Duplex, detached: Detached): void
  /**
   * Sends a message to the program that runs the server, which receives it as a `message` event.
   * This and the following methods need the `messages` option, and throw without it. `data` is a
   * JSON value or bytes. Returns false on backpressure: await `drained()` before sending more, or
   * messages may be dropped.
   */
  send<Type extends MessageType<Messages>>(
    type: Type,
    ...data: DataArguments<DataOf<Messages, Type>>
  ): boolean
  /**
   * Like `send`, but to all kids, including this one. All kids receive broadcasts in the same
   * order.
   */
  broadcast<Type extends MessageType<Messages>>(
    type: Type,
    ...data: DataArguments<DataOf<Messages, Type>>
  ): boolean
  /** Resolves when the buffered messages have left this kid, so that it may exit. */
  drained(): Promise<void>
  /**
   * Calls `listener` for each message of this type from the program or from a kid's broadcast.
   * Returns a function that removes the listener. Add listeners in `setup` before its first
   * `await`, because earlier messages are lost.
   */
  on<Type extends MessageType<Messages>>(
    type: Type,
    listener: MessageListener<DataOf<Messages, Type>>,
  ): () => void
  /**
   * Asks the program that runs the server a question, and resolves with the answer from
   * `server.answer`. Rejects with ChannelError if no answer arrives within `timeout` milliseconds
   * (default: 5000), or if the program refuses.
   */
  ask<Type extends MessageType<Messages>>(
    type: Type,
    ...rest: QuestionArguments<DataOf<Messages, Type>>
  ): Promise<AnswerOf<Messages, Type>>
  /**
   * Answers the program's questions (`server.ask`, `server.askAll`) of this type with the result of
   * `answerer`, which may be a promise.
   */
  answer<Type extends MessageType<Messages>>(
    type: Type,
    answerer: Answerer<DataOf<Messages, Type>, AnswerOf<Messages, Type>>,
  ): void
  /** A key-value store that all kids share, for server-wide counters, flags and limits. */
  readonly store: SharedStore
}

/** The callbacks through which the kid manages a detached connection. */
export interface Detached {
  /** A one-line status for the scoreboard. Truncated to about 40 printable ASCII characters. */
  status(): string
  /**
   * Called once to ask the connection to close gracefully. The kid waits up to `stopTimeout`.
   * `reason` is `drain` (a stop, a reload, or recycling by the parent), `recycle` (requested by the
   * handler), `SIGTERM` or `quit`. After `quit` the socket is destroyed immediately.
   */
  terminate(reason: string): void
}

/**
 * Serves one connection. It is complete when the handler's result has settled and the socket has
 * either closed, or been ended and has no reader. If the handler throws or rejects, the kid logs
 * the error, destroys the socket and continues.
 */
export type Handler<KidData = Data, Messages = Data> = (
  socket: Socket,
  kid: Kid<KidData, Messages>,
) => unknown

/** A handler module: ESM or CommonJS. */
export interface HandlerModule<KidData = Data, Messages = Data> {
  /** Called once for each connection. */
  default: Handler<KidData, Messages>
  /** Awaited in each kid, before the other hooks. */
  preload?: (kid: Kid<KidData, Messages>) => unknown
  /**
   * Warms up the kid, so that its first requests are fast. Awaited after `preload`, and only with
   * the option `preload`. Here `kid` can only log.
   */
  warm?: (kid: Kid<KidData, Messages>) => unknown
  /**
   * Requests such as `GET /` that the kid sends to itself before `warm`. Only with HTTP and the
   * option `preload`.
   */
  warmRequests?: readonly string[]
  /** Awaited in each kid, before `setup`. */
  afterFork?: (kid: Kid<KidData, Messages>) => unknown
  /** Awaited before the kid reports ready, within `readyTimeout`. */
  setup?: (kid: Kid<KidData, Messages>) => unknown
  /** Awaited before the kid exits, within `stopTimeout`. */
  teardown?: (kid: Kid<KidData, Messages>) => unknown
  /** Overrides the option of the same name for plain TCP: true means `on`, false means `off`. */
  allowHalfOpen?: boolean
}

/** A handler module whose default export has not been validated yet. */
export type LoadedModule = Omit<HandlerModule, 'default'> & { default: unknown }
