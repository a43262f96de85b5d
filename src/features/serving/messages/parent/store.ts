/** A small key-value store in the parent, shared by all kids. One per server. */

import { performance } from 'node:perf_hooks'
import { isDeepStrictEqual } from 'node:util'
import type { Data, Expiry, ServerStore, StoreLimits } from '../../../../protocol/messaging.js'
import { explainDeepNesting, stringifyValue } from '../ipc/json.js'
import type { StoreQuestion } from '../protocol.js'

interface StoreEntry {
  readonly json: string
  /** The expiry time on the `performance.now` clock. */
  readonly expiresAt: number
}

const defaultLimits: StoreLimits = { entries: 100_000, bytes: 33_554_432 }
const maxKeyLength = 1_024

/**
 * A key-value store that all kids share. Values are stored as JSON text, so that their size is
 * known and mutating an object that was read does not change the store.
 */
export class Store implements ServerStore {
  readonly #limits: StoreLimits
  readonly #entries = new Map<string, StoreEntry>()
  #totalBytes = 0
  #nextSweepAt = 0

  constructor(limits: StoreLimits = defaultLimits) {
    this.#limits = limits
  }

  get size(): StoreLimits {
    return { entries: this.#entries.size, bytes: this.#totalBytes }
  }

  get(key: string): Data {
    const entry = this.#getUnexpired(key)
    return entry === undefined ? undefined : JSON.parse(entry.json)
  }

  set(key: string, value: Data, { expires }: Expiry = {}): void {
    if (expires !== undefined && !(expires > 0)) {
      throw new TypeError(`expires must be a number of milliseconds, not ${expires}`)
    }
    this.#writeEntry(key, value, expires === undefined ? Infinity : performance.now() + expires)
  }

  delete(key: string): boolean {
    const hasExisted = this.#getUnexpired(key) !== undefined
    this.#removeEntry(key)
    return hasExisted
  }

  increment(key: string, by = 1, expiry: Expiry = {}): number {
    const entry = this.#getUnexpired(key)
    const currentValue: unknown = entry === undefined ? 0 : JSON.parse(entry.json)
    if (typeof currentValue !== 'number' || !Number.isFinite(by)) {
      throw new TypeError(`${JSON.stringify(key)} cannot be incremented: its value is not a number`)
    }
    const sum = currentValue + by
    if (entry === undefined) this.set(key, sum, expiry)
    else this.#writeEntry(key, sum, entry.expiresAt)
    return sum
  }

  compareAndSet(key: string, expected: Data, value: Data, expiry: Expiry = {}): boolean {
    if (!isSameValue(this.get(key), cloneThroughJson(expected))) return false
    this.set(key, value, expiry)
    return true
  }

  /**
   * Executes a kid's request. Each method validates its own arguments.
   * @throws TypeError for an unknown operation
   */
  executeRequest(question: Partial<StoreQuestion> | undefined): Data {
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

  /** Yields the `set` requests that copy the current contents into another store. */
  *toSetRequests(): Generator<StoreQuestion> {
    for (const [key, { json, expiresAt }] of [...this.#entries]) {
      const remainingMs = expiresAt - performance.now()
      const expiry = remainingMs === Infinity ? {} : { expires: remainingMs }
      if (remainingMs > 0) yield { do: 'set', key, value: JSON.parse(json), ...expiry }
    }
  }

  #getUnexpired(key: string): StoreEntry | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined || entry.expiresAt > performance.now()) return entry
    this.#removeEntry(key)
    return undefined
  }

  #writeEntry(key: string, value: Data, expiresAt: number): void {
    if (typeof key !== 'string' || key.length > maxKeyLength) {
      throw new TypeError(`a key must be a string of at most ${maxKeyLength} characters`)
    }
    const json = stringifyValue(value)
    const size = entrySize(key, json)
    if (!this.#hasCapacityFor(key, size)) this.#removeExpired()
    if (!this.#hasCapacityFor(key, size)) throw new Error('the store is full')
    this.#removeEntry(key)
    this.#entries.set(key, { json, expiresAt })
    this.#totalBytes += size
  }

  /** Whether a value of `size` fits, given that it replaces the key's current value. */
  #hasCapacityFor(key: string, size: number): boolean {
    const { entries, bytes } = this.#limits
    const oldEntry = this.#entries.get(key)
    const freedBytes = oldEntry === undefined ? 0 : entrySize(key, oldEntry.json)
    return (
      (oldEntry !== undefined || this.#entries.size < entries) &&
      this.#totalBytes - freedBytes + size <= bytes
    )
  }

  #removeEntry(key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    this.#entries.delete(key)
    this.#totalBytes -= entrySize(key, entry.json)
  }

  /** A full scan takes milliseconds, so a store that stays full runs it at most once per second. */
  #removeExpired(): void {
    const now = performance.now()
    if (now < this.#nextSweepAt) return
    this.#nextSweepAt = now + 1_000
    for (const [key, { expiresAt }] of this.#entries) if (expiresAt <= now) this.#removeEntry(key)
  }
}

/** The comparison overflows the stack sooner than JSON.stringify does. */
function isSameValue(one: Data, other: Data): boolean {
  try {
    return isDeepStrictEqual(one, other)
  } catch (error) {
    throw explainDeepNesting(error)
  }
}

/** A value as the store would return it: without prototypes and anything else that JSON omits. */
function cloneThroughJson(value: Data): Data {
  if (value === undefined || value instanceof Uint8Array) return value
  return JSON.parse(stringifyValue(value))
}

/** An upper bound in bytes: a character takes at most two in memory. */
function entrySize(key: string, text: string): number {
  return 2 * (key.length + text.length)
}
