/**
 * Tracks keep-alive connections from local proxies, and decides which to close so that the next
 * request reaches an idle kid.
 */

import type { Slot } from '../../kid/runtime/contract.js'
import { createKeepAlivePolicy, longWaitMs, shouldCloseAfterResponse } from './keep-alive-policy.js'
import type { ClientProgress } from './limits/client-progress.js'

export class ProxyConnections {
  /** Plain connections only, because reopening a TLS connection is expensive. */
  readonly #connections = new Set<ClientProgress>()
  readonly #keepAlivePolicy = createKeepAlivePolicy(performance.now())

  add(connection: ClientProgress): void {
    if (!('encrypted' in connection.socket)) this.#connections.add(connection)
  }

  delete(connection: ClientProgress): void {
    this.#connections.delete(connection)
  }

  /**
   * Called for each request of any client. Returns whether the client should reconnect for its next
   * request. The wait of a connection's first request is ignored, because keep-alive did not cause
   * it.
   */
  shouldReconnect(connection: ClientProgress, slot: Slot, isFirst: boolean, now: number): boolean {
    const waitedMs = isFirst ? 0 : (slot.waitedAt?.(now) ?? 0)
    if (waitedMs >= longWaitMs) return true
    if (!this.#connections.has(connection)) return false
    const { mostKids: kids = 1 } = slot
    return shouldCloseAfterResponse(this.#keepAlivePolicy, {
      now,
      hasWaited: waitedMs > 0,
      idle: this.#countIdle,
      kids,
    })
  }

  readonly #countIdle = (): number => {
    let count = 0
    for (const { idleSince } of this.#connections) if (idleSince !== undefined) count++
    return count
  }
}
