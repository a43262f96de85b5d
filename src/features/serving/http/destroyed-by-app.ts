/** Tells how a response has ended: in full, destroyed by the app, or for some other reason. */

import type { ServerResponse } from 'node:http'
import type { Http2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { isDrainAbortError } from '../../../kid/runtime/handler/drain-abort.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { http2StreamOf } from './http2-stream-of.js'
import type { Response } from './responses.js'

/** The errors with which Node.js destroys a socket because of its client. */
const clientErrorPattern =
  /^(HPE_|ERR_HTTP_REQUEST_TIMEOUT$|ERR_SSL_|ECONNRESET$|EPIPE$|ETIMEDOUT$)/

const destroyedByAppKey = Symbol('preforkd.destroyedByApp')
type MarkedStream = Http2Stream & { [destroyedByAppKey]?: true }

/**
 * Call this on a stream's `aborted` event. After a client's RST_STREAM, Node.js emits it before it
 * destroys the stream. Later the two look the same, because both sides use the same codes.
 */
export function recordHttp2Abort(stream: MarkedStream): void {
  if (stream.destroyed && stream.session?.destroyed === false) stream[destroyedByAppKey] = true
}

/** Whether the app has ended the response while it could still be sent. */
export function isResponseComplete(response: ServerResponse): boolean {
  const stream = http2StreamOf(response)
  if (stream !== undefined) return !stream.aborted && response.headersSent
  // Node.js detaches the socket from a response that it has sent.
  return response.writableEnded && response.socket?.destroyed !== true
}

/** Call this when an incomplete response has closed. */
export function wasDestroyedByApp(response: ServerResponse, socket: Socket | undefined): boolean {
  const stream: MarkedStream | undefined = http2StreamOf(response)
  if (stream !== undefined) return stream[destroyedByAppKey] === true
  if (socket === undefined) return Boolean(response.errored)
  const { clientHasEnded = socket.readableEnded, wasDropped = false } = socket as {
    clientHasEnded?: boolean
    wasDropped?: boolean
  }
  if (wasDropped) return false
  const { code = '', syscall } = (socket.errored ?? {}) as NodeJS.ErrnoException
  // `response.destroy(error)`. The error may look like a client's, if it came from an upstream. But
  // an app that streams also destroys the response when it finds that the client has left.
  if (response.errored) {
    const hasClientLeft =
      socket.readableEnded || socket.errored !== response.errored || syscall === 'write'
    return !response.headersSent || !hasClientLeft
  }
  // preforkd's own timeouts end the socket first, after a 408 or 503.
  return !clientHasEnded && !socket.writableEnded && !clientErrorPattern.test(code)
}

/** The responses whose listener threw the AbortError of `kid.signal`. */
export const abortedResponses = new WeakSet<object>()

/** Whether `kid.signal` has cut a response. `pipeline()` destroys it before the listener throws. */
export function wasAbortedByDrain(response: ServerResponse, kid: Kid): boolean {
  const { errored } = http2StreamOf(response) ?? response
  return abortedResponses.has(response) || isDrainAbortError(errored, kid)
}

/** The responses that were cut off because their listener threw. */
export const thrownResponses = new WeakSet<object>()

/**
 * Whether an incomplete response was closed as a matter of course: after `end()`, for the app's own
 * timeout, or as an event stream. Other closes may be Express handling an error.
 */
export function wasClosedOnPurpose(response: Response, socket: Socket): boolean {
  if (isResponseComplete(response) || response.errored || thrownResponses.has(response))
    return false
  if (response.writableEnded || (socket as { hasTimedOut?: boolean }).hasTimedOut) return true
  return /^content-type: *text\/event-stream/im.test(response._header ?? '')
}
