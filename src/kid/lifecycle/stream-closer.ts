/**
 * Closes long-lived connections gradually. Their clients reconnect at once, and all of them
 * together could overwhelm a database.
 */

import type { ServedConnection } from '../runtime/contract.js'

/** The interval between two closes, shortened if there are many. */
const maxGapMs = 100

export class StreamCloser {
  /** A connection may stay listed for a while after it was destroyed. */
  readonly #closed = new WeakSet<ServedConnection>()
  /** Halfway from the first close to the deadline. */
  #closeBy = Number.POSITIVE_INFINITY
  /** When the next close is due; undefined while there is nothing to close. */
  #dueAt: number | undefined

  /** Closes those connections whose turn has come. Call it at each poll. */
  closeSome(connections: readonly ServedConnection[], deadline: number): void {
    const open = connections.filter((each) => !this.#closed.has(each))
    if (open.length === 0) {
      this.#dueAt = undefined
      return
    }
    const now = performance.now()
    this.#closeBy = Math.min(this.#closeBy, (now + deadline) / 2)
    this.#dueAt ??= now
    const gapMs = Math.min(maxGapMs, Math.max(0, this.#closeBy - this.#dueAt) / open.length)
    for (const connection of open) {
      if (this.#dueAt > now) return
      this.#dueAt += gapMs
      this.#closed.add(connection)
      connection.destroy()
    }
  }
}
