/** Keeps an HTTP/1 response that was cut off from looking complete. */

import { resetOnClose } from '../../../system/descriptors.js'
import type { ConnectionSocket } from '../sockets/connection-socket.js'
import { isFlushed, type Response } from './responses.js'

/**
 * Makes the socket's close a TCP reset if only that close would end the response's body, as with
 * HTTP/1.0, which nginx speaks by default. Call it just before the socket is destroyed.
 */
export function resetIfTruncated(response: Response, socket = response.socket): void {
  const { _header: header, req: request } = response
  if (!header || isFlushed(response) || request.method === 'HEAD') return
  // Not `chunkedEncoding`, because the sticky relay passes chunks on as they are.
  if (/^(content-length|transfer-encoding):/im.test(header)) return
  const { descriptor, destroyed } = (socket ?? {}) as Partial<ConnectionSocket>
  // This fails only if the client has disconnected. A Unix socket ignores it.
  if (descriptor !== undefined && !destroyed) resetOnClose(descriptor)
}
