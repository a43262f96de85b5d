/** Marks kids for replacement when they reach a limit: connections, age or memory. */

import type { Kid } from './kid-record.js'

/** How many more connections a kid can take: its free slots, capped by its connection limit. */
export function remainingCapacity(kid: Kid): number {
  return Math.min(kid.slots - kid.held, kid.connectionLimit - kid.acceptedCount)
}

/**
 * Marks a kid for replacement. It takes orders until its successor is up or, if the only reason is
 * maxConnections, until it has reached that limit.
 */
export function markForReplacement(kid: Kid, reason: string): void {
  if (kid.replaceReason === '' || isNearConnectionLimit(kid)) kid.replaceReason = reason
}

/** Marks a kid that has taken most of its `maxConnections`. A freeze may have lifted that limit. */
export function markForConnectionLimit(kid: Kid): void {
  // A primary has no limit either, but its unit is replaced as a whole.
  const isLifted = !Number.isFinite(kid.connectionLimit) && kid.unit === undefined
  markForReplacement(kid, isLifted ? 'recycled' : 'maxConnections')
}

/**
 * Whether the kid will drain by itself after a few more connections. It is preferred for orders,
 * and is not drained early to make room for a successor.
 */
export function isNearConnectionLimit(kid: Kid): boolean {
  return kid.replaceReason === 'maxConnections'
}
