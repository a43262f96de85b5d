/** Holds back a pool that lacks idle kids, if another kid would not help or would not fit. */

import type { State } from '../state.js'
import { poolSnapshot, type Step } from '../step.js'
import { remainingPoolSize } from './auto-restart.js'
import { areCoresFull, watchFullCores } from './full-cores.js'
import {
  areKidsFullOfWaitingRequests,
  keepSamplingLoad,
  wouldAnotherKidHelp,
} from './load-sampling.js'
import { maxKidsForMemory } from './memory.js'
import { lacksRequiredKid } from './pool.js'
import { hasSurplusKids, returnSurplusKids } from './retirement.js'
import type { GrowthObstacle } from './sizing-decision.js'

/**
 * Why the pool may not have the kid that `getPoolNeed` asks for, if at all. The machine's limits
 * come last, so that they are reported only if the pool would otherwise grow.
 */
export function findGrowthObstacle(step: Step): GrowthObstacle | undefined {
  const { settings, pool } = step.state
  if (isGrowth(step)) {
    const size = poolSnapshot(step).memberCounts.stayingCount
    // Above `maxSpare`, a successor for which there is no load would be retired again.
    const isReplacement = size < Math.min(pool.reachedSize, settings.maxSpare)
    if (settings.growsWithLoad && !isReplacement && !wouldAnotherKidHelp(step, size)) return 'load'
    if (hasSurplusKids(step)) return 'surplus'
    if (settings.stopsAtFullCores && !isReplacement && areCoresFull(step, size)) return 'cores'
    // The tasks of one more kid stay free, for a reload and for the app's child processes.
    if (size + 1 >= pool.kidsThatFitTasks) return 'tasks'
  }
  return isAtMemoryLimit(step) ? 'memory' : undefined
}

/** Does what takes the place of the spawn. Each limit is reported once. */
export function handleGrowthObstacle(step: Step, obstacle: GrowthObstacle): void {
  const { pool } = step.state
  const kids = poolSnapshot(step).memberCounts.stayingCount
  switch (obstacle) {
    case 'load':
      keepSamplingLoad(step)
      if (pool.waitingRequestsReported || !areKidsFullOfWaitingRequests(step)) break
      // The report advises minSpare, which adds no kid at the limit of memory or tasks.
      if (countStartableKids(step) === 0) break
      step.effects.push({ type: 'waitingRequests', kids })
      pool.waitingRequestsReported = true
      break
    case 'surplus':
      returnSurplusKids(step)
      break
    case 'cores':
      watchFullCores(step)
      break
    case 'tasks':
      if (!pool.tasksShortReported) step.effects.push({ type: 'tasksShort', kids })
      pool.tasksShortReported = true
      break
    case 'memory':
      // The limit is only a guess until a kid is up.
      if (pool.memoryShortReported || !pool.memory?.kidAverageBytes) break
      step.effects.push({ type: 'memoryShort', kids, memory: pool.memory })
      pool.memoryShortReported = true
  }
}

/** `maxKids`, or less if memory is short or if kids have exited that are not replaced. */
export function maxPoolSize(state: State): number {
  const { settings, pool } = state
  return pool.memory === undefined
    ? remainingPoolSize(state)
    : maxKidsForMemory(settings, pool.memory)
}

/** How many more kids the options and the machine allow. */
export function countStartableKids(step: Step): number {
  const maxSize = Math.min(maxPoolSize(step.state), step.state.pool.kidsThatFitTasks - 1)
  return Math.max(0, maxSize - poolSnapshot(step).memberCounts.stayingCount)
}

/** Whether the pool is limited by memory, and has all the kids that fit. */
export function isAtMemoryLimit(step: Step): boolean {
  const size = poolSnapshot(step).memberCounts.stayingCount
  return step.state.pool.memory !== undefined && size >= maxPoolSize(step.state)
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
