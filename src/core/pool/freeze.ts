/**
 * Freezes the pool when the code on disk was rejected, because only the running kids still have the
 * good release.
 */

import { isNearConnectionLimit, markForReplacement } from '../kids/recycling.js'
import { poolRollout } from '../rollout/rollout-record.js'
import type { Step } from '../step.js'
import { canServe } from '../units/members.js'
import type { StateView } from '../view.js'

const never = Number.POSITIVE_INFINITY

/**
 * Removes the recycling limits of the current kids, because a successor would load the rejected
 * code. The limits need no restoring: the freeze ends when these kids are reloaded or die.
 */
export function freezePool({ state }: Step): void {
  state.pool.frozenBefore = state.numbers.nextKid
  for (const kid of state.kids.values()) {
    kid.expiresAt = never
    // `maxConnections: 1` is for isolation, not recycling, so it stays in force.
    if (state.settings.maxConnections === 1) continue
    kid.recycleThreshold = never
    kid.connectionLimit = never
    // The kid is no longer near its limit, so it must lose its priority for orders.
    if (isNearConnectionLimit(kid)) markForReplacement(kid, 'recycled')
  }
}

/** Whether the pool is frozen: it does not grow, shrink or recycle. */
export function isFrozen(state: StateView): boolean {
  const { pool, kids } = state
  if (pool.frozenBefore === 0 || poolRollout(state) !== undefined) return false
  // The map is sorted by kid number.
  for (const kid of kids.values()) {
    if (kid.number >= pool.frozenBefore) break
    if (kid.stage === 'up' && canServe(kid)) return true
  }
  return false
}
