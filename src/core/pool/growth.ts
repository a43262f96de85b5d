/** Holds back a pool that lacks idle kids, if another kid would not help or would not fit. */

import { poolSnapshot, type Step } from '../step.js'
import { wouldAnotherKidHelp } from './load-sampling.js'
import { lacksRequiredKid } from './pool.js'
import { returnSurplusKids } from './retirement.js'

/** Whether the pool may have the kid that `getPoolNeed` asks for. */
export function mayAddKid(step: Step): boolean {
  const { settings, pool } = step.state
  if (!isGrowth(step)) return true
  const size = poolSnapshot(step).memberCounts.stayingCount
  // Above `maxSpare`, a successor for which there is no load would be retired again.
  const isReplacement = size < Math.min(pool.reachedSize, settings.maxSpare)
  if (settings.growsWithLoad && !isReplacement && !wouldAnotherKidHelp(step, size)) return false
  if (returnSurplusKids(step)) return false
  // The tasks of one more kid stay free, for a reload and for the app's child processes.
  if (size + 1 < pool.kidsThatFitTasks) return true
  if (!pool.tasksShortReported) step.effects.push({ type: 'tasksShort', kids: size })
  pool.tasksShortReported = true
  return false
}

/** Call this before a spawn. Refilling the pool after an exit is not recorded as growth. */
export function recordGrowth(step: Step): void {
  const { settings, pool } = step.state
  const size = poolSnapshot(step).memberCounts.stayingCount + 1
  if (size <= pool.reachedSize) return
  pool.reachedSize = size
  if (isGrowth(step))
    pool.lastGrowth = { size, load: settings.growsWithLoad ? pool.load.latest : undefined }
}

function isGrowth(step: Step): boolean {
  const { settings, pool } = step.state
  const { memberCounts } = poolSnapshot(step)
  return (
    memberCounts.stayingCount > 0 && !lacksRequiredKid(settings, memberCounts, pool.initialKidsLeft)
  )
}
