/** A client of the simulated server, and what became of its connection. */

import type { Ended } from '../../kid/kernel/book/records.js'

/** How a connection ended, as its client sees it. */
export type Fate =
  | Ended['type']
  | 'lost' // its kid died
  | 'shed' // the parent has closed it because of an overload
  | 'abandoned' // it waited when the listener was closed
  | 'handed over' // another parent serves it

/** What a handler does for a while: it needs a core, waits while its kid serves others, or blocks its kid without a core. */
export interface Part {
  readonly does: 'compute' | 'wait' | 'block'
  /** Milliseconds. */
  readonly lasts: number
}

/** One request of a client. */
export interface Request {
  /** How long after the answer before it, in milliseconds, it comes. */
  readonly after: number
  /** What its handler does, one after another. */
  readonly parts: readonly Part[]
  /** For how long the connection lives on without a slot after that, as a WebSocket does. */
  readonly detachedFor?: number
  /** It does not wait for the answer before it, as with HTTP/2. */
  readonly isBeside?: boolean
}

export interface Client {
  readonly number: number
  readonly listener: number
  readonly cameAt: number
  /** The requests that it still has to send, one after another. */
  readonly requests: Request[]
  /** It has ended its connection while it waited. */
  isGone: boolean
  /** What serves it, once a kid has accepted it. */
  visit?: { readonly kid: object; onClientEnd(): void }
  /** When it has last sent something, or will have. */
  saidAt: number
}
