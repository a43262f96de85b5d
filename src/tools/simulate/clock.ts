/**
 * The virtual clock of the simulator: a queue of scheduled callbacks, with time in milliseconds.
 * The same schedule runs in the same order on every machine.
 */

interface Entry {
  readonly at: number
  /**
   * A sequence number, so that entries that are due at the same time run in the order they were
   * scheduled.
   */
  readonly number: number
  readonly act: () => void
}

/**
 * The resolution of the clock in milliseconds, about one microsecond. All times are multiples of
 * this power of two, so floating-point sums are exact and independent of their order.
 */
export const tick = 1 / 1_024

/** Rounds a time up to a multiple of `tick`. */
export function exactly(milliseconds: number): number {
  return Math.ceil(milliseconds / tick) * tick
}

export class Clock {
  now = 0
  /** The number of entries that have run. */
  happened = 0
  #entered = 0
  /** A binary min-heap, ordered by due time. */
  readonly #entries: Entry[] = []

  /** When the next entry is due; Infinity if there is none. */
  get next(): number {
    return this.#entries[0]?.at ?? Number.POSITIVE_INFINITY
  }

  /** Schedules a callback after a delay. A delay of Infinity means never. */
  after(milliseconds: number, act: () => void): void {
    if (milliseconds === Number.POSITIVE_INFINITY) return
    const entry = { at: this.now + exactly(milliseconds), number: this.#entered++, act }
    const entries = this.#entries
    let place = entries.length
    while (place > 0) {
      const above = (place - 1) >> 1
      const other = entries[above] as Entry
      if (isBefore(other, entry)) break
      entries[place] = other
      place = above
    }
    entries[place] = entry
  }

  /** Advances to the next entry and runs it. Returns false if there is none. */
  pass(): boolean {
    const entries = this.#entries
    const [first] = entries
    const last = entries.pop()
    if (first === undefined || last === undefined) return false
    if (entries.length > 0) this.#sink(last)
    this.now = first.at
    this.happened++
    first.act()
    return true
  }

  /** Runs all entries that are due up to `until`, or until none is left. */
  run(until = Number.POSITIVE_INFINITY): void {
    while (this.next <= until && this.pass());
  }

  /** Puts an entry at the root of the heap and sifts it down. */
  #sink(entry: Entry): void {
    const entries = this.#entries
    let place = 0
    for (let below = 1; below < entries.length; below = 2 * place + 1) {
      const [left, right] = [entries[below] as Entry, entries[below + 1]]
      const next = right !== undefined && isBefore(right, left) ? right : left
      if (isBefore(entry, next)) break
      entries[place] = next
      place = next === left ? below : below + 1
    }
    entries[place] = entry
  }
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.at < b.at || (a.at === b.at && a.number < b.number)
}
