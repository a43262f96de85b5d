/**
 * The last part of every turn: resizes the pool, and decides whether waiting connections cause a
 * spawn, are shed or keep waiting.
 */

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

/**
 * Sizes the pool and handles overload. `unserved` has, per listener, the waiting connections that
 * no order covers.
 */
export function sizeAndShed(
  step: Step,
  depths: readonly number[],
  unserved: readonly number[],
): void {
  const { settings, pool } = step.state
  const { idle, ordered, stretching, waiting: asked } = census(step)
  // Requests waiting inside kids cannot be ordered elsewhere, but another kid still relieves them.
  let waiting = asked
  for (const left of unserved) waiting += left
  const queued = step.state.isNewestFirst ? queuedInKids(step.state) : 0
  if (queued > 0) {
    // Kids have free slots and take orders, but requests wait for their event loops. Grow by one
    // kid at a time, because each may use up the remaining CPU.
    pool.excess = 0
    sizePool(step, depths, Number(mayGrowForQueues(step.state)))
    noteOverload(step, { full: true, hopeless: true })
    if (settings.shedAfter !== never) shed(step, depths, unserved, waiting)
    return
  }
  // A kid that is idle or about to answer may soon take the remaining connections.
  const isPatient = idle + ordered + stretching > 0
  if (isPatient) waiting = 0
  // Overcommitted connections are not waiting, but they show that the pool needs another kid.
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

/**
 * Sheds up to `overCapacity` connections: all with `overload: 'abrupt'`, else those older than
 * shedAfter.
 */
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
 * Spawns or retires at most one kid per turn, because a spawn blocks the parent. Returns whether
 * the pool can still grow.
 */
function sizePool(step: Step, depths: readonly number[], unserved: number): boolean {
  const { state, now, effects } = step
  const { settings, pool } = state
  const { rhythm, lull } = pool
  // Until one kid has been up, failed kids are not replaced: if all initial kids fail, so would the
  // next.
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
  // The memory-based limit is only a guess until a kid is up.
  const isComplete = kept.staying >= most && pool.memory?.ofKid !== 0
  if (pool.memory !== undefined && !pool.saidShort && isComplete) {
    // Report the shortage only if the pool would grow without the memory limit.
    pool.saidShort = needOf(settings, kept, demand, rhythm) === 'kid'
    if (pool.saidShort) {
      effects.push({ type: 'memoryShort', kids: kept.staying, memory: pool.memory })
    }
  }
  if (pool.firstKids > 0 && isComplete) {
    // The pool was shrunk, or memory is short. A reload must not wait for kids that do not fit.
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
  // Report a full pool only during an overload, because all kids may be blocked briefly at any
  // time.
  const isAnnounced = state.overload.announced !== undefined
  const isElastic = settings.leastKids < settings.maxKids
  if (kept.staying >= settings.maxKids && isAnnounced && isElastic && !pool.saidFull) {
    effects.push({ type: 'poolFull', kids: kept.staying })
    pool.saidFull = true
  }
  if (kept.staying < settings.maxKids / 2) pool.saidFull = false
  return kept.staying < most
}

/**
 * Whether an in-place replacement has left no kid serving. Clients wait, but that is not an
 * overload.
 */
function awaitsSuccessor(step: Step): boolean {
  return succeedsInPlace(step.state.settings) && census(step).staying === 0
}

/**
 * Drains one old kid so that its successor can start. The next follows when that successor is up.
 */
function makePlace(step: Step): void {
  const { staying, kept } = census(step)
  if (step.state.kids.size === staying && kept.pending === 0) letOneGo(step)
}

/**
 * Whether there is memory for another process now. During a reload, draining kids still use theirs,
 * so a kid that does not fit waits until they have exited. A spawn is always allowed if no kid is
 * starting and either none is draining or the pool is empty.
 */
function hasMemory(step: Step): boolean {
  const { kids, pool, generations, settings } = step.state
  // Memory for all new kids was checked up front. Old kids wait for the last new one, so none exits
  // sooner.
  if (settings.reloadStep === 'all' && generations.reload !== undefined) return true
  if (moreKidsNow(pool.memory, kids.size) > 0) return true
  const { staying, pending, kept } = census(step)
  return pending === 0 && (staying === kids.size || kept.staying === 0)
}

/**
 * When the restart backoff ends. If no kid is left serving, the fault backoff is capped at one
 * second, because the next kid may work and clients have no alternative.
 */
function spawnsRestUntil(step: Step): number {
  const { budget, faults, lastSpawn } = step.state.pool
  if (step.now < budget.restUntil) return budget.restUntil
  return census(step).staying > 0
    ? faults.restUntil
    : Math.min(faults.restUntil, lastSpawn + firstRest)
}

/**
 * Spawns a kid, unless the minimum spawn interval or memory prevents it. Returns whether it did.
 */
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

/** Spawns the canary's kid if it needs one. That kid does not count in the pool size. */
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

/** What the pool needs now. `patience` means that it needs a kid, but the spawn is throttled. */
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

/** Drains one kid if the pool is too large or a marked kid is not needed. Runs once per second. */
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
    // The pool was shrunk while the kid with index 0 was draining. There is no room for a new one,
    // so replace another kid.
    const kid = coldest(step.state)
    if (kid !== undefined) replaceSoon(kid, 'index')
  }
}

/**
 * Picks the kid to retire: the least loaded, and among equals the one idle longest. Never picks a
 * blocked kid, which would have to finish within the drain timeout, or index 0 if the pool
 * guarantees it.
 */
function coldest({ kids, settings }: State): Kid | undefined {
  const mayGo = (kid: Kid) => stays(kid) && kid.stage !== 'pending' && !isBlocked(kid)
  const isKept = ({ index }: Kid) => index === 0 && keepsZero(settings)
  return [...kids.values()]
    .filter((kid) => mayGo(kid) && !isKept(kid))
    .sort((a, b) => compareLoad(a, b) || a.lastIdle - b.lastIdle)[0]
}

/**
 * Adds or removes one kid (SIGTTIN, SIGTTOU). Changes the size of a fixed pool, or the maximum of
 * an elastic one.
 */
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
