/** Detects a response that the app has ended with fewer bytes than its Content-Length. */

import type { Socket } from 'node:net'
import { delegatesBody } from '../../../kid/runtime/requests.js'
import type { Response } from './responses.js'

/**
 * `startOffset` is the socket's `bytesWritten` when the request arrived. The bytes of interim and
 * pipelined responses since then can hide a short body, but never make a whole one look short.
 * `strictContentLength` is no substitute, because it would throw in the app.
 */
export function isBodyShort(response: Response, socket: Socket, startOffset: number): boolean {
  const { _header: header, _contentLength: contentLength } = response
  if (!header || !contentLength || !response._hasBody) return false
  const isShort = socket.bytesWritten - startOffset < header.length + Number(contentLength)
  if (!isShort || response.chunkedEncoding || delegatesBody(header)) return false
  // A connection that was cut has discarded what the app wrote last.
  return !socket.destroyed && !socket.errored
}
