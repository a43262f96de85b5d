/**
 * Tracks a request whose client disconnected before the response ended, and decides when the app
 * has stopped working on it.
 */

import type { ServerResponse } from 'node:http'
import { type AppTask, leakTimeoutMs } from '../../../kid/runtime/abandoned-work.js'
import { isPromise } from '../../../kid/runtime/handler/promise.js'
import { watchSettlement } from '../../../kid/runtime/handler/promise-watch.js'
import { http2StreamOf } from './http2-stream-of.js'

/** Stored on the response, because a WeakMap would cost more in garbage collection. */
const appPromiseKey = Symbol('preforkd.promise')
const listenersBeforeKey = Symbol('preforkd.listenersBefore')
const ownListenerKey = Symbol('preforkd.ownListener')

/** A response with the state recorded when the app received it. */
type TrackedResponse = ServerResponse & {
  [appPromiseKey]?: PromiseLike<unknown>
  [listenersBeforeKey]?: number
  [ownListenerKey]?: () => void
}

/** Adds a `close` listener to a response, marked so that it is not counted as one of the app's. */
export function onResponseClose(response: TrackedResponse, callback: () => void): void {
  response[ownListenerKey] = callback
  response.on('close', callback)
}

/**
 * The number of `close` listeners on a response, its request and its HTTP/2 stream, excluding ours.
 * Which of them Node.js adds itself depends on its version.
 */
export function countCloseListeners(response: TrackedResponse): number {
  const ownListenerCount = Number(response[ownListenerKey] !== undefined)
  return (
    response.listenerCount('close') +
    response.req.listenerCount('close') +
    (http2StreamOf(response)?.listenerCount('close') ?? 0) -
    ownListenerCount
  )
}

/**
 * Records the state of a request that the app did not answer synchronously. `before` is the
 * listener count before the app ran, and `returnValue` is what the app returned.
 */
export function trackPendingResponse(
  response: TrackedResponse,
  before: number,
  returnValue: unknown,
): void {
  response[listenersBeforeKey] ??= before
  if (isPromise(returnValue)) response[appPromiseKey] = returnValue
}

/**
 * Set once the app has left an abandoned response open until the timeout. It may do that on every
 * disconnect, which would fill all slots, so from then on the kid only waits for promises.
 */
let appLeaksResponses = false

/*
 * The app is done when its promise settles or it ends the response. Without a promise, many
 * ordinary apps never end the response after a disconnect: event streams and pipes just stop on
 * `close`. So an app that listens for `close` gets only a short grace period.
 */
export class AbandonedRequest implements AppTask {
  readonly #response: TrackedResponse
  readonly #isNotified: boolean
  #hasFinished = false

  /**
   * Create this before the app's `close` listeners run. `isNotified`: the app caused the close, or
   * learns of it in another way. `onFinish` is called when the app settles or ends the response.
   */
  constructor(response: TrackedResponse, isNotified: boolean, onFinish = () => {}) {
    this.#response = response
    const promise = response[appPromiseKey]
    this.#isNotified = promise === undefined && (isNotified || listensForClose(response))
    const finish = () => {
      if (this.#hasFinished) return
      this.#hasFinished = true
      onFinish()
    }
    if (promise !== undefined) watchSettlement(promise, leakTimeoutMs, finish)
    const { end } = response
    // In HTTP/2 this call emits no event, so intercept it. Other work must not start inside it.
    const endAndFinish = (...args: unknown[]) => {
      setImmediate(finish)
      return Reflect.apply(end, response, args)
    }
    Object.defineProperty(response, 'end', {
      value: endAndFinish,
      writable: true,
      configurable: true,
    })
  }

  isAppWorking(isGraceOver: boolean): boolean {
    if (this.#hasFinished) return false
    if (!isGraceOver) return true
    if (this.#isNotified || isWaitingForClient(this.#response)) return false
    return this.#hasPromise || !appLeaksResponses
  }

  onLeak(): void {
    appLeaksResponses ||= !this.#hasPromise
  }

  get #hasPromise(): boolean {
    return this.#response[appPromiseKey] !== undefined
  }
}

function listenersFor(response: TrackedResponse, event: string): unknown[] {
  const responseListeners = response.listeners(event)
  return [...responseListeners, ...(http2StreamOf(response)?.listeners(event) ?? [])]
}

/**
 * Whether the app listens for a disconnect. A function that is also registered for `finish` is
 * taken to be a logger.
 */
function listensForClose(response: TrackedResponse): boolean {
  const { req: request, [listenersBeforeKey]: before } = response
  // The request did not reach the app through the server's `request` event.
  if (before === undefined) return true
  const finishListeners = listenersFor(response, 'finish')
  const closeListeners = listenersFor(response, 'close').filter(
    (listener) => listener !== response[ownListenerKey] && !finishListeners.includes(listener),
  )
  if (closeListeners.length + request.listenerCount('close') > before) return true
  return request.listenerCount('aborted') > 0
}

/**
 * Whether the app is waiting for `drain` or for the rest of the request body, neither of which can
 * come after a disconnect.
 */
function isWaitingForClient(response: TrackedResponse): boolean {
  const { req: request } = response
  if (response.listenerCount('drain') > 0) return true
  return !request.complete && request.listenerCount('end') > 0
}
