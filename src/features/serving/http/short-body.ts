/** Detects a response that the app has ended with fewer bytes than its Content-Length. */

import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { delegatesBody } from '../../../kid/runtime/requests.js'

/**
 * Undocumented Node.js fields. `getHeader()` does not return what was passed to `writeHead()`, and
 * `strictContentLength` would throw in the app. An HTTP/2 response has none of them.
 */
type SerializedResponse = ServerResponse & {
  readonly _header?: string | null
  /** Some releases, such as 22.12, keep a header's value as text. */
  readonly _contentLength?: number | string | null
  /** False for HEAD, 204 and 304. */
  readonly _hasBody?: boolean
}

/**
 * `startOffset` is the socket's `bytesWritten` when the request arrived. The bytes of interim and
 * pipelined responses since then can hide a short body, but never make a whole one look short.
 */
export function isBodyShort(
  response: SerializedResponse,
  socket: Socket,
  startOffset: number,
): boolean {
  const { _header: header, _contentLength: contentLength } = response
  if (!header || !contentLength || !response._hasBody) return false
  const isShort = socket.bytesWritten - startOffset < header.length + Number(contentLength)
  if (!isShort || response.chunkedEncoding || delegatesBody(header)) return false
  // A connection that was cut has discarded what the app wrote last.
  return !socket.destroyed && !socket.errored
}
