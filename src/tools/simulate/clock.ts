/**
 * The virtual clock of the simulator: a queue of scheduled callbacks, with time in milliseconds.
 * The same schedule runs in the same order on every machine.
 */

interface ScheduledCallback {
  readonly dueAt: number
  /**
   * A sequence number, so that entries that are due at the same time run in the order they were
   * scheduled.
   */
  readonly sequenceNumber: number
  readonly callback: () => void
}

/**
 * The resolution of the clock in milliseconds, about one microsecond. All times are multiples of
 * this power of two, so floating-point sums are exact and independent of their order.
 */
export const tickMs = 1 / 1_024

/** Rounds a time up to a multiple of `tickMs`. */
function roundUpToTick(milliseconds: number): number {
  return Math.ceil(milliseconds / tickMs) * tickMs
}

export class Clock {
  now = 0
  /** The number of entries that have run. */
  executedCount = 0
  #nextSequenceNumber = 0
  /** A binary min-heap, ordered by due time. */
  readonly #callbackHeap: ScheduledCallback[] = []

  /** When the next entry is due; Infinity if there is none. */
  get nextDueAt(): number {
    return this.#callbackHeap[0]?.dueAt ?? Number.POSITIVE_INFINITY
  }

  /** Schedules a callback after a delay. A delay of Infinity means never. */
  schedule(milliseconds: number, callback: () => void): void {
    if (milliseconds === Number.POSITIVE_INFINITY) return
    const entry = {
      dueAt: this.now + roundUpToTick(milliseconds),
      sequenceNumber: this.#nextSequenceNumber++,
      callback,
    }
    const entries = this.#callbackHeap
    let index = entries.length
    while (index > 0) {
      const parentIndex = (index - 1) >> 1
      const other = entries[parentIndex] as ScheduledCallback
      if (isBefore(other, entry)) break
      entries[index] = other
      index = parentIndex
    }
    entries[index] = entry
  }

  /** Advances to the next entry and runs it. Returns false if there is none. */
  runNext(): boolean {
    const entries = this.#callbackHeap
    const [first] = entries
    const last = entries.pop()
    if (first === undefined || last === undefined) return false
    if (entries.length > 0) this.#siftDown(last)
    this.now = first.dueAt
    this.executedCount++
    first.callback()
    return true
  }

  /** Runs all entries that are due up to `until`, or until none is left. */
  run(until = Number.POSITIVE_INFINITY): void {
    while (this.nextDueAt <= until && this.runNext());
  }

  /** Puts an entry at the root of the heap and sifts it down. */
  #siftDown(entry: ScheduledCallback): void {
    const entries = this.#callbackHeap
    let index = 0
    for (let childIndex = 1; childIndex < entries.length; childIndex = 2 * index + 1) {
      const [left, right] = [entries[childIndex] as ScheduledCallback, entries[childIndex + 1]]
      const next = right !== undefined && isBefore(right, left) ? right : left
      if (isBefore(entry, next)) break
      entries[index] = next
      index = next === left ? childIndex : childIndex + 1
    }
    entries[index] = entry
  }
}

function isBefore(a: ScheduledCallback, b: ScheduledCallback): boolean {
  return a.dueAt < b.dueAt || (a.dueAt === b.dueAt && a.sequenceNumber < b.sequenceNumber)
}
