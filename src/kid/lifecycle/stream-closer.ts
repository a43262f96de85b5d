/**
 * Closes long-lived connections gradually. Their clients reconnect at once, and all of them
 * together could overwhelm a database.
 */

export interface Closable {
  destroy(): void
}

/** The interval between two closes, shortened if there are many. */
const maxCloseIntervalMs = 100

export class StreamCloser {
  /** A connection may stay listed for a while after it was destroyed. */
  readonly #closedConnections = new WeakSet<Closable>()
  /** When the last one is closed. */
  #closeDeadline = Number.POSITIVE_INFINITY
  /** When the next close is due; undefined while there is nothing to close. */
  #nextCloseAt: number | undefined

  /** Closes those connections whose turn has come. Call it at each poll. */
  closeDueConnections(connections: readonly Closable[], withinMs: number): void {
    const open = connections.filter((each) => !this.#closedConnections.has(each))
    if (open.length === 0) {
      this.#nextCloseAt = undefined
      return
    }
    const now = performance.now()
    this.#closeDeadline = Math.min(this.#closeDeadline, now + withinMs)
    this.#nextCloseAt ??= now
    const gapMs = Math.min(
      maxCloseIntervalMs,
      Math.max(0, this.#closeDeadline - this.#nextCloseAt) / open.length,
    )
    for (const connection of open) {
      if (this.#nextCloseAt > now) return
      this.#nextCloseAt += gapMs
      this.#closedConnections.add(connection)
      connection.destroy()
    }
  }
}
