/**
 * Tracks a program's outbound HTTP requests that are still waiting for a response, so that draining
 * can wait for them.
 */

import { subscribe } from 'node:diagnostics_channel'
import type { ClientRequest } from 'node:http'
import type { Socket } from 'node:net'
import type { Awaited } from '../../system/awaited.js'

/** The diagnostics_channel message of undici, which implements `fetch`. */
interface Fetched {
  readonly request: { readonly upgrade: unknown }
  readonly socket: Socket
}

/**
 * TCP_INFO cannot detect a pending request over TLS: the server often sends a session ticket after
 * the request, which looks like a response.
 */
export class OwnRequests {
  /** The socket of each pending request. */
  readonly #sockets = new Map<object, Socket>()

  /** Subscribes to the diagnostics channels of node:http and undici. */
  constructor() {
    const answered = (told: unknown) =>
      void this.#sockets.delete((told as { request: object }).request)
    subscribe('http.client.request.start', (told) => {
      const { request } = told as { request: ClientRequest }
      if (request.socket === null) return
      this.#sockets.set(request, request.socket)
      // Covers requests that never get a response.
      request.once('close', () => this.#sockets.delete(request))
    })
    subscribe('http.client.response.finish', answered)
    subscribe('undici:client:sendHeaders', (told) => {
      const { request, socket } = told as Fetched
      // undici publishes no message for the response to a WebSocket upgrade.
      if (!request.upgrade) this.#sockets.set(request, socket)
    })
    subscribe('undici:request:headers', answered)
    subscribe('undici:request:error', answered)
  }

  /** The connections that are waiting for a response. */
  get awaited(): Awaited[] {
    return [...this.#sockets.values()].flatMap(({ localPort, remoteAddress, remotePort }) =>
      localPort === undefined || remoteAddress === undefined || remotePort === undefined
        ? []
        : [{ localPort, remoteHost: remoteAddress, remotePort }],
    )
  }
}
