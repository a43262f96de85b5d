/**
 * Version 2 of a connection's slot, which a kid and an app's copy of preforkd use if they are from
 * different releases. It is frozen. older-app.ts offers it, and older-kid.ts consumes it.
 */

import type { ResponseKind, Work } from '../contract.js'

/** On a kid: the `SlotV2` of its connection. */
export const slotV2Key = Symbol.for('preforkd.slot.2')

/** Some kids queue a request in an overload only if its `isSafe` is defined. */
export interface WorkV2 extends Work {
  /** For an HTTP/1 request: whether its response has started. */
  readonly hasResponse?: boolean
}

/** Optional members are missing in some releases. `Slot` and `Parking` document the meanings. */
export interface SlotV2 {
  ask(work: WorkV2): void
  end(work?: WorkV2): void
  readonly isDetached: boolean
  readonly isAdopted?: boolean
  clientGone(): void
  checkClient?(work: WorkV2, now: number): void
  countAbandoned?(work: WorkV2): void
  clientClosed?(work: WorkV2): boolean
  /** Set by HTTP/1: whether the app is working for this connection. */
  isAtWork: (() => boolean) | undefined
  /** Set by HTTP/1 and HTTP/2: the same, but the protocol itself limits how long it is true. */
  worksOn?: (() => boolean) | undefined
  responseKind?: (() => ResponseKind | undefined) | undefined
  /** Set by some copies, and no longer read. */
  rests?: unknown
  readonly tellsOfEnd?: boolean
  cut(): void
  /** The opposite of `canPark()`. */
  readonly shouldEnd: boolean
  /** Whether to close a connection for rebalancing. Counts each true result. */
  takeRebalance?(): boolean
  waitedAt?(now: number): number
  readonly mostKids?: number
  readonly isNear?: boolean
  readonly usesProxyProtocol?: boolean
  onUnpark(listener: () => void): void
  onCrowd(listener: (excess: number) => void): void
  onDrainPoll?(listener: () => void): void
  /** Some copies call this after each request. */
  heldUp(): void
}
