/** Lets a feature have a request served by another kid. The app of this kid never sees it. */

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { serverRouterKey } from '../../../kid/runtime/handler/shared-symbols.js'

/**
 * Takes over a request, which then needs no slot and is not reported to observers. It may still
 * call `serveHere`, now or later, as long as it has not read the body or started the response.
 */
export type Relay = (serveHere: () => void) => void

/** The connection that a request arrived on. */
export interface RequestSource {
  readonly kid: Kid
  readonly socket: Socket
  /**
   * Set by the router if another kid holds the client's connection, and enforces `sendTimeout`. From
   * here, a client that reads slowly looks stalled.
   */
  hasRelayTimeout?: boolean
  /**
   * The request only waits for events, so its client has not given up if it disconnects. With
   * `releasesSlot`, it gives back its slot as soon as the app has received it.
   */
  markStream(releasesSlot: boolean): void
}

/** Each method is called before the request gets a slot, and returns undefined to serve it here. */
export interface RequestRouter {
  routeRequest(
    request: IncomingMessage,
    response: ServerResponse,
    source: RequestSource,
  ): Relay | undefined
  routeUpgrade(request: IncomingMessage, head: Buffer, source: RequestSource): Relay | undefined
  routeStream(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    source: RequestSource,
  ): Relay | undefined
}

interface RoutedServer {
  [serverRouterKey]?: RequestRouter
}

/** Routes all further requests of a server. */
export function setRouter(server: object, router: RequestRouter): void {
  Object.defineProperty(server, serverRouterKey, { value: router, configurable: true })
}

/** The router of a server, if it has one. */
export function routerOf(server: object): RequestRouter | undefined {
  return (server as RoutedServer)[serverRouterKey]
}
