/**
 * Ends a request whose listener has thrown or rejected, unless the app answers it itself. The error
 * fails only that request, just as an error in a socket handler closes only its connection.
 */

import type { ServerResponse } from 'node:http'
import type { ServerHttp2Stream } from 'node:http2'
import {
  containRejection,
  type ErrorOrigin,
  forwardAppError,
  mustCatchRejections,
} from '../../../kid/runtime/handler/app-errors.js'
import { isDrainAbortError, logDrainAbort } from '../../../kid/runtime/handler/drain-abort.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { observeUnhandledRejections } from '../../../kid/runtime/handler/promise-watch.js'
import { isClientAbortError } from '../sockets/client-abort.js'
import { abortedResponses, thrownResponses } from './destroyed-by-app.js'
import { cutResponse, respondWithStatus } from './http2-endings.js'
import { http2StreamOf } from './http2-stream-of.js'
import { resetIfTruncated } from './truncated-response.js'

/** A listener for `stream` responds on the HTTP/2 stream itself. */
type Response = ServerResponse | ServerHttp2Stream

/** Handles an error that the kid has caught from a request's listener. */
export function failRequest(
  error: unknown,
  response: Response,
  kid: Kid,
  origin: ErrorOrigin = 'uncaughtException',
): void {
  if (isStoppedByDrain(error, response, kid)) endAbortedRequest(response, kid)
  else if (isClientAbortError(error, kid)) response.destroy()
  else forwardAppError(error, origin, kid, createFallback(error, response, kid))
}

/** Lets a subclass add its private fields to an existing object. */
class ExistingObject {
  constructor(target: object) {
    // biome-ignore lint/correctness/noConstructorReturn: the target becomes `this` of the subclass
    return target
  }
}

/**
 * The request of a promise. A WeakMap would cost more in garbage collection, and a symbol would
 * print the request, with its cookies, when the app logs the promise.
 */
class RequestTag extends ExistingObject {
  #response: Response | undefined
  #kid: Kid | undefined

  static set(promise: object, response: Response, kid: Kid): void {
    const tag = #response in promise ? promise : new RequestTag(promise)
    tag.#response = response
    tag.#kid = kid
  }

  /** Also clears the tag, because an event may pass through several wrappers of `process.emit`. */
  static take(promise: object): { response: Response; kid: Kid } | undefined {
    if (!(#response in promise)) return undefined
    const response = promise.#response
    const kid = promise.#kid
    promise.#response = promise.#kid = undefined
    return response && kid && { response, kid }
  }
}

let isObservingRejections = false

/** Fails the request if Node.js reports its listener's promise as an unhandled rejection. */
export function failRequestIfUnhandled(promise: object, response: Response, kid: Kid): void {
  if (mustCatchRejections()) {
    Promise.resolve(promise).catch((error) =>
      failRequest(error, response, kid, 'unhandledRejection'),
    )
    return
  }
  RequestTag.set(promise, response, kid)
  if (isObservingRejections) return
  isObservingRejections = true
  observeUnhandledRejections(onUnhandledRejection)
}

function onUnhandledRejection(reason: unknown, promise: unknown): boolean {
  const request = RequestTag.take(Object(promise))
  if (request === undefined) return false
  const { response, kid } = request
  if (isStoppedByDrain(reason, response, kid)) endAbortedRequest(response, kid)
  else if (isClientAbortError(reason, kid)) response.destroy()
  else return containRejection(reason, kid, createFallback(reason, response, kid))
  return true
}

/** Returns a function that logs the error and ends the response, unless the app has answered since. */
function createFallback(err: unknown, response: Response, kid: Kid): () => void {
  const { headersSent: hadStarted, writableEnded: hadEnded } = response
  return () => {
    if (response.headersSent !== hadStarted || response.writableEnded !== hadEnded) return
    const stream = 'req' in response ? http2StreamOf(response) : response
    // The stream of a HEAD request has ended from the start.
    if (hadEnded && (hadStarted || response !== stream)) {
      kid.log.error(
        { event: 'preforkd.http.request_failed', err },
        'the app failed after its response',
      )
    } else if (hadStarted) {
      kid.log.error(
        { event: 'preforkd.http.response_aborted', err },
        'the app failed in the middle of a response; it is cut off',
      )
      thrownResponses.add(response)
      cutStartedResponse(response)
    } else {
      kid.log.error(
        { event: 'preforkd.http.request_failed', err },
        'the app failed; its request is answered with 500',
      )
      sendErrorResponse(response, 500)
    }
  }
}

/** Since Node.js 24, an aborted `pipeline()` rejects with the premature close of its response. */
function isStoppedByDrain(error: unknown, response: Response, kid: Kid): boolean {
  const code = (error as NodeJS.ErrnoException | undefined)?.code
  return isDrainAbortError(code === 'ERR_STREAM_PREMATURE_CLOSE' ? response.errored : error, kid)
}

/** Ends a request whose listener was stopped by `kid.signal`. */
function endAbortedRequest(response: Response, kid: Kid): void {
  logDrainAbort(kid)
  abortedResponses.add(response)
  if (!response.headersSent) sendErrorResponse(response, 503)
  else if (!response.writableEnded) cutStartedResponse(response)
}

function cutStartedResponse(response: Response): void {
  const stream = 'req' in response ? http2StreamOf(response) : response
  if (stream !== undefined) cutResponse(stream, 'the app failed in the middle of its response')
  else {
    resetIfTruncated(response as ServerResponse)
    response.destroy()
  }
}

const reasonPhrases = { 500: 'Internal Server Error', 503: 'Service Unavailable' }

function sendErrorResponse(response: Response, status: keyof typeof reasonPhrases): void {
  if (!('req' in response)) {
    respondWithStatus(response, status)
    return
  }
  for (const name of response.getHeaderNames()) response.removeHeader(name)
  const reason = reasonPhrases[status]
  const text = `${reason}\n`
  const headers = { 'Content-Type': 'text/plain', 'Content-Length': text.length }
  // Pass the reason phrase too, or the one that the app set would remain. HTTP/2 has none.
  if (response.req.httpVersionMajor > 1) response.writeHead(status, headers)
  else response.writeHead(status, reason, headers)
  response.end(text)
  discardLateAnswer(response)
}

/** These throw ERR_HTTP_HEADERS_SENT once a response has started. */
const headerMethods = ['writeHead', 'setHeader', 'setHeaders', 'appendHeader', 'removeHeader']

/** The app does not know of our response, and its own answer must not crash the kid. */
function discardLateAnswer(response: ServerResponse): void {
  for (const name of headerMethods) Reflect.set(response, name, () => response)
  // ERR_STREAM_WRITE_AFTER_END.
  response.on('error', () => {})
}
