/**
 * Recognizes the loops of HTTP requests that began in the startup, such as a bot's long polls.
 *
 * A request that is pending when the kid comes up begins a chain, which each further request to its
 * origin continues if it follows at once. The first route that a chain repeats is its loop. So the
 * bot's other calls to the same API are not.
 */

import { performance } from 'node:perf_hooks'

const maxGapMs = 1_000
/** A startup that calls this many routes without repeating one has no loop. */
const maxChainRoutes = 16

/** A request of node:http or of undici. */
export interface OutboundRequest {
  readonly method?: string
  readonly path?: string
  readonly origin?: string | URL
  getHeader?(name: string): unknown
  readonly res?: { readonly complete: boolean } | null
}

interface Chain {
  readonly routes: Set<string>
  /** The route that was repeated. */
  loop?: string
  /** Once there is a loop, only its requests count. */
  latest: OutboundRequest
  endedAt?: number | undefined
}

export class RequestLoops {
  readonly #chainsByOrigin = new Map<string, Chain>()
  #isInStartup = true

  endStartup(): void {
    this.#isInStartup = false
    for (const [origin, chain] of this.#chainsByOrigin)
      if (findEndTime(chain) !== undefined) this.#chainsByOrigin.delete(origin)
  }

  has(request: OutboundRequest): boolean {
    const chain = this.#findChain(request)
    return chain?.loop !== undefined && chain.latest === request
  }

  onStart(request: OutboundRequest): void {
    if (this.#isInStartup) {
      const chain = { routes: new Set([routeOf(request)]), latest: request }
      this.#chainsByOrigin.set(originOf(request), chain)
      return
    }
    const chain = this.#findChain(request)
    if (chain !== undefined && !continueChain(chain, request))
      this.#chainsByOrigin.delete(originOf(request))
  }

  onEnd(request: OutboundRequest): void {
    const chain = this.#findChain(request)
    if (chain?.latest === request) chain.endedAt = performance.now()
  }

  /** Most apps have no chain, and pay only for the first check. */
  #findChain(request: OutboundRequest): Chain | undefined {
    return this.#chainsByOrigin.size === 0 ? undefined : this.#chainsByOrigin.get(originOf(request))
  }
}

/** Returns false if the request shows that the chain is no loop. */
function continueChain(chain: Chain, request: OutboundRequest): boolean {
  const route = routeOf(request)
  const endedAt = findEndTime(chain)
  // The calls of requests overlap each other, but those of a loop never do.
  if (endedAt === undefined) return route !== routeOf(chain.latest)
  if (chain.loop === undefined) {
    if (performance.now() - endedAt > maxGapMs || chain.routes.size >= maxChainRoutes) return false
    if (chain.routes.has(route)) chain.loop = route
    chain.routes.add(route)
  } else if (route !== chain.loop) return true
  chain.latest = request
  chain.endedAt = undefined
  return true
}

/** node:http may emit `close` only after the app has started the next request. */
function findEndTime({ latest, endedAt }: Chain): number | undefined {
  return endedAt ?? (latest.res?.complete ? performance.now() : undefined)
}

function originOf(request: OutboundRequest): string {
  return String(request.origin ?? request.getHeader?.('host'))
}

/** Without the query and the numbers, which carry a poll's offset. */
function routeOf({ method, path = '' }: OutboundRequest): string {
  return `${method} ${path.replace(/\?.*|\d+/g, '')}`
}
