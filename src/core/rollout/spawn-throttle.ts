/**
 * Throttles spawns: a generation's first kid may start alone, and a reload starts only a few kids
 * at a time to save memory.
 */

import { getPoolNeed } from '../pool/pool.js'
import { poolSnapshot, type Step } from '../step.js'
import { canSpawnInPlace } from './replace-in-place.js'
import { rolloutChangingPool } from './rollout-record.js'
import { replacesInPlace } from './strategies.js'

/**
 * Whether the next spawn must wait: for a generation's first kid that starts alone, for the kids
 * that a reload is already starting, or for an old kid to exit.
 */
export function mustDelaySpawn(step: Step, unservedCount: number): boolean {
  const { generations, settings } = step.state
  const { proven, current } = generations
  const { startingCount } = poolSnapshot(step).memberCounts
  if (settings.startsFirstKidAlone && proven < current && startingCount > 0) return true
  if (replacesInPlace(settings)) return !canSpawnInPlace(step, unservedCount)
  const rollout = rolloutChangingPool(step.state)
  return (
    rollout !== undefined &&
    startingCount >= rollout.maxStartingKids &&
    !needsKidBeyondOldKids(step, unservedCount)
  )
}

/**
 * Whether the pool would need a kid even if all old kids stayed, because some died or connections
 * wait.
 */
function needsKidBeyondOldKids(step: Step, unservedCount: number): boolean {
  const { settings, pool } = step.state
  const { memberCounts, stayingCount, startingCount, idleCount } = poolSnapshot(step)
  const allCounts = { ...memberCounts, stayingCount, startingCount, idleCount, hasIndexZero: true }
  return (
    getPoolNeed(
      settings,
      allCounts,
      { unservedConnections: unservedCount, initialKidsLeft: 0 },
      pool.spawnRate,
    ) === 'kid'
  )
}
