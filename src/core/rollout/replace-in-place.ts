/**
 * `reloadStep: 0`: a successor starts only after the old kid has exited, for apps that cannot run
 * twice.
 */

import { getPoolNeed } from '../pool/pool.js'
import { census, type Step } from '../step.js'
import { isForking, isInUnit } from '../units/members.js'

/** Whether another process may start, because an old one has exited or the pool may grow. */
export function hasRoomForProcess(step: Step, unservedCount: number): boolean {
  const { settings, pool, kids, generations } = step.state
  const { kept, staying, pending, idle } = census(step)
  const nonCanaryKids = [...kids.values()].filter((kid) => !kid.isCanary)
  // A unit is the whole pool, so nothing may start next to it.
  if (nonCanaryKids.some(isInUnit)) return false
  if (isForking(step.state)) return nonCanaryKids.length === 0
  const oldKids = nonCanaryKids.filter(({ generation }) => generation !== generations.current)
  const processCounts = {
    ...kept,
    staying: nonCanaryKids.length,
    // Each draining kid counts as the pending kid that will replace it.
    pending: pending + nonCanaryKids.length - staying,
    idle,
    hasIndexZero: nonCanaryKids.some(({ index }) => index === 0),
  }
  const demand = {
    unserved: unservedCount,
    initial: Math.max(0, pool.initialKidsLeft - oldKids.length),
  }
  return getPoolNeed(settings, processCounts, demand, pool.spawnRate) === 'kid'
}
