/**
 * Lets each kid wait for its own restart. Meanwhile it keeps its index and counts in the pool's
 * size, so other kids are replaced as usual, but the pool does not grow around it.
 */

import type { Kid } from '../kids/kid-record.js'
import { isPoolMember } from '../kids/pool-indexes.js'
import type { DelayedRestart } from '../state.js'
import { poolSnapshot, type Step } from '../step.js'
import { doesAppFork } from '../units/members.js'

/** Postpones the successor of a reaped kid. */
export function delayRestart(step: Step, { index, isPrimary }: Kid, delayMs: number): void {
  const others = listDelayedRestarts(step).filter((restart) => restart.index !== index)
  const poolSize =
    poolSnapshot(step).memberCounts.stayingCount + others.length + Number(isVacant(step, index))
  const restart = { index, isPrimary, dueAt: step.now + delayMs, poolSize }
  step.state.pool.delayedRestarts = [...others, restart]
}

/** The restarts that are not due yet. */
export function listDelayedRestarts(step: Step): readonly DelayedRestart[] {
  const { delayedRestarts } = step.state.pool
  if (delayedRestarts.length === 0) return delayedRestarts
  return delayedRestarts.filter(({ dueAt, index }) => step.now < dueAt && isVacant(step, index))
}

/** A kid that drains by itself may have a successor before it fails. */
function isVacant({ state }: Step, index: number): boolean {
  return ![...state.kids.values()].some((kid) => kid.index === index && isPoolMember(kid))
}

/** When the delayed restarts allow the next spawn. */
export function nextRestartAt(step: Step): number {
  const restarts = listDelayedRestarts(step)
  if (restarts.length === 0) return Number.NEGATIVE_INFINITY
  const { minKids, maxKids } = step.state.settings
  const previousSize = Math.max(minKids, ...restarts.map(({ poolSize }) => poolSize))
  const fullSize = doesAppFork(step.state) ? 1 : Math.min(maxKids, previousSize)
  const lacksOtherKid = poolSnapshot(step).memberCounts.stayingCount + restarts.length < fullSize
  return lacksOtherKid ? Number.NEGATIVE_INFINITY : Math.min(...restarts.map(({ dueAt }) => dueAt))
}
