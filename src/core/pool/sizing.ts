/** Spawns and retires kids, so that the pool has the size that it needs. */

import { markForReplacement } from '../kids/recycling.js'
import { minSpawnBackoffMs } from '../kids/restart-budget.js'
import { addKid } from '../kids/stages.js'
import { addCanaryKid, needsCanaryKid, needsOldKid } from '../rollout/canary.js'
import { drainOneReplacedKid, finishReloadIfDone } from '../rollout/rollout.js'
import { mustDelaySpawn } from '../rollout/spawn-throttle.js'
import { replacesInPlace } from '../rollout/strategies.js'
import type { CoreSettings } from '../settings.js'
import type { State } from '../state.js'
import { poolSnapshot, type Step, scheduleTurn } from '../step.js'
import { doesAppFork } from '../units/members.js'
import { remainingPoolSize, reportIfAllKidsFinished } from './auto-restart.js'
import { superviseFirstStart } from './first-start.js'
import { isFrozen } from './freeze.js'
import { mayAddKid, recordGrowth } from './growth.js'
import { maxKidsForMemory } from './memory.js'
import {
  beginSizingInterval,
  getPoolNeed,
  mustKeepFirstIndex,
  type PoolCounts,
  recordIdleKids,
} from './pool.js'
import {
  listRemovableKids,
  mayHaveSurplusKids,
  retireKid,
  retireSurplusKids,
} from './retirement.js'
import { spawnBackoffEndsAt } from './spawn-backoff.js'
import { claimRoomForKid } from './spawn-room.js'

/**
 * Spawns or retires at most one kid per turn, because a spawn blocks the parent. Returns whether
 * the pool can still grow.
 */
export function adjustPoolSize(
  step: Step,
  backlogLengths: readonly number[],
  unservedCount: number,
): boolean {
  const { state, now, effects } = step
  const { settings, pool } = state
  const { spawnRate, idleLowWater } = pool
  if (!pool.hasEverBeenUp && !superviseFirstStart(step, backlogLengths)) return false
  reportIfAllKidsFinished(step)
  if (spawnCanary(step)) return true
  if (isFrozen(state)) {
    if (pool.thawsOnStart && state.rollout === undefined) spawnProbeKid(step, unservedCount)
    return false
  }
  const { memberCounts } = poolSnapshot(step)
  recordIdleKids(idleLowWater, memberCounts.idleCount, now)
  const isNewInterval = now >= spawnRate.endsAt
  if (isNewInterval) beginSizingInterval(settings, memberCounts, spawnRate, now)
  const maxSize = maxPoolSize(state)
  const demand = { unservedConnections: unservedCount, initialKidsLeft: pool.initialKidsLeft }
  // The memory-based limit is only a guess until a kid is up.
  const isComplete = memberCounts.stayingCount >= maxSize && pool.memory?.kidAverageBytes !== 0
  if (pool.memory !== undefined && !pool.memoryShortReported && isComplete) {
    // Report the shortage only if the pool would grow without the memory limit.
    pool.memoryShortReported =
      getPoolNeed(settings, memberCounts, demand, spawnRate) === 'kid' && mayAddKid(step)
    if (pool.memoryShortReported) {
      effects.push({ type: 'memoryShort', kids: memberCounts.stayingCount, memory: pool.memory })
    }
  }
  if (pool.initialKidsLeft > 0 && isComplete) {
    // The pool was shrunk, or memory is short. A reload must not wait for kids that do not fit.
    pool.initialKidsLeft = 0
    finishReloadIfDone(step)
  }
  const backoffEndsAt = spawnBackoffEndsAt(step)
  if (now < backoffEndsAt) {
    scheduleTurn(step, backoffEndsAt)
    return isWaitingForSuccessor(step)
  }
  const need = currentPoolNeed(step, unservedCount)
  const isHeldBack = need === 'kid' && !mayAddKid(step)
  if (need === 'kid' && !isHeldBack) return trySpawnKid(step, unservedCount)
  if (need === 'throttled') {
    if (replacesInPlace(settings)) makeRoomForSuccessor(step)
    scheduleTurn(step, spawnRate.endsAt)
    return isWaitingForSuccessor(step)
  }
  if (isNewInterval) shrinkPool(step, memberCounts)
  if (need === 'recheck' || poolSnapshot(step).hasKidToReplace || mayHaveSurplusKids(step))
    scheduleTurn(step, spawnRate.endsAt)
  if (doesAppFork(state)) return false
  if (
    settings.minSpare === 0 &&
    memberCounts.idleCount > 0 &&
    memberCounts.stayingCount > settings.minKids
  ) {
    scheduleTurn(
      step,
      Math.max(spawnRate.endsAt, memberCounts.longestIdleSince + settings.idleTimeout),
    )
  }
  // Report a full pool only during an overload, because all kids may be blocked briefly at any
  // time.
  const isAnnounced = state.overload.reportedSince !== undefined
  const isElastic = settings.minKids < settings.maxKids
  if (
    memberCounts.stayingCount >= settings.maxKids &&
    isAnnounced &&
    isElastic &&
    !pool.poolFullReported
  ) {
    effects.push({ type: 'poolFull', kids: memberCounts.stayingCount })
    pool.poolFullReported = true
  }
  if (memberCounts.stayingCount < settings.maxKids / 2) pool.poolFullReported = false
  return memberCounts.stayingCount < maxSize && !isHeldBack
}

/**
 * Tests whether the code of a frozen pool starts by now. This waits until the pool needs a kid,
 * because each attempt runs the app's startup code and logs its error.
 */
function spawnProbeKid(step: Step, unservedCount: number): void {
  const { state, now } = step
  const { memberCounts, hasKidToReplace } = poolSnapshot(step)
  const needsSuccessor =
    hasKidToReplace &&
    !replacesInPlace(state.settings) &&
    memberCounts.stayingCount < maxPoolSize(state)
  if (!needsSuccessor && (currentPoolNeed(step, unservedCount) !== 'kid' || !mayAddKid(step)))
    return
  // A kid that is failing counts until it is reaped, because only then does the backoff grow.
  if ([...state.kids.values()].some(({ slots }) => slots === 0)) return
  const backoffEndsAt = spawnBackoffEndsAt(step)
  if (now < backoffEndsAt) scheduleTurn(step, backoffEndsAt)
  else trySpawnKid(step, unservedCount)
}

/**
 * Whether an in-place replacement has left no kid serving. Clients wait, but that is not an
 * overload.
 */
function isWaitingForSuccessor(step: Step): boolean {
  return replacesInPlace(step.state.settings) && poolSnapshot(step).stayingCount === 0
}

/**
 * Drains one old kid so that its successor can start. The next follows when that successor is up.
 */
function makeRoomForSuccessor(step: Step): void {
  const { stayingCount, memberCounts } = poolSnapshot(step)
  if (step.state.kids.size === stayingCount && memberCounts.startingCount === 0)
    drainOneReplacedKid(step)
}

/**
 * Spawns a kid, unless the minimum spawn interval or memory prevents it. Returns whether it did.
 */
function trySpawnKid(step: Step, unservedCount: number): boolean {
  const { state, now, effects } = step
  const { settings, pool } = state
  const { spawnRate } = pool
  const gapEnds = pool.lastSpawnAt + settings.minSpawnIntervalMs
  if (now < gapEnds || !claimRoomForKid(step, state.generations.current)) {
    scheduleTurn(step, now < gapEnds ? gapEnds : spawnRate.endsAt)
    return false
  }
  recordGrowth(step)
  const { number, index, generation, isPrimary } = addKid(step)
  if (pool.initialKidsLeft > 0) pool.initialKidsLeft--
  else if (spawnRate.left > 0) spawnRate.left--
  effects.push({ type: 'spawn', kid: number, index, generation, isPrimary })
  scheduleTurn(step, spawnRate.endsAt)
  if (currentPoolNeed(step, unservedCount) === 'kid') effects.push({ type: 'again' })
  return true
}

/** Spawns the canary's kid if it needs one. That kid does not count in the pool size. */
function spawnCanary(step: Step): boolean {
  const { state, now, effects } = step
  const { rollout } = state
  if (rollout?.canary === undefined || !needsCanaryKid(step)) return false
  if (!claimRoomForKid(step, rollout.generation)) {
    scheduleTurn(step, now + minSpawnBackoffMs)
    return false
  }
  const { number, index, generation, isPrimary } = addCanaryKid(step, rollout, rollout.canary)
  effects.push({ type: 'spawn', kid: number, index, generation, isPrimary }, { type: 'again' })
  return true
}

/** `maxKids`, or less if memory is short or if kids have exited that are not replaced. */
function maxPoolSize(state: State): number {
  const { settings, pool } = state
  return pool.memory === undefined
    ? remainingPoolSize(state)
    : maxKidsForMemory(settings, pool.memory)
}

/** What the pool needs now. `throttled` means that it needs a kid, but the spawn is throttled. */
function currentPoolNeed(
  step: Step,
  unservedCount: number,
): ReturnType<typeof getPoolNeed> | 'throttled' {
  const { settings, pool } = step.state
  if (doesAppFork(step.state)) {
    // The pool is one unit, and the app decides how many workers that has.
    if (poolSnapshot(step).memberCounts.stayingCount > 0 || remainingPoolSize(step.state) <= 0)
      return 'nothing'
    return mustDelaySpawn(step, unservedCount) ? 'throttled' : 'kid'
  }
  if (needsOldKid(step.state) && poolSnapshot(step).memberCounts.stayingCount === 0) return 'kid'
  const demand = { unservedConnections: unservedCount, initialKidsLeft: pool.initialKidsLeft }
  const maxSize = maxPoolSize(step.state)
  const need = getPoolNeed(
    settings,
    poolSnapshot(step).memberCounts,
    demand,
    pool.spawnRate,
    maxSize,
  )
  return need === 'kid' && mustDelaySpawn(step, unservedCount) ? 'throttled' : need
}

/** Drains one kid if the pool is too large or a marked kid is not needed. Runs once per second. */
function shrinkPool(step: Step, kept: PoolCounts): void {
  const { settings, pool } = step.state
  if (kept.startingCount === 0 && pool.initialKidsLeft === 0) {
    drainOneReplacedKid(step)
    finishReloadIfDone(step)
  }
  if (doesAppFork(step.state)) return
  if (step.state.isNewestFirst || (needsOldKid(step.state) && kept.stayingCount === 1)) return
  if (kept.stayingCount > settings.maxKids) {
    // The user has lowered the limit, so even a kid with clients must go.
    const [kid] = listRemovableKids(step.state)
    if (kid !== undefined) retireKid(step, kid)
  } else if (
    !kept.hasIndexZero &&
    mustKeepFirstIndex(settings) &&
    kept.stayingCount >= settings.maxKids
  ) {
    // The pool was shrunk while the kid with index 0 was draining. There is no room for a new one,
    // so replace another kid.
    const [kid] = listRemovableKids(step.state)
    if (kid !== undefined) markForReplacement(kid, 'index')
  } else retireSurplusKids(step, kept)
}

/**
 * Adds or removes one kid (SIGTTIN, SIGTTOU). Changes the size of a fixed pool, or the maximum of
 * an elastic one.
 */
export function resizePoolByOne({ state, effects }: Step, by: 1 | -1): void {
  const { rollout } = state
  state.settings = resizeSettings(state.settings, by)
  if (rollout !== undefined) rollout.settings = resizeSettings(rollout.settings, by)
  effects.push({ type: 'resized', maxKids: state.settings.maxKids })
}

function resizeSettings(settings: CoreSettings, by: 1 | -1): CoreSettings {
  const maxKids = Math.max(1, settings.maxKids + by)
  const isFixed = settings.minKids === settings.maxKids
  return { ...settings, maxKids, minKids: isFixed ? maxKids : settings.minKids }
}
