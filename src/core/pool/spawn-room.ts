/** Decides whether the machine has room for another kid now, and makes room for a successor. */

import type { Kid } from '../kids/kid-record.js'
import { compareLoad } from '../kids/load-comparison.js'
import { isPoolMember } from '../kids/pool-indexes.js'
import { markForReplacement } from '../kids/recycling.js'
import { drainKid } from '../kids/termination.js'
import { replacesInPlace, switchesAtOnce } from '../rollout/strategies.js'
import { poolSnapshot, type Step } from '../step.js'
import { isInClusterUnit } from '../units/members.js'
import { isFrozen } from './freeze.js'
import { extraKidsThatFit } from './memory.js'

/**
 * Returns whether a kid of `generation` may start now. Draining kids still use their memory and
 * threads, so a kid that does not fit waits until they have exited. If there is nothing to wait
 * for, it starts anyway, unless a reload can drain an old kid first.
 */
export function claimRoomForKid(step: Step, generation: number): boolean {
  const { kids, pool, rollout } = step.state
  const { stayingCount, startingCount, memberCounts } = poolSnapshot(step)
  if ([...kids.values()].some((kid) => kid.delaysSuccessor) && stayingCount > 0) return false
  // Memory for all new kids was checked up front. Old kids wait for the last new one, so none exits
  // sooner.
  if (rollout !== undefined && switchesAtOnce(rollout.settings)) return true
  if (extraKidsThatFit(pool.memory, kids.size) > 0 && kids.size < pool.kidsThatFitTasks) return true
  if (startingCount > 0) return false
  const isAnyDraining = stayingCount < kids.size
  if (rollout && pool.memory?.isFull && stayingCount > 0 && !replacesInPlace(rollout.settings))
    return !isAnyDraining && generation === rollout.generation && !drainOldKid(step, generation)
  // A reload must not wait for a job that has no deadline.
  const isAnyFinishing = !rollout && [...kids.values()].some(({ lastJob }) => lastJob !== undefined)
  return !(isAnyDraining || isAnyFinishing) || memberCounts.stayingCount === 0
}

/** Drains a kid from before `generation`, if another kid serves meanwhile. Returns whether it did. */
function drainOldKid(step: Step, generation: number): boolean {
  const servingKids = [...step.state.kids.values()].filter(({ stage }) => stage === 'up')
  // Index 0 goes last, because the pool must still have it if the reload fails.
  const [kid] = servingKids
    .filter((kid) => kid.generation !== generation && !isInClusterUnit(kid))
    .sort((a, b) => Number(a.index === 0) - Number(b.index === 0) || compareLoad(a, b))
  if (kid === undefined || servingKids.length < 2) return false
  kid.delaysSuccessor = true
  drainKid(step, kid, 'reload, whose new kid does not fit into memory beside it')
  return true
}

/**
 * Drains a kid whose successor does not fit into memory beside it. Does nothing unless another kid
 * serves meanwhile, or in a frozen pool, where no successor might start.
 */
export function drainBeforeSuccessor(step: Step, kid: Kid, reason: string): void {
  const { state } = step
  const isOther = (other: Kid) => other !== kid && other.stage === 'up' && isPoolMember(other)
  if (isFrozen(state) || isInClusterUnit(kid) || ![...state.kids.values()].some(isOther)) return
  kid.delaysSuccessor = true
  markForReplacement(kid, reason)
  drainKid(step, kid, reason)
}
