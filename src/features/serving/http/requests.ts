/**
 * Dispatches requests to the app, finds the kid of a request, and responds with a 500 when the app
 * fails.
 */

import { EventEmitter } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { type ErrorOrigin, forwardAppError } from '../../../kid/runtime/handler/app-errors.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { socketKidKey } from '../../../kid/runtime/handler/shared-symbols.js'
import { isClientAbortError } from '../handlers/client-abort.js'
import { countCloseListeners, trackPendingResponse } from './abandoned.js'

interface TaggedSocket {
  readonly [socketKidKey]?: Kid
}

/** Whether an HTTP/1 or HTTP/2 request arrived on a connection that preforkd accepted. */
export function isPreforkdRequest(request: { readonly socket?: Socket }): boolean {
  return (request.socket as TaggedSocket | undefined)?.[socketKidKey] !== undefined
}

/** The kid that serves a request. Throws Error if the request did not come through preforkd. */
export function kidOf(request: { readonly socket: Socket }): Kid {
  const kid = (request.socket as TaggedSocket)[socketKidKey]
  if (kid === undefined) {
    throw new Error('kidOf: this request did not arrive on a preforkd connection')
  }
  return kid
}

/** The server events that need a response. */
const requestEvents = ['request', 'checkContinue', 'checkExpectation']

/** Emits a request to the app. Returns false if the app has no listener for it. */
export type EmitRequest = (request: IncomingMessage, response: ServerResponse) => boolean

export function dispatchRequest(
  request: IncomingMessage,
  response: ServerResponse,
  emit: EmitRequest,
): void {
  try {
    // The app may serve only WebSockets. Without a 404 the client would wait forever.
    if (emit(request, response) === false) response.writeHead(404, { 'Content-Length': 0 }).end()
  } catch (error) {
    failRequest(error, response, 'uncaughtException')
  }
}

/**
 * Catches rejected promises of the app's listeners by turning on `captureRejections`. Calling the
 * EventEmitter constructor again does that for an existing server and keeps its listeners.
 */
export function catchRejections(server: Server): void {
  // With this setting, Node.js answers 500 too, and reports no unhandled rejection.
  const origin = EventEmitter.captureRejections ? undefined : 'unhandledRejection'
  EventEmitter.call(server, { captureRejections: true })
  const onRejection = (
    error: unknown,
    event: string,
    ...args: [IncomingMessage, ServerResponse]
  ) => {
    if (requestEvents.includes(event) && isPreforkdRequest(args[0]))
      failRequest(error, args[1], origin)
    // For other events, keep it an unhandled rejection.
    else void Promise.reject(error)
  }
  Object.assign(server, { [EventEmitter.captureRejectionSymbol]: onRejection })
}

type AppRequestListener = (...args: [IncomingMessage, ServerResponse]) => unknown

/**
 * Wraps the app's existing `request` listeners to record their promises, which are the best sign
 * that a request is done.
 */
export function trackListenerPromises(server: Server): void {
  const listeners = server.rawListeners('request') as AppRequestListener[]
  server.removeAllListeners('request')
  for (const listener of listeners) {
    const wrapper = function (this: Server, ...args: Parameters<AppRequestListener>) {
      // Not destructured, which would run an iterator until V8 has optimized this.
      const request = args[0]
      const response = args[1]
      // Apps may emit server events themselves, with their own objects.
      if (!isPreforkdRequest(request)) return Reflect.apply(listener, this, args)
      const closeListenersBefore = countCloseListeners(response)
      const returnValue = Reflect.apply(listener, this, args)
      // Most requests are answered synchronously.
      if (!response.writableEnded) trackPendingResponse(response, closeListenersBefore, returnValue)
      return returnValue
    }
    // Node.js uses the `listener` property to find the original function in `listeners()` and
    // `off()`. Wrappers made by `once` already have it.
    server.on('request', 'listener' in listener ? listener : Object.assign(wrapper, { listener }))
  }
}

/**
 * An error in the app fails only its own request, just as an error in a socket handler closes only
 * its connection.
 */
function failRequest(error: unknown, response: ServerResponse, origin?: ErrorOrigin): void {
  const kid = kidOf(response.req)
  if (isClientAbortError(error, kid)) {
    response.destroy()
    return
  }
  if (origin !== undefined) forwardAppError(error, origin, kid)
  if (response.writableEnded) {
    kid.log.error(
      { event: 'preforkd.http.request_failed', err: error },
      'the app failed after its response',
    )
    return
  }
  if (response.headersSent) {
    kid.log.error(
      { event: 'preforkd.http.response_aborted', err: error },
      'the app failed in the middle of a response; it is cut off',
    )
    response.destroy()
    return
  }
  kid.log.error(
    { event: 'preforkd.http.request_failed', err: error },
    'the app failed; its request is answered with 500',
  )
  for (const name of response.getHeaderNames()) response.removeHeader(name)
  const reason = 'Internal Server Error'
  const text = `${reason}\n`
  const headers = { 'Content-Type': 'text/plain', 'Content-Length': text.length }
  // Pass the reason phrase too, or the one that the app set would remain. HTTP/2 has none.
  if (response.req.httpVersionMajor > 1) response.writeHead(500, headers)
  else response.writeHead(500, reason, headers)
  response.end(text)
}
