/**
 * Tracks keep-alive connections from local proxies, and decides which to close so that the next
 * request reaches an idle kid.
 */

import { createKeepAlivePolicy, shouldCloseAfterResponse } from './keep-alive-policy.js'
import type { ClientProgress } from './limits/client-progress.js'

export class ProxyConnections {
  readonly #connections = new Set<ClientProgress>()
  readonly #keepAlivePolicy = createKeepAlivePolicy(performance.now())

  add(connection: ClientProgress): void {
    this.#connections.add(connection)
  }

  delete(connection: ClientProgress): void {
    this.#connections.delete(connection)
  }

  /**
   * Records a request on one of the connections. Returns whether the kid has enough other idle
   * ones.
   */
  exceedsProxyLimit(hasWaited: boolean, maxKids: number, now: number): boolean {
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
