/**
 * Lets protocols report requests to observers, such as the access log and the scoreboard. HTTP has
 * its own faster path.
 */

import type { Kid } from './handler/handler.js'

/** A received request. Strings are as sent by the client. */
export interface ObservedRequest {
  /** The start time, on the `performance.now()` clock. */
  readonly begun: number
  readonly kid: Kid
  /** Milliseconds that it waited before it started; undefined if unknown. */
  readonly waited: number | undefined
  /** The IP address of the connection's peer; empty if it has none. */
  readonly address: string
  /** The client's address according to that peer, which may not be a trusted proxy. */
  readonly forwardedFor: string | undefined
  readonly method: string
  readonly url: string
  /** Such as `HTTP/1.1`. */
  readonly protocol: string
  readonly referer: string | undefined
  readonly userAgent: string | undefined
  /** The X-Request-ID header. */
  readonly id: string | undefined
}

/**
 * Called for a new request. Returns a callback for the end of the response, which gets the status
 * and the bytes sent.
 */
export type ObserveRequest = (request: ObservedRequest) => (status: number, bytes: number) => void

/** Features register here before the first request. */
export const requestObservers: ObserveRequest[] = []
