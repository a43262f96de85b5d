/** What a client gets in place of the app's answer: 400 for a fault in its request, 408 if it is slow, 503 if there is no slot. */

import type { Socket } from 'node:net'
import { retryAfterSeconds } from '../../protocol/retry-after.js'

/** What the parser of Node.js makes for a fault that it finds itself. */
export function parseError(code: string, reason: string): Error {
  return Object.assign(new Error(`Parse Error: ${reason}`), { code, reason, bytesParsed: 0 })
}

/** What Node.js makes if a client of a listening server is too slow. */
export function timeoutError(): Error {
  return Object.assign(new Error('request timeout'), { code: 'ERR_HTTP_REQUEST_TIMEOUT' })
}

/**
 * Answers with 503 past the app's response, and ends the connection. The response belongs to the app, which may still write to
 * it.
 */
export function refuseBusy(socket: Socket): void {
  const date = new Date().toUTCString()
  socket.write(
    `HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 0\r\nDate: ${date}\r\nRetry-After: ${retryAfterSeconds}\r\n\r\n`,
  )
  socket.destroySoon()
}
