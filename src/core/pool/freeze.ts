/** Freezes the pool when the code on disk was rejected: running kids are all that is left of the good release. */

import { isOnItsLast, replaceSoon } from '../kids/recycling.js'
import type { State } from '../scoreboard.js'
import type { Step } from '../step.js'
import { canServe } from '../units/members.js'

const never = Number.POSITIVE_INFINITY

/**
 * Lifts the limits of the present kids, because a successor would load the rejected code. Nothing
 * has to restore them: the freeze ends with these kids, by a reload or by their deaths.
 */
export function freeze({ state }: Step): void {
  state.pool.frozenBefore = state.numbers.nextKid
  for (const kid of state.kids.values()) {
    kid.oldAt = never
    // A process for each connection is isolation, not recycling.
    if (state.settings.maxConnections === 1) continue
    kid.successorAt = never
    kid.takesAtMost = never
    // It has no last connections any more, for which it would be ordered first.
    if (isOnItsLast(kid)) replaceSoon(kid, 'recycled')
  }
}

/** Whether the pool neither grows, shrinks nor recycles now. */
export function isFrozen({ pool, generations, kids }: State): boolean {
  if (pool.frozenBefore === 0 || generations.reload !== undefined) return false
  // Kids are in the order of their numbers.
  for (const kid of kids.values()) {
    if (kid.number >= pool.frozenBefore) break
    if (kid.stage === 'up' && canServe(kid)) return true
  }
  return false
}
