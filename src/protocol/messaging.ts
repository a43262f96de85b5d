/** The public types of messaging. src/features/serving/messages implements them. */

/** A message's payload: any JSON value, or bytes. Bytes arrive as a Buffer. */
// biome-ignore lint/suspicious/noExplicitAny: only the program that listens for a message knows what it carries
export type Data = any

/*
 * `Messages` maps each message type to a signature, such as `{ add(amount: number): number }`. The
 * parameter is the data, and the result is the answer. With `any` nothing is checked, and neither
 * with `unknown`, which `ReturnType<typeof createPreforker>` puts in its place.
 */

/** The message types of a map. */
export type MessageType<Messages> = unknown extends Messages ? string : keyof Messages & string

type Signature<Messages, Type> = Extract<Messages[Type & keyof Messages], (data: never) => unknown>

/** The data of a message or a question. */
export type DataOf<Messages, Type> = unknown extends Messages
  ? Data
  : Parameters<Signature<Messages, Type>>[0]

/** The answer to a question. */
export type AnswerOf<Messages, Type> = unknown extends Messages
  ? Data
  : Awaited<ReturnType<Signature<Messages, Type>>>

/** The arguments after a message's type. The data is optional if it may be undefined. */
export type DataArguments<Payload, Rest extends unknown[] = []> = undefined extends Payload
  ? [data?: Payload, ...Partial<Rest>]
  : [data: Payload, ...Partial<Rest>]

/** The arguments after a question's type. */
export type QuestionArguments<Payload> = DataArguments<Payload, [options: { timeout?: number }]>

/** Receives a message's data and type. */
export type MessageListener<Payload = Data> = (data: Payload, type: string) => void

/** Receives a question's data and returns the answer, or a promise of it. */
export type Answerer<Payload = Data, Answer = unknown> = (
  data: Payload,
  type: string,
) => Answer | PromiseLike<Answer>

/** A channel's traffic counters. */
export interface ChannelTraffic {
  /** Messages and bytes received. */
  readonly received: { readonly messages: number; readonly bytes: number }
  /** Messages and bytes sent, including those that are still buffered. */
  readonly sent: { readonly messages: number; readonly bytes: number }
  /** Bytes buffered for the other side. */
  readonly waiting: number
  /** Messages dropped because the buffer was full. */
  readonly dropped: number
}

/** A message or a question from a kid. */
export interface KidMessage<Payload = Data, Type = string> {
  /** The sender's kid number. */
  readonly kid: number
  /** The message type. */
  readonly type: Type
  /** The payload: a JSON value or a Buffer. It is not validated. */
  readonly data: Payload
}

/** Any message of a map. Its `type` narrows its `data`. */
export type AnyKidMessage<Messages> = {
  [Type in MessageType<Messages>]: KidMessage<DataOf<Messages, Type>, Type>
}[MessageType<Messages>]

/** Receives a kid's question and returns the answer, or a promise of it. */
export type KidAnswerer<Payload = Data, Answer = unknown> = (
  question: KidMessage<Payload>,
) => Answer | PromiseLike<Answer>

/** The result of `askAll`. */
export interface Answers<Answer = Data> {
  /** The answers by kid number. */
  readonly answers: ReadonlyMap<number, Answer>
  /** The kids that timed out, refused, or exited. */
  readonly missing: readonly number[]
}

/** How long a value is kept. */
export interface Expiry {
  /** In milliseconds. By default a value stays until it is deleted or the server stops. */
  readonly expires?: number | undefined
}

/** A store's capacity. */
export interface StoreLimits {
  /** The number of values. */
  readonly entries: number
  /** The size of all keys and their JSON-encoded values, at two bytes per character. */
  readonly bytes: number
}

/** The parent's side of the key-value store that all kids share. */
export interface ServerStore {
  /** The current number of values and bytes. Expired values may still be included. */
  readonly size: StoreLimits
  /** Returns a value, or undefined if it is missing or expired. */
  get(key: string): Data
  /**
   * Sets a JSON-serializable value.
   * @throws Error if the store is full, TypeError for an invalid key or value
   */
  set(key: string, value: Data, expiry?: Expiry): void
  /** Deletes a value. Returns whether it existed. */
  delete(key: string): boolean
  /**
   * Adds `by` to a number and returns the sum. A missing value starts at 0, with `expires` counted
   * from now. An existing value keeps its expiry.
   * @throws like `set`; TypeError if the value is not a number
   */
  increment(key: string, by?: number, expiry?: Expiry): number
  /**
   * Sets a value only if the current one equals `expected`, where undefined means missing. Returns
   * whether it was set.
   * @throws like `set`
   */
  compareAndSet(key: string, expected: Data, value: Data, expiry?: Expiry): boolean
}

/** The store methods that are available to handlers. */
type StoreMethods = Pick<ServerStore, 'get' | 'set' | 'delete' | 'increment' | 'compareAndSet'>

/**
 * A key-value store that all kids of a server share. It lives in the parent's memory: it outlasts
 * kids and upgrades, and is gone when the server stops. Values must be JSON-serializable. The
 * limits are 100000 values and 32 MiB. Each method resolves with the result of the parent's store,
 * and rejects with ChannelError if the parent does not answer or the store is full.
 */
export type SharedStore = {
  [Name in keyof StoreMethods]: (
    ...args: Parameters<StoreMethods[Name]>
  ) => Promise<ReturnType<StoreMethods[Name]>>
}
