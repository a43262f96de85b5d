/** Ends an HTTP/2 stream in place of the app: with a status of our own, or with an error code. */

import type { ServerResponse } from 'node:http'
import type { Http2Stream, ServerHttp2Stream } from 'node:http2'
import { retryAfterSeconds } from '../../../protocol/retry-after.js'

/** Stores a stream's response object, if the app uses the compatibility API. */
export const streamResponseKey = Symbol('preforkd.response')

/** A stream that a client has opened. */
export type RequestStream = ServerHttp2Stream & {
  [streamResponseKey]?: ServerResponse
  readonly headRequest?: boolean
}

/** Whether frames can still be sent. `writable` does not tell: it is never true for HEAD. */
export function isStreamOpen(stream: Http2Stream): boolean {
  return !stream.closed && !stream.destroyed
}

/**
 * Sends RST_STREAM with INTERNAL_ERROR. `close(code)` would send END_STREAM first, and `destroy()`
 * without an error sends NO_ERROR. With either, the peer takes the body for complete.
 */
export function resetStream(stream: Http2Stream, reason: string): void {
  stream.destroy(Object.assign(new Error(reason), { code: 'ERR_HTTP2_STREAM_ERROR' }))
}

/** Resets a stream whose response the app has started. */
export function cutResponse(stream: RequestStream, reason: string): void {
  discardLateAnswer(stream)
  resetStream(stream, reason)
}

/** Sends a response without a body. The app's own response must not have started. */
export function respondWithStatus(stream: RequestStream, status: number): void {
  if (!isStreamOpen(stream)) return
  const retryHeaders = status === 503 ? { 'retry-after': `${retryAfterSeconds}` } : {}
  stream.respond({ ':status': status, ...retryHeaders }, { endStream: true })
  const response = stream[streamResponseKey]
  // For the access log.
  if (response !== undefined) response.statusCode = status
  discardLateAnswer(stream)
  // Node.js ends the request's body at any close. Only this event says that a part is missing.
  if (!stream.endAfterHeaders && stream.state.remoteClose === 0) stream.emit('aborted')
  // Stop the client from sending the rest of the body. While Node.js is reading from the
  // connection, the RST_STREAM would overtake the response.
  setImmediate(() => stream.close())
}

/** These throw once a stream has closed. */
const streamMethods = [
  'respond',
  'respondWithFile',
  'respondWithFD',
  'additionalHeaders',
  'pushStream',
  'sendTrailers',
]
/** These throw ERR_HTTP2_HEADERS_SENT once a response has started. */
const responseMethods = ['writeHead', 'setHeader', 'appendHeader', 'removeHeader']

/** The app does not know that we have ended its stream, and its answer must not crash the kid. */
export function discardLateAnswer(stream: RequestStream): void {
  for (const name of streamMethods) Reflect.set(stream, name, returnThis)
  const response = stream[streamResponseKey]
  if (response === undefined) return
  for (const name of responseMethods) Reflect.set(response, name, returnThis)
}

/** Whether `discardLateAnswer` was called. A late `write()` still emits an error. */
export function isAnswerDiscarded(stream: RequestStream): boolean {
  return stream.respond === returnThis
}

function returnThis(this: unknown): unknown {
  return this
}
