/** The requests of an app: finds their kid, gives them to the app, and answers those with which the app fails. */

import { EventEmitter } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Kid } from '../../kid/kernel/handler/handler.js'
import { kidOfSocket } from '../../kid/kernel/handler/shared-names.js'
import { isOfGone } from '../handlers/gone.js'
import { countListeners, noteApp } from './abandoned.js'

interface Carrier {
  readonly [kidOfSocket]?: Kid
}

/** Whether a request has come by a connection of preforkd, in HTTP/1 or HTTP/2. */
export function isOfKid(request: { readonly socket?: Socket }): boolean {
  return (request.socket as Carrier | undefined)?.[kidOfSocket] !== undefined
}

/** The kid that serves a request. Throws Error if the request did not come through preforkd. */
export function kidOf(request: { readonly socket: Socket }): Kid {
  const kid = (request.socket as Carrier)[kidOfSocket]
  if (kid === undefined) {
    throw new Error('kidOf: this request did not arrive on a preforkd connection')
  }
  return kid
}

/** The events of a server that ask for a response. */
const requestEvents = ['request', 'checkContinue', 'checkExpectation']

/** Gives a request to the app by `give`, which returns false if the app has no listener for it. */
export function answer(response: ServerResponse, give: () => boolean): void {
  try {
    // The app may serve only WebSockets. Without this, the client would wait for ever.
    if (give() === false) response.writeHead(404, { 'Content-Length': 0 }).end()
  } catch (error) {
    fail(error, response)
  }
}

/**
 * Catches what promises of the app's listeners reject with. Node.js does that for emitters made with `captureRejections`. To
 * call the constructor again turns it on for a server that is there already, and leaves its listeners alone.
 */
export function catchRejections(server: Server): void {
  EventEmitter.call(server, { captureRejections: true })
  const caught = (error: unknown, event: string, ...args: [IncomingMessage, ServerResponse]) => {
    if (requestEvents.includes(event) && isOfKid(args[0])) fail(error, args[1])
    // Nobody would have caught it.
    else void Promise.reject(error)
  }
  Object.assign(server, { [EventEmitter.captureRejectionSymbol]: caught })
}

type Listener = (...args: [IncomingMessage, ServerResponse]) => unknown

/**
 * Notes the promises of the app's listeners, which say best when the app is done with a request. Replaces the listeners that are
 * there already.
 */
export function notePromises(server: Server): void {
  const listeners = server.rawListeners('request') as Listener[]
  server.removeAllListeners('request')
  for (const listener of listeners) {
    const noting = function (this: Server, ...args: Parameters<Listener>) {
      const [request, response] = args
      // Programs emit events of their servers themselves, with objects of their own.
      if (!isOfKid(request)) return Reflect.apply(listener, this, args)
      const before = countListeners(response)
      const returned = Reflect.apply(listener, this, args)
      // Most are answered in the call.
      if (!response.writableEnded) noteApp(response, before, returned)
      return returned
    }
    // By this property Node.js finds the app's own function, when the app lists or removes its listeners. `once` sets it too.
    server.on('request', 'listener' in listener ? listener : Object.assign(noting, { listener }))
  }
}

/**
 * An error in the app ends only its own request, as an error in a handler of plain connections ends only its connection.
 */
function fail(error: unknown, response: ServerResponse): void {
  const kid = kidOf(response.req)
  if (isOfGone(error, kid)) {
    response.destroy()
    return
  }
  if (response.headersSent) {
    kid.log.error({ err: error }, 'the app failed in the middle of a response; it is cut off')
    response.destroy()
    return
  }
  kid.log.error({ err: error }, 'the app failed; its request is answered with 500')
  for (const name of response.getHeaderNames()) response.removeHeader(name)
  const reason = 'Internal Server Error'
  const text = `${reason}\n`
  const headers = { 'Content-Type': 'text/plain', 'Content-Length': text.length }
  // Give the reason too. Otherwise the response would keep the one that the app had set. HTTP/2 has none.
  if (response.req.httpVersionMajor > 1) response.writeHead(500, headers)
  else response.writeHead(500, reason, headers)
  response.end(text)
}
