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

interface LatestRequest {
  readonly request: OutboundRequest
  endedAt?: number
}

export class RequestLoops {
  readonly #latestByOrigin = new Map<string, LatestRequest>()
  #isInStartup = true

  /** Only a request that is still pending begins a loop. */
  endStartup(): void {
    this.#isInStartup = false
    for (const [origin, latest] of this.#latestByOrigin)
      if (findEndTime(latest) !== undefined) this.#latestByOrigin.delete(origin)
  }

  has(request: OutboundRequest): boolean {
    return this.#findLatest(request)?.request === request
  }

  onStart(request: OutboundRequest): void {
    if (this.#isInStartup) {
      this.#latestByOrigin.set(originOf(request), { request })
      return
    }
    const latest = this.#findLatest(request)
    const endedAt = latest && findEndTime(latest)
    if (endedAt === undefined) return
    if (performance.now() - endedAt > maxGapMs) this.#latestByOrigin.delete(originOf(request))
    else this.#latestByOrigin.set(originOf(request), { request })
  }

  onEnd(request: OutboundRequest): void {
    const latest = this.#findLatest(request)
    if (latest?.request === request) latest.endedAt = performance.now()
  }

  /** Most apps have no loop, and pay only for the first check. */
  #findLatest(request: OutboundRequest): LatestRequest | undefined {
    return this.#latestByOrigin.size === 0 ? undefined : this.#latestByOrigin.get(originOf(request))
  }
}

/** node:http may emit `close` only after the app has started the next request. */
function findEndTime({ request, endedAt }: LatestRequest): number | undefined {
  return endedAt ?? (request.res?.complete ? performance.now() : undefined)
}

function originOf({ origin, host }: OutboundRequest): string {
  return String(origin ?? host)
}
