/**
 * Tracks keep-alive connections from local proxies, and decides which to close so that the next
 * request reaches an idle kid.
 */

import { createKeepAlivePolicy, shouldCloseAfterResponse } from './keep-alive-policy.js'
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
   * Records a request of any client. Returns whether it is from a proxy that has enough other idle
   * connections to this kid. `kids` is the maximum number of kids.
   */
  exceedsProxyLimit(
    connection: ClientProgress,
    hasWaited: boolean,
    maxKids: number,
    now: number,
  ): boolean {
    if (!this.#connections.has(connection)) return false
    return shouldCloseAfterResponse(this.#keepAlivePolicy, {
      now,
      hasWaited,
      countIdleConnections: this.#countIdleConnections,
      maxKids,
    })
  }

  readonly #countIdleConnections = (): number => {
    let count = 0
    for (const { idleSince } of this.#connections) if (idleSince !== undefined) count++
    return count
  }
}
