/**
 * `reloadStep: 0`: a successor starts only after the old kid has exited, for apps that cannot run
 * twice.
 */

import { listDelayedRestarts } from '../pool/delayed-restarts.js'
import { extraKidsThatFit } from '../pool/memory.js'
import { getPoolNeed } from '../pool/pool.js'
import { poolSnapshot, type Step } from '../step.js'
import { doesAppFork, isInClusterUnit } from '../units/members.js'

/** Whether another process may start, because an old one has exited or the pool may grow. */
export function canSpawnInPlace(step: Step, unservedCount: number): boolean {
  const { settings, pool, kids, generations, rollout } = step.state
  const { memberCounts, stayingCount, startingCount, idleCount } = poolSnapshot(step)
  const nonCanaryKids = [...kids.values()].filter((kid) => !kid.isCanary)
  // A unit is the whole pool, so nothing may start next to it.
  if (nonCanaryKids.some(isInClusterUnit)) return false
  if (doesAppFork(step.state)) return nonCanaryKids.length === 0
  const oldKids = nonCanaryKids.filter(({ generation }) => generation !== generations.current)
  const countedKids = [...nonCanaryKids, ...listDelayedRestarts(step)]
  // An elastic pool would otherwise grow beside its old kid, without the memory for that.
  const fitsOnlyOneKid = kids.size === 1 && extraKidsThatFit(pool.memory, kids.size) === 0
  if (oldKids.length > 0 && (rollout?.drainsFirst || fitsOnlyOneKid)) return false
  const processCounts = {
    ...memberCounts,
    stayingCount: countedKids.length,
    // Each draining or delayed kid counts as the pending kid that will replace it.
    startingCount: startingCount + countedKids.length - stayingCount,
    idleCount,
    hasIndexZero: countedKids.some(({ index }) => index === 0),
  }
  const demand = {
    unservedConnections: unservedCount,
    initialKidsLeft: Math.max(0, pool.initialKidsLeft - oldKids.length),
  }
  return getPoolNeed(settings, processCounts, demand, pool.spawnRate) === 'kid'
}
