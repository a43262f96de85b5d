/**
 * A request that is served without its Upgrade header while its body is still arriving. Node.js
 * drops any data that arrives in the same packet as its end. So if more data follows, the
 * connection closes after the response, and the client can resend the rest.
 */

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { removeUpgradeHeaders } from './request-headers.js'

export class IsolatedRequest {
  readonly #request: IncomingMessage
  readonly #socket: Socket
  readonly #endOffset: number
  readonly #onResponse: () => void

  /**
   * `endOffset` is the value of the socket's `bytesRead` at the end of the request. `onResponse` is
   * called when the response starts, which ends the isolation.
   */
  constructor(request: IncomingMessage, socket: Socket, endOffset: number, onResponse: () => void) {
    this.#request = request
    this.#socket = socket
    this.#endOffset = endOffset
    this.#onResponse = onResponse
  }

  /** Call this for each request until then. Returns false for one that must be ignored. */
  acceptsRequest(request: IncomingMessage, response: ServerResponse): boolean {
    if (request !== this.#request) return false
    // Not earlier, because Node.js reads the headers until this point.
    removeUpgradeHeaders(request)
    const { writeHead } = response
    const writeHeadWithCheck = (...args: Parameters<typeof writeHead>) => {
      if (this.#endOffset !== this.#socket.bytesRead) response.shouldKeepAlive = false
      this.#onResponse()
      return Reflect.apply(writeHead, response, args)
    }
    response.writeHead = writeHeadWithCheck as typeof writeHead
    return true
  }
}
