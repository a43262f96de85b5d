/**
 * Tracks a program's outbound HTTP requests that are still waiting for a response, so that draining
 * can wait for them.
 */

import { subscribe } from 'node:diagnostics_channel'
import type { ClientRequest } from 'node:http'
import type { Socket } from 'node:net'

/** The diagnostics_channel message of undici, which implements `fetch`. */
interface UndiciMessage {
  readonly request: { readonly upgrade: unknown }
  readonly socket: Socket
}

/**
 * TCP_INFO cannot detect a pending request over TLS: the server often sends a session ticket after
 * the request, which looks like a response.
 */
export class OutboundRequests {
  /** The socket of each pending request. */
  readonly #sockets = new Map<object, Socket>()

  /** Subscribes to the diagnostics channels of node:http and undici. */
  constructor() {
    const onResponse = (message: unknown) =>
      void this.#sockets.delete((message as { request: object }).request)
    subscribe('http.client.request.start', (message) => {
      const { request } = message as { request: ClientRequest }
      if (request.socket === null) return
      this.#sockets.set(request, request.socket)
      // Covers requests that never get a response.
      request.once('close', () => this.#sockets.delete(request))
    })
    subscribe('http.client.response.finish', onResponse)
    subscribe('undici:client:sendHeaders', (message) => {
      const { request, socket } = message as UndiciMessage
      // undici publishes no message for the response to a WebSocket upgrade.
      if (!request.upgrade) this.#sockets.set(request, socket)
    })
    subscribe('undici:request:headers', onResponse)
    subscribe('undici:request:error', onResponse)
  }

  /** The sockets that are waiting for a response. */
  get awaited(): Socket[] {
    return [...this.#sockets.values()]
  }
}
