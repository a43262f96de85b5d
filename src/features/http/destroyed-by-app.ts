/** Tells a request that the app has destroyed from one whose client has left or was at fault. */

import type { ServerResponse } from 'node:http'
import type { Http2ServerResponse } from 'node:http2'
import type { Socket } from 'node:net'

/** CANCEL, which Node.js also reports for the streams of a connection that was closed. */
const http2CancelCode = 8

/** The errors with which Node.js destroys a socket because of its client. */
const clientErrorPattern =
  /^(HPE_|ERR_HTTP_REQUEST_TIMEOUT$|ERR_SSL_|ECONNRESET$|EPIPE$|ETIMEDOUT$)/

/** Call this when a response has closed without sending its headers. */
export function wasDestroyedByApp(response: ServerResponse, socket: Socket | undefined): boolean {
  if (response.req.httpVersionMajor === 2) {
    return (response as unknown as Http2ServerResponse).stream.rstCode !== http2CancelCode
  }
  // `response.destroy(error)`. The error may look like a client's, if it came from an upstream.
  if (response.errored) return true
  if (socket === undefined) return false
  const { clientHasEnded = socket.readableEnded } = socket as { clientHasEnded?: boolean }
  const { code = '' } = (socket.errored ?? {}) as NodeJS.ErrnoException
  // preforkd's own timeouts end the socket first, after a 408 or 503.
  return !clientHasEnded && !socket.writableEnded && !clientErrorPattern.test(code)
}
