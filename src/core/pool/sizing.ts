/** Spawns and retires kids, so that the pool has the size that it needs. */

import { hasBeenUp } from '../kids/ending.js'
import type { Kid } from '../kids/kid-record.js'
import { markForReplacement } from '../kids/recycling.js'
import { minSpawnBackoffMs } from '../kids/restart-budget.js'
import { addKid } from '../kids/stages.js'
import { addCanaryKid, needsCanaryKid, needsOldKid } from '../rollout/canary.js'
import { isPoolHeldForMove } from '../rollout/moved-clients.js'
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
import {
  countStartableKids,
  findGrowthObstacle,
  handleGrowthObstacle,
  isAtMemoryLimit,
  maxPoolSize,
  recordGrowth,
} from './growth.js'
import {
  beginSizingInterval,
  getPoolNeed,
  mustKeepFirstIndex,
  type PoolCounts,
  type PoolNeed,
  recordIdleKids,
  sizingIntervalMs,
} from './pool.js'
import {
  listRemovableKids,
  mayHaveSurplusKids,
  retireKid,
  retireSurplusKids,
} from './retirement.js'
import { decideSizing, type SizingFacts } from './sizing-decision.js'
import { spawnBackoffEndsAt } from './spawn-backoff.js'
import { claimRoomForKid } from './spawn-room.js'

/**
 * Spawns or retires at most one kid per turn, because a spawn blocks the parent. Returns whether
 * the pool can still grow for the `unservedCount` connections; if not, they are an overload.
 */
export function adjustPoolSize(
  step: Step,
  backlogLengths: readonly number[],
  unservedCount: number,
): boolean {
  const { state } = step
  if (!state.pool.hasEverBeenUp && !superviseFirstStart(step, backlogLengths)) return false
  reportIfAllKidsFinished(step)
  if (spawnCanary(step) || step.hasRejectedRelease || isPoolHeldForMove(step, unservedCount))
    return true
  if (!isFrozen(state)) return sizeRunningPool(step, unservedCount)
  if (state.pool.thawsOnStart && state.rollout === undefined) spawnProbeKid(step, unservedCount)
  return false
}

/** Gathers the facts, decides once, and acts. Returns whether the pool can still grow. */
function sizeRunningPool(step: Step, unservedCount: number): boolean {
  const { state, now } = step
  const { settings, pool } = state
  const { memberCounts } = poolSnapshot(step)
  recordIdleKids(pool.idleLowWater, memberCounts.idleCount, now)
  const isNewInterval = now >= pool.spawnRate.endsAt
  if (isNewInterval) beginSizingInterval(settings, memberCounts, pool.spawnRate, now)

  const facts = gatherSizingFacts(step, unservedCount)
  const action = decideSizing(facts)

  if (facts.need !== 'kid') pool.establishedSize = memberCounts.stayingCount
  if (facts.obstacle !== undefined) handleGrowthObstacle(step, facts.obstacle)
  dropInitialKidsThatDoNotFit(step)
  switch (action) {
    case 'spawn':
      return trySpawnKid(step, unservedCount)
    case 'back off':
      scheduleTurn(step, spawnBackoffEndsAt(step))
      return isWaitingForSuccessor(step)
    case 'throttle':
      if (replacesInPlace(settings)) makeRoomForSuccessor(step)
      scheduleTurn(step, pool.spawnRate.endsAt)
      return isWaitingForSuccessor(step)
    case 'maintain':
      if (isNewInterval) shrinkPool(step, memberCounts)
      scheduleNextCheck(step, facts, memberCounts)
      reportFullPool(step, memberCounts)
      // Clients for which the pool could start kids are no overload, although it chooses not to.
      if (facts.obstacle === 'cores') return Math.max(1, unservedCount) <= countStartableKids(step)
      return facts.obstacle === undefined && hasRoomToGrow(state, memberCounts)
  }
}

/** Changes nothing. This runs in every turn, so it looks further only if a kid is needed. */
function gatherSizingFacts(step: Step, unservedCount: number): SizingFacts {
  const need = currentPoolNeed(step, unservedCount)
  const isBackingOff = step.now < spawnBackoffEndsAt(step)
  if (need !== 'kid') return { need, isBackingOff, isThrottled: false, obstacle: undefined }
  const isThrottled =
    !lacksOldKid(step) && !isAtMemoryLimit(step) && mustDelaySpawn(step, unservedCount)
  const obstacle = isThrottled ? undefined : findGrowthObstacle(step)
  return { need, isBackingOff, isThrottled, obstacle }
}

/** What the pool needs, whether or not the machine has room for it. */
function currentPoolNeed(step: Step, unservedCount: number): PoolNeed {
  const { state } = step
  const { settings, pool } = state
  const { memberCounts } = poolSnapshot(step)
  // Such a pool is one unit, and the app decides how many workers that has.
  if (doesAppFork(state))
    return memberCounts.stayingCount === 0 && remainingPoolSize(state) > 0 ? 'kid' : 'nothing'
  if (lacksOldKid(step)) return 'kid'
  const demand = { unservedConnections: unservedCount, initialKidsLeft: pool.initialKidsLeft }
  const maxSize = pool.memory === undefined ? remainingPoolSize(state) : settings.maxKids
  return getPoolNeed(settings, memberCounts, demand, pool.spawnRate, maxSize)
}

/** Whether a canary has no kid of the old release to be compared with. */
function lacksOldKid(step: Step): boolean {
  const isEmpty = poolSnapshot(step).memberCounts.stayingCount === 0
  return isEmpty && needsOldKid(step.state) && !doesAppFork(step.state)
}

function hasRoomToGrow(state: State, { stayingCount }: PoolCounts): boolean {
  return !doesAppFork(state) && stayingCount < maxPoolSize(state)
}

/** If the pool was shrunk or memory is short, a reload must not wait for its remaining kids. */
function dropInitialKidsThatDoNotFit(step: Step): void {
  const { pool } = step.state
  // The memory-based limit is only a guess until a kid is up.
  if (pool.initialKidsLeft === 0 || pool.memory?.kidAverageBytes === 0) return
  if (poolSnapshot(step).memberCounts.stayingCount < maxPoolSize(step.state)) return
  pool.initialKidsLeft = 0
  finishReloadIfDone(step)
}

function scheduleNextCheck(step: Step, { need }: SizingFacts, counts: PoolCounts): void {
  const { settings, pool } = step.state
  const { endsAt } = pool.spawnRate
  if (need !== 'nothing' || poolSnapshot(step).hasKidToReplace || mayHaveSurplusKids(step))
    scheduleTurn(step, endsAt)
  // Only an on-demand pool has a finite `longestIdleSince`.
  if (counts.stayingCount > settings.minKids && !doesAppFork(step.state))
    scheduleTurn(step, Math.max(endsAt, counts.longestIdleSince + settings.idleTimeout))
}

/** Reports only during an overload, because all kids may be blocked briefly at any time. */
function reportFullPool({ state, effects }: Step, { stayingCount }: PoolCounts): void {
  const { pool, overload } = state
  const { minKids, maxKids } = state.settings
  if (stayingCount < maxKids / 2) pool.poolFullReported = false
  if (stayingCount < maxKids || minKids >= maxKids || doesAppFork(state)) return
  if (overload.reportedSince === undefined || pool.poolFullReported) return
  effects.push({ type: 'poolFull', kids: stayingCount })
  pool.poolFullReported = true
}

/**
 * Tests whether the code of a frozen pool starts by now. This waits until the pool needs a kid,
 * because each attempt runs the app's startup code and logs its error.
 */
function spawnProbeKid(step: Step, unservedCount: number): void {
  const { state } = step
  const { memberCounts, hasKidToReplace } = poolSnapshot(step)
  const needsSuccessor =
    hasKidToReplace &&
    !replacesInPlace(state.settings) &&
    memberCounts.stayingCount < maxPoolSize(state)
  const { need, isBackingOff, isThrottled, obstacle } = gatherSizingFacts(step, unservedCount)
  if (obstacle !== undefined) handleGrowthObstacle(step, obstacle)
  if (!needsSuccessor && (need !== 'kid' || isThrottled || obstacle !== undefined)) return
  // A kid that is failing counts until it is reaped, because only then does the backoff grow.
  if (![...state.kids.values()].every(hasBeenUp)) return
  if (isBackingOff) scheduleTurn(step, spawnBackoffEndsAt(step))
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
  const { kids } = step.state
  const { stayingCount, memberCounts } = poolSnapshot(step)
  if (kids.size > stayingCount || memberCounts.startingCount > 0) return
  // Short jobs must not take all kids out of service at once, nor a long one hold up the others.
  const isAboutToDrain = ({ lastJob }: Kid) =>
    lastJob !== undefined && step.now < lastJob.since + sizingIntervalMs
  if (![...kids.values()].some(isAboutToDrain)) drainOneReplacedKid(step)
}

/**
 * Spawns a kid, unless the minimum spawn interval or memory prevents it. Returns whether it did.
 */
function trySpawnKid(step: Step, unservedCount: number): boolean {
  const { state, now, effects } = step
  const { settings, pool } = state
  const { spawnRate } = pool
  // A frozen pool begins no new interval.
  const recheckAt = spawnRate.endsAt > now ? spawnRate.endsAt : now + sizingIntervalMs
  const gapEnds = pool.lastSpawnAt + settings.minSpawnIntervalMs
  if (now < gapEnds || !claimRoomForKid(step, state.generations.current)) {
    scheduleTurn(step, now < gapEnds ? gapEnds : recheckAt)
    return false
  }
  recordGrowth(step)
  const kid = addKid(step)
  const { number, index, generation, isPrimary } = kid
  const size = poolSnapshot(step).memberCounts.stayingCount
  kid.enlargesPool = size > pool.establishedSize
  if (kid.enlargesPool) pool.establishedSize = size
  if (pool.initialKidsLeft > 0) pool.initialKidsLeft--
  else if (spawnRate.left > 0) spawnRate.left--
  effects.push({ type: 'spawn', kid: number, index, generation, isPrimary })
  scheduleTurn(step, recheckAt)
  const next = gatherSizingFacts(step, unservedCount)
  if (next.need === 'kid' && !next.isThrottled && next.obstacle !== 'memory')
    effects.push({ type: 'again' })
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
