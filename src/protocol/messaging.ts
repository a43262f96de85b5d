/** The public types of messaging. src/features/serving/messages implements them. */

/** A message's payload: any JSON value, or bytes. Bytes arrive as a Buffer. */
// biome-ignore lint/suspicious/noExplicitAny: only the program that listens for a message knows what it carries
export type Data = any

/** Receives a message's data and type. */
export type MessageListener = (data: Data, type: string) => void

/** Receives a question's data and returns the answer, or a promise of it. */
export type Answerer = (data: Data, type: string) => unknown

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
