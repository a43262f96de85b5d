/**
 * `autoRestart: 'off'`: a kid that exits without being asked to is not replaced, so the pool
 * shrinks until it is empty. A reload fills it again.
 */

import type { KidEnding } from '../events.js'
import { hasBeenUp } from '../kids/ending.js'
import type { Kid } from '../kids/kid-record.js'
import { isExiting } from '../kids/kid-states.js'
import { hasReachedLimit } from '../kids/recycling.js'
import { rolloutChangingPool } from '../rollout/rollout-record.js'
import type { State } from '../state.js'
import type { Step } from '../step.js'
import { doesAppFork, isClusterWorker } from '../units/members.js'

/** Whether the exit of this kid, if it comes now, makes the pool smaller. */
function isExitWithoutRestart(state: State, kid: Kid): boolean {
  const { settings, generations } = state
  if (settings.autoRestart !== 'off' || kid.isExitExpected || isClusterWorker(kid)) return false
  if (hasReachedLimit(kid)) return false
  // A kid that fails to start in a reload fails that reload instead.
  if (!hasBeenUp(kid) && rolloutChangingPool(state) !== undefined) return false
  return kid.generation === generations.current
}

/** Records the exit of a kid that has just been reaped. */
export function recordExitWithoutRestart(state: State, kid: Kid, ending: KidEnding): void {
  if (!isExitWithoutRestart(state, kid)) return
  const { finished } = state.pool
  finished.indexes.push(kid.index)
  if (ending !== 'finished') finished.failures++
}

/**
 * How many kids the pool may still have. A kid closes its pipes before it is reaped, and must not
 * be replaced in between.
 */
export function remainingPoolSize(state: State): number {
  const { settings, pool, kids } = state
  if (settings.autoRestart !== 'off') return settings.maxKids
  const exiting = [...kids.values()].filter(
    (kid) => isExiting(kid) && isExitWithoutRestart(state, kid),
  )
  const size = doesAppFork(state) ? 1 : settings.maxKids
  return size - pool.finished.indexes.length - exiting.length
}

/** Reports once that the last kid has exited, and that none will follow. */
export function reportIfAllKidsFinished({ state, effects }: Step): void {
  const { finished } = state.pool
  if (state.kids.size > 0 || finished.isReported || remainingPoolSize(state) > 0) return
  finished.isReported = true
  effects.push({ type: 'finished', failureCount: finished.failures })
}
