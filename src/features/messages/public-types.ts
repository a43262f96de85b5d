/**
 * The public messaging API: the members that this feature adds to a server and to the `kid` object
 * of handlers.
 */

import type { Listener } from './ipc/channel.js'
import type { Data } from './ipc/frames.js'
import type { Answerer } from './ipc/questions.js'
import type { SharedStore } from './kid/store.js'
import type { Store } from './parent/store.js'

/** A message or a question from a kid. */
export interface KidMessage {
  /** The sender's kid number. */
  readonly kid: number
  /** The message type. */
  readonly type: string
  /** The payload: a JSON value or a Buffer. It is not validated. */
  readonly data: Data
}

/** Receives a kid's question and returns the answer, or a promise of it. */
export type KidAnswerer = (question: KidMessage) => unknown

/** The result of `askAll`. */
export interface Answers {
  /** The answers by kid number. */
  readonly answers: ReadonlyMap<number, Data>
  /** The kids that timed out, refused, or exited. */
  readonly missing: readonly number[]
}

export interface ServerMessagingApi {
  /**
   * Sends a message to a kid, which receives it with `kid.on`. This and the following methods need
   * the `messages` option, and throw UsageError without it. `data` is a JSON value or bytes.
   * Returns false on backpressure, or if there is no such kid. If more than 16 MiB are buffered for
   * a kid, further messages to it are dropped, and that is logged.
   */
  send(kid: number, type: string, data?: Data): boolean
  /** Like `send`, but to all kids. Returns false if any of them applies backpressure. */
  broadcast(type: string, data?: Data): boolean
  /**
   * Asks a kid a question and resolves with its answer. Rejects with ChannelError if no answer
   * arrives within `timeout` milliseconds (default: 5000), if the kid refuses, or if there is no
   * such kid. The kid answers with `kid.answer`, as soon as its event loop is free.
   */
  ask(kid: number, type: string, data?: Data, options?: { timeout?: number }): Promise<Data>
  /**
   * Asks the same question of all kids that are up. Resolves when all have answered, or after
   * `timeout` milliseconds (default: 5000).
   */
  askAll(type: string, data?: Data, options?: { timeout?: number }): Promise<Answers>
  /**
   * Answers kids' questions (`kid.ask`) of this type with the result of `answerer`, which may be a
   * promise. If it throws or rejects, the kid receives the error's message.
   */
  answer(type: string, answerer: KidAnswerer): void
  /** The key-value store that all kids share as `kid.store`. It survives an upgrade. */
  readonly store: Store
}

export interface KidMessagingApi {
  /**
   * Sends a message to the program that runs the server, which receives it as a `message` event.
   * This and the following methods need the `messages` option, and throw without it. `data` is a
   * JSON value or bytes. Returns false on backpressure: await `drained()` before sending more, or
   * messages may be dropped.
   */
  send(type: string, data?: Data): boolean
  /**
   * Like `send`, but to all kids, including this one. All kids receive broadcasts in the same
   * order.
   */
  broadcast(type: string, data?: Data): boolean
  /** Resolves when the parent has read the buffered messages. */
  drained(): Promise<void>
  /**
   * Calls `listener` for each message of this type from the program or from a kid's broadcast.
   * Returns a function that removes the listener. Add listeners in `setup` before its first
   * `await`, because earlier messages are lost.
   */
  on(type: string, listener: Listener): () => void
  /**
   * Asks the program that runs the server a question, and resolves with the answer from
   * `server.answer`. Rejects with ChannelError if no answer arrives within `timeout` milliseconds
   * (default: 5000), or if the program refuses.
   */
  ask(type: string, data?: Data, options?: { timeout?: number }): Promise<Data>
  /**
   * Answers the program's questions (`server.ask`, `server.askAll`) of this type with the result of
   * `answerer`, which may be a promise.
   */
  answer(type: string, answerer: Answerer): void
  /** A key-value store that all kids share, for server-wide counters, flags and limits. */
  readonly store: SharedStore
}

declare module '../../parent/server/preforker.js' {
  interface Preforker extends ServerMessagingApi {}
}

declare module '../../parent/reporting/events.js' {
  interface PreforkerEvents {
    /** A kid has sent a message (`kid.send`): `kid`, `type` and `data`. */
    message: [KidMessage]
  }
}

declare module '../../kid/runtime/handler/handler.js' {
  interface Kid extends KidMessagingApi {}
}

declare module '../../kid/runtime/loop/kid-handle.js' {
  interface KidHandle extends KidMessagingApi {}
}
