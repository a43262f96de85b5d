/** A small store of keys and values in the parent, which all kids share. One for each server. */

import { performance } from 'node:perf_hooks'
import { isDeepStrictEqual } from 'node:util'
import type { Data } from '../ipc/frames.js'
import type { Expiry, StoreQuestion } from '../store.js'

/** What a store may hold. */
export interface StoreLimits {
  /** How many values. */
  readonly entries: number
  /** Keys and values, as JSON. */
  readonly bytes: number
}

interface Entry {
  readonly text: string
  /** By the clock of `performance.now`. */
  readonly until: number
}

const usualLimits: StoreLimits = { entries: 100_000, bytes: 33_554_432 }
/** The longest key, in characters. */
const longestKey = 1_024

/**
 * Keys and values that all kids share. Values are kept as JSON: so their size is known, and nobody can change one by changing
 * an object that was read.
 */
export class Store {
  readonly #limits: StoreLimits
  readonly #entries = new Map<string, Entry>()
  #bytes = 0
  #nextRemoval = 0

  constructor(limits: StoreLimits = usualLimits) {
    this.#limits = limits
  }

  /** How many values there are, and how many bytes. Some may have expired. */
  get size(): StoreLimits {
    return { entries: this.#entries.size, bytes: this.#bytes }
  }

  /** Returns a value; undefined if there is none, or if it has expired. */
  get(key: string): Data {
    const entry = this.#live(key)
    return entry === undefined ? undefined : JSON.parse(entry.text)
  }

  /** Sets a value: what JSON can express. @throws Error if the store is full, TypeError if a key or a value is none */
  set(key: string, value: Data, { expires }: Expiry = {}): void {
    if (expires !== undefined && !(expires > 0)) {
      throw new TypeError(`expires must be a number of milliseconds, not ${expires}`)
    }
    this.#write(key, value, expires === undefined ? Infinity : performance.now() + expires)
  }

  /** Deletes a value. Returns whether there was one. */
  delete(key: string): boolean {
    const wasThere = this.#live(key) !== undefined
    this.#remove(key)
    return wasThere
  }

  /**
   * Adds to a number, and returns the sum. If there is no number yet, it is 0, and `expires` counts from now. Otherwise it
   * expires when it would have. @throws as `set`; TypeError if the value is no number
   */
  increment(key: string, by = 1, expiry: Expiry = {}): number {
    const entry = this.#live(key)
    const before: unknown = entry === undefined ? 0 : JSON.parse(entry.text)
    if (typeof before !== 'number' || !Number.isFinite(by)) {
      throw new TypeError(`${JSON.stringify(key)} cannot be incremented: its value is not a number`)
    }
    const sum = before + by
    if (entry === undefined) this.set(key, sum, expiry)
    else this.#write(key, sum, entry.until)
    return sum
  }

  /**
   * Sets a value only if the present one equals `expected`, where undefined stands for no value. Returns whether it did.
   * @throws as `set`
   */
  compareAndSet(key: string, expected: Data, value: Data, expiry: Expiry = {}): boolean {
    if (!isDeepStrictEqual(this.get(key), asKept(expected))) return false
    this.set(key, value, expiry)
    return true
  }

  /**
   * Answers a kid. What it asks is checked where it is used. @throws TypeError if it is no question for a store
   * @internal
   */
  answer(question: Partial<StoreQuestion> | undefined): Data {
    const { key = '', value, expected, by, expires } = (question ?? {}) as StoreQuestion
    switch (question?.do) {
      case 'get':
        return this.get(key)
      case 'set':
        return this.set(key, value, { expires })
      case 'delete':
        return this.delete(key)
      case 'increment':
        return this.increment(key, by, { expires })
      case 'compareAndSet':
        return this.compareAndSet(key, expected, value, { expires })
      default:
        throw new TypeError('unknown store operation')
    }
  }

  /** What to ask another store for, so that it has the same values: those of this moment, one by one. @internal */
  *questions(): Generator<StoreQuestion> {
    for (const [key, { text, until }] of [...this.#entries]) {
      const left = until - performance.now()
      const expiry = left === Infinity ? {} : { expires: left }
      if (left > 0) yield { do: 'set', key, value: JSON.parse(text), ...expiry }
    }
  }

  #live(key: string): Entry | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined || entry.until > performance.now()) return entry
    this.#remove(key)
    return undefined
  }

  #write(key: string, value: Data, until: number): void {
    if (typeof key !== 'string' || key.length > longestKey) {
      throw new TypeError(`a key must be a string of at most ${longestKey} characters`)
    }
    const text = textOf(value)
    if (text === undefined) throw new TypeError('a value must be serializable as JSON')
    const size = sizeOf(key, text)
    if (!this.#hasRoom(key, size)) this.#removeExpired()
    if (!this.#hasRoom(key, size)) throw new Error('the store is full')
    this.#remove(key)
    this.#entries.set(key, { text, until })
    this.#bytes += size
  }

  /** Whether there is room for a value of this size, in place of the one that the key has. */
  #hasRoom(key: string, size: number): boolean {
    const { entries, bytes } = this.#limits
    const old = this.#entries.get(key)
    const freed = old === undefined ? 0 : sizeOf(key, old.text)
    return (
      (old !== undefined || this.#entries.size < entries) && this.#bytes - freed + size <= bytes
    )
  }

  #remove(key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    this.#entries.delete(key)
    this.#bytes -= sizeOf(key, entry.text)
  }

  /** Takes some milliseconds if there are many. So a store that stays full does this once a second. */
  #removeExpired(): void {
    const now = performance.now()
    if (now < this.#nextRemoval) return
    this.#nextRemoval = now + 1_000
    for (const [key, { until }] of this.#entries) if (until <= now) this.#remove(key)
  }
}

/** Undefined if JSON cannot express the value. */
function textOf(value: Data): string | undefined {
  return value instanceof Uint8Array ? undefined : JSON.stringify(value)
}

/** A value as the store returns it: without prototypes and what else JSON leaves out. */
function asKept(value: Data): Data {
  const text = textOf(value)
  return text === undefined ? value : JSON.parse(text)
}

/** In bytes, at most two for each character in memory. */
function sizeOf(key: string, text: string): number {
  return 2 * (key.length + text.length)
}
