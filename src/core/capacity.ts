/**
 * The last part of every turn: resizes the pool, and decides whether waiting connections cause a
 * spawn, are shed or keep waiting.
 */

import { canGrowPoolForQueues, countQueuedInKids } from './listeners/newest-first.js'
import { shedDuringOutage } from './listeners/outage.js'
import { updateOverload } from './listeners/overload.js'
import { isWaitingForReplacements, shedConnections } from './listeners/shedding.js'
import { adjustPoolSize } from './pool/sizing.js'
import { poolSnapshot, type Step } from './step.js'

const never = Number.POSITIVE_INFINITY

/**
 * Sizes the pool and handles overload. `unservedCounts` has, per listener, the waiting connections
 * that no order covers.
 */
export function resizePoolAndShed(
  step: Step,
  backlogLengths: readonly number[],
  unservedCounts: readonly number[],
): void {
  const { settings, pool } = step.state
  const {
    idleCount,
    orderedCount,
    overcommittableCount,
    waitingCount: waitingInKids,
  } = poolSnapshot(step)
  // Requests waiting inside kids cannot be ordered elsewhere, but another kid still relieves them.
  let waitingCount = waitingInKids
  for (const unservedCount of unservedCounts) waitingCount += unservedCount
  const queuedCount = step.state.isNewestFirst ? countQueuedInKids(step.state) : 0
  if (queuedCount > 0) {
    // Kids have free slots and take orders, but requests wait for their event loops. Grow by one
    // kid at a time, because each may use up the remaining CPU.
    pool.excess = 0
    adjustPoolSize(step, backlogLengths, Number(canGrowPoolForQueues(step.state)))
    updateOverload(step, { isPoolFull: true, isOverloaded: true })
    if (settings.shedAfter !== never)
      shedConnections(step, backlogLengths, unservedCounts, waitingCount)
    return
  }
  // A kid that is idle or about to answer may soon take the remaining connections.
  const hasCapacitySoon = idleCount + orderedCount + overcommittableCount > 0
  if (hasCapacitySoon) waitingCount = 0
  // Overcommitted connections are not waiting, but they show that the pool needs another kid.
  const excess = idleCount > 0 ? 0 : pool.excess
  pool.excess = 0
  const isGrowing = adjustPoolSize(step, backlogLengths, waitingCount + excess)
  const { startingCount, lateFreeSlots } = poolSnapshot(step)
  const isFull = !hasCapacitySoon && startingCount === 0 && !isGrowing
  const { overload } = step.state
  if (isFull && waitingCount > 0) overload.unattendedSince ??= step.now
  else overload.unattendedSince = undefined
  const overCapacity = isFull ? waitingCount - lateFreeSlots : 0
  updateOverload(step, {
    isPoolFull: isFull && lateFreeSlots === 0,
    isOverloaded: overCapacity > 0,
  })
  if (shedDuringOutage(step, unservedCounts)) return
  if (overCapacity <= 0 && settings.shedAfter === never) return
  const isStalled = !isFull && waitingCount > 0 && isWaitingForReplacements(step.state)
  const maxCount = isStalled ? waitingCount - lateFreeSlots : overCapacity
  shedConnections(step, backlogLengths, unservedCounts, maxCount)
}
