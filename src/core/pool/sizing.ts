/** The end of every turn: sizes the pool, and decides whether to spawn for waiting connections, shed them or let them wait. */

import { addCanaryKid, needsCanaryKid, needsOldKid } from '../canary/canary.js'
import { endReload, letOneGo } from '../kids/generations.js'
import { stays } from '../kids/indexes.js'
import type { Kid } from '../kids/kid-record.js'
import { isBlocked } from '../kids/kid-states.js'
import { tellToLeave } from '../kids/leaving.js'
import { compareLoad } from '../kids/load.js'
import { replaceSoon } from '../kids/recycling.js'
import { firstRest } from '../kids/restart-budget.js'
import { addKid } from '../kids/stages.js'
import { mayGrowForQueues, queuedInKids } from '../listeners/newest-first.js'
import { noteOverload, shedBurst, waitedTooLong } from '../listeners/overload.js'
import { type State, wantsDepth } from '../scoreboard.js'
import type { CoreSettings } from '../settings.js'
import { census, type Step, wake } from '../step.js'
import { giveUp } from '../stopping.js'
import { isForking } from '../units/members.js'
import { isFrozen } from './freeze.js'
import { moreKidsNow, mostKids } from './memory.js'
import { hasTriedAll, mustWait } from './pace.js'
import { succeedsInPlace } from './places.js'
import { beginSecond, type KeptKids, keepsZero, needOf, noteIdle, wantsFewer } from './pool.js'

const never = Number.POSITIVE_INFINITY

/** Sizes the pool and handles overload. `unserved`: for each listener, how many waiting connections no order covers. */
export function sizeAndShed(
  step: Step,
  depths: readonly number[],
  unserved: readonly number[],
): void {
  const { settings, pool } = step.state
  const { idle, ordered, stretching, waiting: asked } = census(step)
  // Requests that wait in their kids cannot be ordered. But another kid helps them.
  let waiting = asked
  for (const left of unserved) waiting += left
  const queued = step.state.isNewestFirst ? queuedInKids(step.state) : 0
  if (queued > 0) {
    // Kids have free slots and take orders, but requests wait for their event loops. The pool grows
    // by one kid at a time, because each may use up the CPU that is left.
    pool.excess = 0
    sizePool(step, depths, Number(mayGrowForQueues(step.state)))
    noteOverload(step, { full: true, hopeless: true })
    if (settings.shedAfter !== never) shed(step, depths, unserved, waiting)
    return
  }
  // While a kid is idle or about to answer, it may soon take the rest.
  const isPatient = idle + ordered + stretching > 0
  if (isPatient) waiting = 0
  // Nobody waits for those, but the next kid may have a slot for them.
  const excess = idle > 0 ? 0 : pool.excess
  pool.excess = 0
  const grows = sizePool(step, depths, waiting + excess)
  const { pending, lateRoom } = census(step)
  const isFull = !isPatient && pending === 0 && !grows
  const { overload } = step.state
  if (isFull && waiting > 0) overload.unattendedSince ??= step.now
  else overload.unattendedSince = undefined
  const hopeless = isFull ? waiting - lateRoom : 0
  noteOverload(step, { full: isFull && lateRoom === 0, hopeless: hopeless > 0 })
  if (hopeless > 0 || settings.shedAfter !== never) shed(step, depths, unserved, hopeless)
}

/** Turns connections away for which there is no hope, at most `hopeless`: all, or only those that have waited too long. */
function shed(
  step: Step,
  depths: readonly number[],
  unserved: readonly number[],
  hopeless: number,
): void {
  const { state, now, effects } = step
  let left = Math.max(0, hopeless)
  state.listeners.forEach((listener, number) => {
    if (!wantsDepth(state, number, now)) return
    const most = Math.min(left, unserved[number] ?? 0)
    const old = waitedTooLong(step, listener, Math.max(0, depths[number] ?? 0))
    const wanted = state.settings.overload === 'abrupt' ? most : Math.min(old, most)
    const count = Math.min(wanted, shedBurst)
    if (count <= 0) return
    left -= count
    effects.push({ type: 'turnAway', listener: number, count }, { type: 'again' })
  })
}

/**
 * Spawns at most one kid a turn, because a spawn blocks the parent. Or lets one leave. Returns whether the pool may still
 * grow.
 */
function sizePool(step: Step, depths: readonly number[], unserved: number): boolean {
  const { state, now, effects } = step
  const { settings, pool } = state
  const { rhythm, lull } = pool
  // Until one kid has been up, failed kids are not replaced. If all first kids fail, the next would too.
  if (!pool.everUp && hasTriedAll(step)) {
    if (state.kids.size === 0) giveUp(step, depths)
    return false
  }
  if (spawnCanary(step)) return true
  if (isFrozen(state)) return false
  const { kept } = census(step)
  noteIdle(lull, kept.idle, now)
  const isNewSecond = now >= rhythm.ends
  if (isNewSecond) beginSecond(settings, kept, rhythm, now)
  const most = pool.memory === undefined ? settings.maxKids : mostKids(settings, pool.memory)
  const demand = { unserved, first: pool.firstKids }
  // Until a kid is up, nobody knows how many there will be.
  const isComplete = kept.staying >= most && pool.memory?.ofKid !== 0
  if (pool.memory !== undefined && !pool.saidShort && isComplete) {
    // Whether it would grow if there were more memory.
    pool.saidShort = needOf(settings, kept, demand, rhythm) === 'kid'
    if (pool.saidShort) {
      effects.push({ type: 'memoryShort', kids: kept.staying, memory: pool.memory })
    }
  }
  if (pool.firstKids > 0 && isComplete) {
    // The pool was made smaller meanwhile, or memory is short. A reload must not wait for kids that have no place in it.
    pool.firstKids = 0
    endReload(step)
  }
  const restsUntil = spawnsRestUntil(step)
  if (now < restsUntil) {
    wake(step, restsUntil)
    return awaitsSuccessor(step)
  }
  const need = needNow(step, unserved)
  if (need === 'kid') return spawn(step, unserved)
  if (need === 'patience') {
    if (succeedsInPlace(settings)) makePlace(step)
    wake(step, rhythm.ends)
    return awaitsSuccessor(step)
  }
  if (isNewSecond) shrink(step, kept)
  if (need === 'look' || census(step).hasOutgoing) wake(step, rhythm.ends)
  if (isForking(state)) return false
  if (settings.minSpare === 0 && kept.idle > 0 && kept.staying > settings.leastKids) {
    wake(step, Math.max(rhythm.ends, kept.idleSince + settings.idleTimeout))
  }
  // Report a full pool only together with an overload. For a moment, all kids may be blocked at any time.
  const isAnnounced = state.overload.announced !== undefined
  const isElastic = settings.leastKids < settings.maxKids
  if (kept.staying >= settings.maxKids && isAnnounced && isElastic && !pool.saidFull) {
    effects.push({ type: 'poolFull', kids: kept.staying })
    pool.saidFull = true
  }
  if (kept.staying < settings.maxKids / 2) pool.saidFull = false
  return kept.staying < most
}

/** Whether nobody serves until the next kid is up, because the old one had to leave first. Clients wait, and that is no overload. */
function awaitsSuccessor(step: Step): boolean {
  return succeedsInPlace(step.state.settings) && census(step).staying === 0
}

/** Lets an old kid go, so that its successor may start: one at a time, and the next when that successor is up. */
function makePlace(step: Step): void {
  const { staying, kept } = census(step)
  if (step.state.kids.size === staying && kept.pending === 0) letOneGo(step)
}

/**
 * Whether there is memory for one more process now. During a reload the kids that leave still have theirs. If the next kid does not
 * fit beside them, it waits until they have ended. But one may always start if nobody else comes or goes, or if none is left.
 */
function hasMemory(step: Step): boolean {
  const { kids, pool, generations, settings } = step.state
  // The reload began because there was room for all. Old kids wait for the last new one, so nobody ends before.
  if (settings.reloadStep === 'all' && generations.reload !== undefined) return true
  if (moreKidsNow(pool.memory, kids.size) > 0) return true
  const { staying, pending, kept } = census(step)
  return pending === 0 && (staying === kids.size || kept.staying === 0)
}

/**
 * Until when no kid may be spawned, because new ones have failed. If no kid is left to serve, one may try each second: the
 * next may be better, and nobody else is there.
 */
function spawnsRestUntil(step: Step): number {
  const { budget, faults, lastSpawn } = step.state.pool
  if (step.now < budget.restUntil) return budget.restUntil
  return census(step).staying > 0
    ? faults.restUntil
    : Math.min(faults.restUntil, lastSpawn + firstRest)
}

/** Returns whether a kid was spawned: there may have to be some time between two. */
function spawn(step: Step, unserved: number): boolean {
  const { state, now, effects } = step
  const { settings, pool } = state
  const { rhythm } = pool
  const gapEnds = pool.lastSpawn + settings.spawnGap
  if (now < gapEnds || !hasMemory(step)) {
    wake(step, now < gapEnds ? gapEnds : rhythm.ends)
    return false
  }
  const { number, index, generation, isPrimary } = addKid(step)
  if (pool.firstKids > 0) pool.firstKids--
  else if (rhythm.left > 0) rhythm.left--
  effects.push({ type: 'spawn', kid: number, index, generation, isPrimary })
  wake(step, rhythm.ends)
  if (needNow(step, unserved) === 'kid') effects.push({ type: 'again' })
  return true
}

/** Spawns the kid of a canary if it lacks one. It comes on top of the pool. */
function spawnCanary(step: Step): boolean {
  const { state, now, effects } = step
  const { canary } = state.generations
  if (canary === undefined || !needsCanaryKid(step)) return false
  if (!hasMemory(step)) {
    wake(step, now + firstRest)
    return false
  }
  const { number, index, generation, isPrimary } = addCanaryKid(step, canary)
  effects.push({ type: 'spawn', kid: number, index, generation, isPrimary }, { type: 'again' })
  return true
}

/** What the pool needs; `patience`: a kid, but a reload must not start it yet. */
function needNow(step: Step, unserved: number): ReturnType<typeof needOf> | 'patience' {
  const { settings, pool } = step.state
  if (isForking(step.state)) {
    // The pool is one unit, and the program decides how many workers that has.
    if (census(step).kept.staying > 0) return 'nothing'
    return mustWait(step, unserved) ? 'patience' : 'kid'
  }
  if (needsOldKid(step.state) && census(step).kept.staying === 0) return 'kid'
  const demand = { unserved, first: pool.firstKids }
  const most = pool.memory && mostKids(settings, pool.memory)
  const need = needOf(settings, census(step).kept, demand, pool.rhythm, most)
  return need === 'kid' && mustWait(step, unserved) ? 'patience' : need
}

/** Called once a second. Lets one kid leave if there is one too many, or if an outgoing kid is not needed. */
function shrink(step: Step, kept: KeptKids): void {
  const { settings, pool } = step.state
  if (kept.pending === 0 && pool.firstKids === 0) {
    letOneGo(step)
    endReload(step)
  }
  if (isForking(step.state)) return
  if (step.state.isNewestFirst || (needsOldKid(step.state) && kept.staying === 1)) return
  if (wantsFewer(settings, kept, pool.lull, step.now - kept.idleSince)) {
    const kid = coldest(step.state)
    // Do not retire a kid with detached connections merely because it is idle.
    const isFree = kid?.detached === 0 || kept.staying > settings.maxKids
    if (kid !== undefined && isFree) {
      tellToLeave(step, kid, 'retire')
      pool.lull.fewest--
      pool.lull.before--
    }
  } else if (!kept.hasZero && keepsZero(settings) && kept.staying >= settings.maxKids) {
    // The pool was made smaller while the kid with index 0 was leaving. There is no place for a new one, so replace another
    // kid.
    const kid = coldest(step.state)
    if (kid !== undefined) replaceSoon(kid, 'index')
  }
}

/**
 * Finds the kid to retire: the one that holds least, and among those the one that has been idle longest. Never
 * the kid with index 0, if the pool keeps one, or one that is blocked, which would have to hurry.
 */
function coldest({ kids, settings }: State): Kid | undefined {
  const mayGo = (kid: Kid) => stays(kid) && kid.stage !== 'pending' && !isBlocked(kid)
  const isKept = ({ index }: Kid) => index === 0 && keepsZero(settings)
  return [...kids.values()]
    .filter((kid) => mayGo(kid) && !isKept(kid))
    .sort((a, b) => compareLoad(a, b) || a.lastIdle - b.lastIdle)[0]
}

/** Adds or removes one kid, for TTIN and TTOU. In a fixed pool this changes the size, in an elastic one the maximum. */
export function resize({ state, effects }: Step, by: 1 | -1): void {
  const { canary } = state.generations
  state.settings = resized(state.settings, by)
  if (canary !== undefined) canary.settings = resized(canary.settings, by)
  effects.push({ type: 'resized', maxKids: state.settings.maxKids })
}

function resized(settings: CoreSettings, by: 1 | -1): CoreSettings {
  const maxKids = Math.max(1, settings.maxKids + by)
  const isFixed = settings.leastKids === settings.maxKids
  return { ...settings, maxKids, leastKids: isFixed ? maxKids : settings.leastKids }
}
