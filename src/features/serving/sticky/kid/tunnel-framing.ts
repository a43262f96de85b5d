/**
 * Frames a response body that would otherwise end with its connection, as it does for an HTTP/1.0
 * client. A Unix socket has no reset, so the relaying kid could not tell the end of such a body from
 * a crash of the owner.
 */

import type { ServerResponse } from 'node:http'
import type { Response } from '../../http/responses.js'
import { framedBodyByte } from './tunnels.js'

/** In the owner: sends such a body in chunks, with its head unchanged. Call it before the app. */
export function frameUnboundedBody(response: Response): void {
  const ownWriteHead = Object.hasOwn(response, 'writeHead') ? response.writeHead : undefined
  const writeHead = function (this: ServerResponse, ...args: unknown[]) {
    // Look it up now, because Express replaces the prototype of each response.
    const inner = ownWriteHead ?? Object.getPrototypeOf(response).writeHead
    const result: ServerResponse = Reflect.apply(inner, this, args)
    if (endsWithConnection(response) && response.socket?.writable) {
      response.socket.write(Buffer.of(framedBodyByte))
      response.chunkedEncoding = true
    }
    return result
  }
  response.writeHead = writeHead
}

function endsWithConnection(response: Response): boolean {
  const { _header: head, _headerSent: isSent, _hasBody: hasBody, chunkedEncoding } = response
  if (chunkedEncoding || !hasBody || !head || isSent) return false
  return !/\r\ncontent-length:/i.test(head)
}
