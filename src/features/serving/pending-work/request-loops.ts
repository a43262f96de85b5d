/**
 * Follows the loops of HTTP requests that began in the startup, such as a bot's long polls. A loop
 * is a chain of requests to one origin, each of which starts as soon as the last has ended. After a
 * longer gap it is forgotten, so that one request at startup does not mark its origin for good.
 */

import { performance } from 'node:perf_hooks'

const maxGapMs = 1_000

/** A request of node:http or of undici. */
export interface OutboundRequest {
  readonly host?: string | null
  readonly origin?: string | URL
  readonly res?: { readonly complete: boolean } | null
}

export class RequestLoops {
  /** The latest request of each loop. */
  readonly #latestByOrigin = new Map<string, { request: OutboundRequest; endedAt?: number }>()

  /** Call it for the requests that are pending in the startup. */
  add(request: OutboundRequest): void {
    this.#latestByOrigin.set(originOf(request), { request })
  }

  has(request: OutboundRequest): boolean {
    return this.#latestByOrigin.get(originOf(request))?.request === request
  }

  onStart(request: OutboundRequest): void {
    if (this.#latestByOrigin.size === 0) return
    const latest = this.#latestByOrigin.get(originOf(request))
    // node:http may emit `close` only after the app has started the next request.
    const endedAt =
      latest?.endedAt ?? (latest?.request.res?.complete ? performance.now() : undefined)
    if (endedAt === undefined) return
    if (performance.now() - endedAt <= maxGapMs) this.add(request)
    else this.#latestByOrigin.delete(originOf(request))
  }

  onEnd(request: OutboundRequest): void {
    if (this.#latestByOrigin.size > 0 && this.has(request))
      this.#latestByOrigin.set(originOf(request), { request, endedAt: performance.now() })
  }
}

function originOf({ origin, host }: OutboundRequest): string {
  return String(origin ?? host)
}
