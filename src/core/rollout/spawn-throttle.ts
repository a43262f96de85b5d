/**
 * Throttles spawns: a generation's first kid may start alone, and a reload starts only a few kids
 * at a time to save memory.
 */

import { getPoolNeed } from '../pool/pool.js'
import { census, type Step } from '../step.js'
import { hasRoomForProcess } from './replace-in-place.js'
import { poolRollout } from './rollout-record.js'
import { replacesInPlace } from './strategies.js'

/**
 * Whether the next spawn must wait: for a generation's first kid that starts alone, for the kids
 * that a reload is already starting, or for an old kid to exit.
 */
export function mustDelaySpawn(step: Step, unservedCount: number): boolean {
  const { generations, settings } = step.state
  const { proven, current } = generations
  const { pending } = census(step).kept
  if (settings.startsAlone && proven < current && pending > 0) return true
  if (replacesInPlace(settings)) return !hasRoomForProcess(step, unservedCount)
  const rollout = poolRollout(step.state)
  return (
    rollout !== undefined &&
    pending >= rollout.maxStarting &&
    !needsKidDespiteOldOnes(step, unservedCount)
  )
}

/**
 * Whether the pool would need a kid even if all old kids stayed, because some died or connections
 * wait.
 */
function needsKidDespiteOldOnes(step: Step, unservedCount: number): boolean {
  const { settings, pool } = step.state
  const { kept, staying, pending, idle } = census(step)
  const allCounts = { ...kept, staying, pending, idle, hasIndexZero: true }
  return (
    getPoolNeed(settings, allCounts, { unserved: unservedCount, initial: 0 }, pool.spawnRate) ===
    'kid'
  )
}
