/**
 * Reports the start and end of each request of a server to observers, such as the scoreboard and
 * the access log.
 */

import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Kid } from '../../kid/runtime/handler/handler.js'

/** The status that nginx logs when a client disconnects before its response. */
export const clientClosedStatus = 499

/** One request. Times are on the `performance.now()` clock. */
export interface RequestRecord {
  readonly begun: number
  /**
   * As sent by the client. Apps modify the request object: routers strip their mount path from
   * `url`.
   */
  readonly method: string
  readonly url: string
  /** The end time and status of the response. Set before the observers are called. */
  ended: number
  status: number
  /** The value that each observer returned from `onRequest`. */
  readonly kept: unknown[]
}

/** Receives the start and end of each request. */
export interface RequestObserver<Data = unknown> {
  /** Called for a new request. The return value is passed to `onResponseEnd`. */
  onRequest(request: IncomingMessage, begun: number, kid: Kid, response: ServerResponse): Data
  /** Called when the response has been sent or the client has disconnected. */
  onResponseEnd?(kept: Data, record: RequestRecord, response: ServerResponse): void
}

export class RequestObservers {
  readonly #observers: RequestObserver[] = []

  add<Data>(observer: RequestObserver<Data>): void {
    this.#observers.push(observer as RequestObserver)
  }

  /** Reports a new request. Returns its record, or undefined if there are no observers. */
  begin(response: ServerResponse, begun: number, kid: Kid): RequestRecord | undefined {
    if (this.#observers.length === 0) return undefined
    const { req: request } = response
    const { method = '', url = '' } = request
    const observerResults: unknown[] = []
    for (const observer of this.#observers)
      observerResults.push(observer.onRequest(request, begun, kid, response))
    return { begun, method, url, ended: 0, status: 0, kept: observerResults }
  }

  /** Reports the end of a response. `fallbackStatus` is used if no headers were sent. */
  end(record: RequestRecord, response: ServerResponse, fallbackStatus: number, now: number): void {
    record.ended = now
    record.status = response.headersSent ? response.statusCode : fallbackStatus
    for (let i = 0; i < record.kept.length; i++) {
      this.#observers[i]?.onResponseEnd?.(record.kept[i], record, response)
    }
  }
}

/**
 * Callbacks for each server in this process, HTTP or not, whose requests can be observed. Features
 * register here before the first server exists.
 */
export const serverObservers: ((server: Server, isHttp: boolean) => void)[] = []

const observersByServer = new WeakMap<Server, RequestObservers>()

/** Returns the observers of a server, created on first use. */
export function requestObserversOf(server: Server): RequestObservers {
  const observers = observersByServer.get(server) ?? new RequestObservers()
  observersByServer.set(server, observers)
  return observers
}
