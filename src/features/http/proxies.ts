/**
 * Tracks keep-alive connections from local proxies, and decides which to close so that the next
 * request reaches an idle kid.
 */

import type { Slot } from '../../kid/kernel/contract.js'
import { endsWith, longWait, newKeeping } from './keeping.js'
import type { Progress } from './limits/progress.js'

export class Proxies {
  /** Plain connections only, because reopening a TLS connection is expensive. */
  readonly #connections = new Set<Progress>()
  readonly #keeping = newKeeping(performance.now())

  add(connection: Progress): void {
    if (!('encrypted' in connection.socket)) this.#connections.add(connection)
  }

  delete(connection: Progress): void {
    this.#connections.delete(connection)
  }

  /**
   * Called for each request of any client. Returns whether the client should reconnect for its next
   * request. The wait of a connection's first request is ignored, because keep-alive did not cause
   * it.
   */
  shouldMove(connection: Progress, slot: Slot, isFirst: boolean, now: number): boolean {
    const waited = isFirst ? 0 : (slot.waitedAt?.(now) ?? 0)
    if (waited >= longWait) return true
    if (!this.#connections.has(connection)) return false
    const { mostKids: kids = 1 } = slot
    return endsWith(this.#keeping, { now, hasWaited: waited > 0, idle: this.#countIdle, kids })
  }

  readonly #countIdle = (): number => {
    let count = 0
    for (const { idleSince } of this.#connections) if (idleSince !== undefined) count++
    return count
  }
}
