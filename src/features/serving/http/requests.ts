/** Dispatches requests to the app, and finds the kid of a request. */

import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { replaceListeners, type StoredListener } from '../../../kid/runtime/handler/listeners.js'
import { isPromise } from '../../../kid/runtime/handler/promise.js'
import { socketKidKey } from '../../../kid/runtime/handler/shared-symbols.js'
import { countCloseListeners, trackPendingResponse } from './abandoned.js'
import { failRequest, failRequestIfUnhandled } from './failed-requests.js'
import { isHttp2Server } from './server/server-kinds.js'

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
  // `stream.pipeline()` sets `request.socket` to null when it destroys a request.
  const { socket } = request
  try {
    // The app may serve only WebSockets. Without a 404 the client would wait forever.
    if (emit(request, response) === false) response.writeHead(404, { 'Content-Length': 0 }).end()
  } catch (error) {
    failRequest(error, response, kidOf({ socket }))
  }
}

/** Global, so that two copies of preforkd do not wrap each other's wrappers forever. */
const wrapperKey = Symbol.for('preforkd.requestListener')

/**
 * Wraps the app's request listeners, including later ones, to record their promises. A promise is
 * the best sign that a request is done, or has failed.
 */
export function trackListenerPromises(server: Server): void {
  const wrapListeners = (event: string): void => replaceListeners(server, event, wrapListener)
  const events = isHttp2Server(server) ? [...requestEvents, 'stream'] : requestEvents
  for (const event of events) wrapListeners(event)
  server.on('newListener', (event: string) => {
    // The listener is added after this event.
    if (events.includes(event)) process.nextTick(wrapListeners, event)
  })
}

/** `subject` is an HTTP/2 stream, or any object with which an app has emitted the event itself. */
function watchStreamResult(returnValue: unknown, subject: object): unknown {
  const kid = (subject as TaggedSocket)[socketKidKey]
  if (kid !== undefined && isPromise(returnValue))
    failRequestIfUnhandled(returnValue, subject as ServerHttp2Stream, kid)
  return returnValue
}

function wrapListener(listener: StoredListener): StoredListener {
  if (Object.hasOwn(listener, wrapperKey)) return listener
  const isWrapped = 'listener' in listener
  const wrapper = function (this: Server, ...args: [IncomingMessage, ServerResponse]): unknown {
    // A wrapper made by `once()` is about to remove itself, so `off()` must find it.
    if (isWrapped) {
      Object.assign(wrapper, { listener })
      process.nextTick(Object.assign, wrapper, { listener: listener.listener })
    }
    // Not destructured, which would run an iterator until V8 has optimized this.
    const response = args[1]
    const kid = (args[0].socket as TaggedSocket | undefined)?.[socketKidKey]
    if (kid === undefined) return watchStreamResult(Reflect.apply(listener, this, args), args[0])
    const closeListenersBefore = countCloseListeners(response)
    const returnValue = Reflect.apply(listener, this, args)
    // Most requests are answered synchronously.
    if (!response.writableEnded) trackPendingResponse(response, closeListenersBefore, returnValue)
    if (isPromise(returnValue)) failRequestIfUnhandled(returnValue, response, kid)
    return returnValue
  }
  return Object.assign(wrapper, { listener: listener.listener ?? listener, [wrapperKey]: true })
}
