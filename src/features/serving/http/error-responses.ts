/**
 * Errors that a client gets instead of the app's response: 400 for a bad request, 408 for a
 * timeout, 503 if there is no slot.
 */

import type { Socket } from 'node:net'
import { retryAfterSeconds } from '../../../protocol/retry-after.js'

/** Creates an error shaped like those of Node's HTTP parser. */
export function parseError(code: string, reason: string): Error {
  return Object.assign(new Error(`Parse Error: ${reason}`), { code, reason, bytesParsed: 0 })
}

/** Creates the error that Node.js emits when a request times out. */
export function timeoutError(): Error {
  return Object.assign(new Error('request timeout'), { code: 'ERR_HTTP_REQUEST_TIMEOUT' })
}

/**
 * Writes a 503 directly to the socket and closes it. The response object is bypassed, because the
 * app may still write to it.
 */
export function sendServiceUnavailable(socket: Socket): void {
  const date = new Date().toUTCString()
  socket.write(
    `HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 0\r\nDate: ${date}\r\nRetry-After: ${retryAfterSeconds}\r\n\r\n`,
  )
  socket.destroySoon()
}
