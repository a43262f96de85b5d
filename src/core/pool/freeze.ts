/**
 * Freezes the pool when the code on disk was rejected, because only the running kids still have the
 * good release.
 */

import type { Kid } from '../kids/kid-record.js'
import { isNearConnectionLimit, markForReplacement } from '../kids/recycling.js'
import { beginBackoff } from '../kids/restart-budget.js'
import { rolloutChangingPool } from '../rollout/rollout-record.js'
import type { StateView } from '../state-view.js'
import type { Step } from '../step.js'
import { canServe } from '../units/members.js'

const never = Number.POSITIVE_INFINITY

/**
 * No kid may leave for a limit, because its successor would load the rejected code. The limits need
 * no restoring: without a thaw, the freeze ends when these kids are reloaded or die.
 *
 * With `thawsOnStart` the code has only failed to start, perhaps because its database was down.
 * Kids are then still marked for replacement, and stay until a successor is up.
 */
export function freezePool(
  { state, now }: Step,
  { thawsOnStart = false }: { thawsOnStart?: boolean } = {},
): void {
  const { pool } = state
  pool.frozenBeforeKid = state.numbers.nextKid
  pool.thawsOnStart = thawsOnStart
  if (thawsOnStart && isFrozen(state)) beginBackoff(pool.budget, now)
  for (const kid of state.kids.values()) {
    // Like a draining kid, one that is on its last job does not return to service.
    if (kid.lastJob !== undefined) continue
    if (!thawsOnStart) kid.expiresAt = never
    // `maxConnections: 1` is for isolation, not recycling, so it stays in force.
    if (state.settings.maxConnections === 1) continue
    if (!thawsOnStart) kid.recycleThreshold = never
    kid.connectionLimit = never
    // The kid is no longer near its limit, so it must lose its priority for orders.
    if (isNearConnectionLimit(kid)) markForReplacement(kid, 'recycled')
  }
}

/** Handles a kid that has come up, which may prove that the code on disk starts after all. */
export function unfreezeIfKidStarted({ state, effects }: Step, kid: Kid): void {
  const { pool } = state
  const isProof = kid.number >= pool.frozenBeforeKid && kid.generation === state.generations.current
  if (!pool.thawsOnStart || !isProof || !isFrozen(state)) return
  pool.frozenBeforeKid = 0
  effects.push({ type: 'thawed', kid: kid.number })
}

/** Whether the pool is frozen, and not even tries to start a kid. */
export function isFrozenUntilReload(state: StateView): boolean {
  return !state.pool.thawsOnStart && isFrozen(state)
}

/** Whether the pool is frozen: it keeps its running kids. */
export function isFrozen(state: StateView): boolean {
  const { pool, kids } = state
  if (pool.frozenBeforeKid === 0 || rolloutChangingPool(state) !== undefined) return false
  // The map is sorted by kid number.
  for (const kid of kids.values()) {
    if (kid.number >= pool.frozenBeforeKid) break
    if (kid.stage === 'up' && kid.lastJob === undefined && canServe(kid)) return true
  }
  return false
}
