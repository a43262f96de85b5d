/** A map for tracking objects of the app without relying on their events. */

/** Below this size, only a read removes ended entries. */
const minSweepSize = 64

/**
 * Drops the entries that have ended. A `close` listener is not enough for that, because apps and
 * drivers call `removeAllListeners()` before they destroy a socket or kill a child process.
 */
export class LiveMap<Key, Value> {
  readonly #entries = new Map<Key, Value>()
  readonly #hasEnded: (key: Key, value: Value) => boolean
  #sweepSize = minSweepSize

  constructor(hasEnded: (key: Key, value: Value) => boolean) {
    this.#hasEnded = hasEnded
  }

  /** May return an entry that has ended. */
  get(key: Key): Value | undefined {
    return this.#entries.get(key)
  }

  /** Sweeps whenever the map has doubled, which takes constant time on average. */
  set(key: Key, value: Value): void {
    if (this.#entries.size >= this.#sweepSize) this.#sweep()
    this.#entries.set(key, value)
  }

  delete(key: Key): void {
    this.#entries.delete(key)
  }

  /** The entries that have not ended. */
  list(): [Key, Value][] {
    this.#sweep()
    return [...this.#entries]
  }

  #sweep(): void {
    for (const [key, value] of this.#entries) if (this.#hasEnded(key, value)) this.delete(key)
    this.#sweepSize = Math.max(minSweepSize, 2 * this.#entries.size)
  }
}
