/** Types for a simulated client, its requests and the outcome of its connection. */

import type { EndStatus } from '../../kid/runtime/scheduler/types.js'

/** How a connection ended, from the client's point of view. */
export type ConnectionOutcome =
  | EndStatus['type']
  | 'lost' // its kid died
  | 'shed' // closed by the parent because of overload
  | 'abandoned' // still in the backlog when the listener was closed
  | 'handed over' // left to the new parent of an upgrade

/**
 * One phase of a request handler. `compute` needs a CPU, `wait` is asynchronous I/O during which
 * the kid serves others, and `block` blocks the kid without using a CPU.
 */
export interface HandlerPhase {
  readonly kind: 'compute' | 'wait' | 'block'
  readonly durationMs: number
}

export interface SimulatedRequest {
  /** The delay between the previous response and this request, in milliseconds. */
  readonly delayMs: number
  /** The phases that its handler goes through, in order. */
  readonly handlerPhases: readonly HandlerPhase[]
  /** How many milliseconds the connection then stays open without a slot, like a WebSocket. */
  readonly detachedForMs?: number
  /** Sent without waiting for the previous response, as in HTTP/2. */
  readonly isConcurrent?: boolean
}

export interface SimulatedClient {
  readonly number: number
  readonly listener: number
  readonly arrivedAt: number
  /** The requests that the client has yet to send, in order. */
  readonly requests: SimulatedRequest[]
  /** The client has disconnected while it was waiting. */
  hasDisconnected: boolean
  /** The kid's side of the connection, once a kid has accepted it. */
  acceptedConnection?: { readonly kid: object; onClientEnd(): void }
  /** When the client last sent data. May be in the future. */
  lastSentAt: number
}
