/** Tracks an app's outbound HTTP requests until their responses have arrived in full. */

import { subscribe } from 'node:diagnostics_channel'
import type { ClientRequest } from 'node:http'
import type { Socket } from 'node:net'
import type { Readable } from 'node:stream'
import { types } from 'node:util'
import { LiveMap } from './live-map.js'
import { type OutboundRequest, RequestLoops } from './request-loops.js'

/** The diagnostics_channel message of undici, which implements `fetch`. */
interface UndiciMessage {
  readonly request: OutboundRequest & { readonly upgrade: unknown }
  readonly socket: Socket
}

/**
 * The traffic of a socket does not show these requests. A TLS session ticket or an HTTP/2 SETTINGS
 * frame looks like a response, and so does the first part of a download.
 */
export class OutboundRequests {
  /** The socket of each pending HTTP/1 request. */
  readonly #socketByRequest = new LiveMap<object, Socket>(
    (request, socket) => socket.destroyed || (request as Partial<ClientRequest>).destroyed === true,
  )
  /** The requests that were pending at startup, such as subscriptions. */
  #backgroundRequests = new WeakSet<object>()
  readonly #loops = new RequestLoops()

  /** Subscribes to the diagnostics channels of node:http and undici. */
  constructor() {
    subscribe('http.client.request.start', (message) => {
      const { request } = message as { request: ClientRequest }
      if (request.socket === null) return
      this.#socketByRequest.set(request, request.socket)
      this.#loops.onStart(request)
      request.once('close', () => this.#onEnd(request))
    })
    // The first request of a loop may still be connecting when the kid comes up.
    subscribe('undici:request:create', (message) =>
      this.#loops.onStart((message as UndiciMessage).request),
    )
    subscribe('undici:client:sendHeaders', (message) => {
      const { request, socket } = message as UndiciMessage
      // undici publishes no message for the response to a WebSocket upgrade.
      if (!request.upgrade) this.#socketByRequest.set(request, socket)
    })
    const onEnd = (message: unknown) => this.#onEnd((message as UndiciMessage).request)
    subscribe('undici:request:trailers', onEnd)
    subscribe('undici:request:error', onEnd)
  }

  onKidUp(): void {
    this.#loops.endStartup()
  }

  /** `sockets` are all outbound sockets, any of which may carry HTTP/2. */
  markAsBackgroundWork(sockets: readonly Socket[]): void {
    this.#backgroundRequests = new WeakSet(
      this.#pendingRequests(sockets).map(([request]) => request),
    )
  }

  /** The HTTP/1 request on each socket, and whether it continues a loop from the startup. */
  describeBySocket(): Map<Socket, { readonly request: object; readonly isLoop: boolean }> {
    return new Map(
      this.#pendingRequests([]).map(([request, socket]) => [
        socket,
        { request, isLoop: this.#loops.has(request) },
      ]),
    )
  }

  /** The sockets on which a response is awaited or arriving. */
  socketsAwaitingResponse(sockets: readonly Socket[], includesBackground: boolean): Socket[] {
    return this.#pendingRequests(sockets)
      .filter(([request]) => includesBackground || !this.#backgroundRequests.has(request))
      .map(([, socket]) => socket)
  }

  #onEnd(request: OutboundRequest): void {
    this.#socketByRequest.delete(request)
    this.#loops.onEnd(request)
  }

  /** Leaves out the responses that cannot finish, because the app does not read them. */
  #pendingRequests(sockets: readonly Socket[]): (readonly [request: object, socket: Socket])[] {
    const http1 = this.#socketByRequest.list().filter(([request, socket]) => {
      const { res } = request as { res?: { readonly complete: boolean } | null }
      return res?.complete !== true && !socket.readableLength
    })
    const http2 = sockets.flatMap((socket) =>
      http2StreamsOf(socket)
        .filter((stream) => !stream.readableLength)
        .map((stream) => [stream, socket] as const),
    )
    return [...http1, ...http2]
  }
}

/** Node.js 20 has no diagnostics channel for HTTP/2, and a session does not list its streams. */
function http2StreamsOf(socket: Socket): Readable[] {
  // Found by its class, because Node.js stores it under a symbol that it forgot to define.
  const session = ownPropertyValues(socket).find(
    (each) => each?.constructor?.name === 'ClientHttp2Session',
  )
  const state = ownPropertyValues(session ?? {}).find((each) => types.isMap(each?.streams))
  return [...(state?.streams?.values() ?? [])]
}

/** Includes those with a symbol as their key, and calls no getter. */
function ownPropertyValues(owner: object): ({ streams?: Map<number, Readable> } | undefined)[] {
  return Reflect.ownKeys(owner).map((key) => Object.getOwnPropertyDescriptor(owner, key)?.value)
}
