/** A request whose client has gone before the app has ended the response. Tells when the app no longer works for it. */

import { EventEmitter } from 'node:events'
import type { ServerResponse } from 'node:http'
import { isPromise } from '../../kid/kernel/handler/promise.js'

/** How long, in milliseconds, an app may take to stop once it has heard that its client has gone. */
const stopsWithin = 500
/** How long, in milliseconds, an app may work on that has not heard of it. After that it has forgotten the request. */
const worksFor = 30_000

/** Properties of a response, because a WeakMap would cost the garbage collector more. */
const promiseFor = Symbol('preforkd.promise')
const listenersBefore = Symbol('preforkd.listenersBefore')
const ownListener = Symbol('preforkd.ownListener')

/** A response, and what was noted when the app got it. With HTTP/2 it has a stream, to which apps listen as well. */
type Noted = ServerResponse & {
  readonly stream?: unknown
  [promiseFor]?: PromiseLike<unknown>
  [listenersBefore]?: number
  [ownListener]?: () => void
}

/** With HTTP/1 the name `stream` is the app's. Total.js has a method there. */
function http2StreamOf(response: Noted): EventEmitter | undefined {
  return response.req.httpVersionMajor === 2 && response.stream instanceof EventEmitter
    ? response.stream
    : undefined
}

/** Calls `then` when a response is over. The listener for that is not taken for one of the app. */
export function whenOver(response: Noted, then: () => void): void {
  response[ownListener] = then
  response.on('close', then)
}

/** How many listen for the end of a response, without ours. */
export function countListeners(response: Noted): number {
  const ours = Number(response[ownListener] !== undefined)
  return (
    response.listenerCount('close') + (http2StreamOf(response)?.listenerCount('close') ?? 0) - ours
  )
}

/**
 * The app has got a request and not answered it yet. `before`: what `countListeners` had returned. `returned`: what the app has
 * returned.
 */
export function noteApp(response: Noted, before: number, returned: unknown): void {
  response[listenersBefore] ??= before
  if (isPromise(returned)) response[promiseFor] = returned
}

/**
 * An app of this process has left a response open for ever. It may do so whenever it sees that a client has gone, and such
 * requests would fill all slots. So from then on only promises are waited for.
 */
let forgets = false

/*
 * The app is done when its promise has settled, or when it ends the response. But without a promise, many ordinary apps never
 * end the response to a client that has gone: event streams and pipes stop at `close`. Who listens for that gets little time.
 */
export class Abandoned {
  isOver = false
  readonly #response: Noted
  readonly #hasHeard: boolean
  readonly #onOver: () => void
  #timer: NodeJS.Timeout

  /**
   * Make it before the app's listeners for `close` are called. `hasHeard`: the app hears of the end in another way, or has caused
   * it.
   */
  constructor(response: ServerResponse, hasHeard: boolean, onOver = () => {}) {
    this.#response = response
    this.#onOver = onOver
    const promise = this.#promise
    this.#hasHeard = promise === undefined && (hasHeard || listensForClose(response))
    this.#timer = setTimeout(this.#look, stopsWithin).unref()
    promise?.then(this.#end, this.#end)
    const { end } = response
    // With HTTP/2 the call has no other effect. Other work must not begin within it.
    const ends = (...args: unknown[]) => {
      setImmediate(this.#end)
      return Reflect.apply(end, response, args)
    }
    Object.defineProperty(response, 'end', { value: ends, writable: true, configurable: true })
  }

  /** The request has had its time, so the app must stop. */
  expire(): void {
    clearTimeout(this.#timer)
    if (!this.isOver) this.#timer = setTimeout(this.#end, stopsWithin).unref()
  }

  get #promise(): PromiseLike<unknown> | undefined {
    return this.#response[promiseFor]
  }

  readonly #look = (): void => {
    const mayForget = this.#promise === undefined
    if (this.#hasHeard || (mayForget && forgets) || waitsInVain(this.#response)) {
      this.#end()
      return
    }
    this.#timer = setTimeout(() => {
      forgets ||= mayForget
      this.#end()
    }, worksFor - stopsWithin).unref()
  }

  readonly #end = (): void => {
    if (this.isOver) return
    this.isOver = true
    clearTimeout(this.#timer)
    this.#onOver()
  }
}

function listenersFor(response: Noted, event: string): unknown[] {
  const own = response.listeners(event)
  return [...own, ...(http2StreamOf(response)?.listeners(event) ?? [])]
}

/** Whether the app listens for the end of its client. Who gets every end by the same function only writes a log. */
function listensForClose(response: Noted): boolean {
  const { req: request, [listenersBefore]: before } = response
  // The app got the request past its server.
  if (before === undefined) return true
  const forEveryEnd = listenersFor(response, 'finish')
  const forClose = listenersFor(response, 'close').filter(
    (found) => found !== response[ownListener] && !forEveryEnd.includes(found),
  )
  if (forClose.length > before) return true
  return request.listenerCount('close') > 0 || request.listenerCount('aborted') > 0
}

/** Whether the app waits for what no client does that has gone: take more of the response, or send the rest of the request. */
function waitsInVain(response: Noted): boolean {
  const { req: request } = response
  if (response.listenerCount('drain') > 0) return true
  return !request.complete && request.listenerCount('end') > 0
}
