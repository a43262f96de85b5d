/** Decides whether a response closes its keep-alive connection, and why. Pure. */

import type { CloseReason } from '../../protocol/close-reasons.js'

/** The facts about a kid that apply to all its connections. */
export interface KidParkingState {
  readonly isDraining: boolean
  /** The parent wants some clients to move to other kids. */
  readonly isRebalancing: boolean
  /** The server is about to stop. */
  readonly isStopping: boolean
  /** The kid has almost as many parked connections as it may keep. */
  readonly isNearParkedLimit: boolean
  /** The kid runs more work than it has slots, while other kids have room. */
  readonly isOverfull: boolean
}

export interface ConnectionFacts {
  /** A detached connection cannot be parked, and its protocol's timeouts no longer apply. */
  readonly isDetached: boolean
  readonly parking: KidParkingState
}

/**
 * The first reason that applies to any response on a connection, or undefined if it may stay open.
 * `isKeepAliveDisabled`: `keepAliveTimeout` is off.
 */
export function closeReason(
  { isDetached, parking: kid }: ConnectionFacts,
  isKeepAliveDisabled = false,
): CloseReason | undefined {
  if (kid.isDraining) return 'drain'
  if (isKeepAliveDisabled) return 'disabled'
  if (kid.isRebalancing) return 'rebalance'
  if (isDetached) return 'detached'
  if (kid.isStopping) return 'stopping'
  if (kid.isNearParkedLimit) return 'parkedLimit'
  if (kid.isOverfull) return 'overfull'
  return undefined
}

/** Whether the kid has room to park a connection. For protocols without responses. */
export function canPark({ isDetached, parking: kid }: ConnectionFacts): boolean {
  return !(isDetached || kid.isStopping || kid.isNearParkedLimit || kid.isOverfull)
}
