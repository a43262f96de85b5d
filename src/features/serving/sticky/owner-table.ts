/**
 * The table of session owners: a hash table of fixed size, in memory that all kids share. So a new
 * session is visible to every kid at once, and a lookup needs no system call.
 */

/*
 * The file is a header followed by buckets of entries, all in 32-bit words. An entry holds a 64-bit
 * hash of the session id, never the id itself. There are no locks, because a kid may be killed at
 * any instruction: a writer reserves an entry with a compare-and-swap on its time of last use.
 *
 * The hash needs no key. Clients cannot choose the ids that are stored, and an id that collides
 * with another only reaches a kid that does not know it.
 */

/** The number of entries. */
export const maxSessions = 262_144
/** A session that has not been used for this long is forgotten. */
export const sessionExpirySeconds = 24 * 60 * 60

/** With 100,000 sessions, the chance that any bucket overflows is below 1%. */
const entriesPerBucket = 32
const bucketCount = maxSessions / entriesPerBucket

const entryFieldOffsets = { hashHigh: 0, hashLow: 1, owner: 2, usedAt: 3 } as const
const wordsPerEntry = 4
const wordsPerBucket = entriesPerBucket * wordsPerEntry
/** The first word is `tempDirIndex` plus 1. The padding aligns the buckets to cache lines. */
const headerWordCount = 16

/** The size of the file. */
export const tableBytes =
  (headerWordCount + maxSessions * wordsPerEntry) * Uint32Array.BYTES_PER_ELEMENT

/** Times are Unix time in seconds, and owners are kid numbers. */
export class SessionOwnerTable {
  readonly #tableWords: Uint32Array

  /** `memory` was zero-filled when it was created. Its first word is enough for `tempDirIndex`. */
  constructor(memory: ArrayBufferLike) {
    this.#tableWords = new Uint32Array(memory)
  }

  /** Which temporary directory has the relay sockets; undefined until the first session. */
  get tempDirIndex(): number | undefined {
    const word = Atomics.load(this.#tableWords, 0)
    return word === 0 ? undefined : word - 1
  }

  set tempDirIndex(index: number) {
    Atomics.store(this.#tableWords, 0, index + 1)
  }

  /** Returns the owner of a session. If that is the kid `reader`, the session counts as used. */
  findOwner(
    key: string,
    reader: number,
    now: number,
    maxAgeSeconds = sessionExpirySeconds,
  ): number | undefined {
    const words = this.#tableWords
    const hash = hashKey(key)
    const entry = this.#findEntry(hash)
    if (entry === undefined) return undefined
    const owner = Atomics.load(words, entry + entryFieldOffsets.owner)
    const ageSeconds = now - Atomics.load(words, entry + entryFieldOffsets.usedAt)
    // Check the hash again, because another kid may have replaced the entry meanwhile.
    if (ageSeconds >= maxAgeSeconds || !this.#hasHash(entry, hash)) return undefined
    if (owner === reader && ageSeconds !== 0)
      Atomics.store(words, entry + entryFieldOffsets.usedAt, now)
    return owner
  }

  /** Stores the owner of a session. In a full bucket, it replaces the least recently used one. */
  setOwner(key: string, owner: number, now: number): void {
    const words = this.#tableWords
    const hash = hashKey(key)
    const entry = this.#findEntry(hash) ?? this.#reserveEntry(hash, now)
    Atomics.store(words, entry + entryFieldOffsets.usedAt, now)
    Atomics.store(words, entry + entryFieldOffsets.owner, owner)
    Atomics.store(words, entry + entryFieldOffsets.hashLow, hash.lowBits)
    Atomics.store(words, entry + entryFieldOffsets.hashHigh, hash.highBits)
  }

  #findEntry(hash: KeyHash): number | undefined {
    const first = bucketOf(hash)
    for (let entry = first; entry < first + wordsPerBucket; entry += wordsPerEntry) {
      // A plain read first, because it is ten times faster than an atomic one.
      if (this.#tableWords[entry] === hash.highBits && this.#hasHash(entry, hash)) return entry
    }
    return undefined
  }

  #hasHash(entry: number, { highBits, lowBits }: KeyHash): boolean {
    return (
      Atomics.load(this.#tableWords, entry + entryFieldOffsets.hashHigh) === highBits &&
      Atomics.load(this.#tableWords, entry + entryFieldOffsets.hashLow) === lowBits
    )
  }

  /** Takes the oldest entry of a bucket, and hides it from readers. Unused entries have time 0. */
  #reserveEntry(hash: KeyHash, now: number): number {
    const words = this.#tableWords
    const first = bucketOf(hash)
    for (;;) {
      let oldest = first
      let oldestAt = Number.POSITIVE_INFINITY
      for (let entry = first; entry < first + wordsPerBucket; entry += wordsPerEntry) {
        const usedAt = words[entry + entryFieldOffsets.usedAt] as number
        if (usedAt >= oldestAt) continue
        oldest = entry
        oldestAt = usedAt
      }
      if (
        Atomics.compareExchange(words, oldest + entryFieldOffsets.usedAt, oldestAt, now) !==
        oldestAt
      )
        continue
      Atomics.store(words, oldest + entryFieldOffsets.hashHigh, 0)
      return oldest
    }
  }
}

interface KeyHash {
  /** Never 0, which marks an entry that is unused or being written. */
  readonly highBits: number
  readonly lowBits: number
}

/** The current time, as the table counts it. */
export function unixSeconds(): number {
  return Math.floor(Date.now() / 1_000)
}

/** The index of the first word of a hash's bucket. */
function bucketOf({ lowBits }: KeyHash): number {
  return headerWordCount + (lowBits % bucketCount) * wordsPerBucket
}

/** Two multiplicative hashes with different odd constants. */
function hashKey(key: string): KeyHash {
  let high = 1
  let low = 2
  for (let i = 0; i < key.length; i++) {
    const code = key.charCodeAt(i)
    high = mixHashBits(high ^ code, 0x9e3779b1)
    low = mixHashBits(low ^ code, 0x85ebca6b)
  }
  return {
    highBits: mixHashBits(high, 0xc2b2ae35) >>> 0 || 1,
    lowBits: mixHashBits(low, 0x27d4eb2f) >>> 0,
  }
}

/** A product's low bits depend only on the factors' low bits, so fold in the high ones. */
function mixHashBits(word: number, factor: number): number {
  const product = Math.imul(word, factor)
  return product ^ (product >>> 15)
}
