/** Chooses and retires the kids that a pool has too many. */

import { MAX_RETIRE_DELAY_MS } from '../../protocol/limits.js'
import { RETIRING } from '../../protocol/statuses.js'
import type { Kid } from '../kids/kid-record.js'
import { isBlocked } from '../kids/kid-states.js'
import { compareLoad } from '../kids/load-comparison.js'
import { isPoolMember } from '../kids/pool-indexes.js'
import { drainKid } from '../kids/termination.js'
import type { State } from '../state.js'
import { poolSnapshot, type Step } from '../step.js'
import { tryCountUnreadNotice } from '../unread-notices.js'
import { minSizeForLoad, refreshLoadSample } from './load-sampling.js'
import { mustKeepFirstIndex, type PoolCounts, shouldShrinkPool } from './pool.js'

/**
 * A kid is marked as surplus once per second. The mark expires, so the kid returns to service
 * whenever the pool stops shrinking, as in an overload or a freeze.
 */
const surplusMarkMs = 1_500
/** After this long without a `retire`, the pool has needed the kid, so that time begins anew. */
const retirePauseMs = 300_000

/** Whether the pool is so large that its load must be watched. */
export function mayHaveSurplusKids(step: Step): boolean {
  const { measuresLoad, minSpare, maxSpare } = step.state.settings
  return measuresLoad && minSpare > 0 && poolSnapshot(step).memberCounts.stayingCount > maxSpare
}

/** Retires a kid if the pool has too many, and lets the other surplus kids run empty. */
export function retireSurplusKids(step: Step, counts: PoolCounts): void {
  const { settings, pool } = step.state
  const surplusCount = countSurplusKids(step, counts)
  if (surplusCount !== undefined) markSurplusKids(step, surplusCount)
  const shouldShrink =
    settings.growsWithLoad && surplusCount !== undefined
      ? surplusCount > 0
      : shouldShrinkPool(settings, counts, pool.idleLowWater, step.now - counts.longestIdleSince)
  if (shouldShrink) retireSpareKid(step)
}

/** How many kids neither the load nor `maxSpare` asks for; undefined if that is not measured. */
function countSurplusKids(
  step: Step,
  { stayingCount, startingCount }: PoolCounts,
): number | undefined {
  if (!mayHaveSurplusKids(step) || startingCount > 0) return undefined
  refreshLoadSample(step)
  const minSize = minSizeForLoad(step.state)
  if (minSize === undefined) return undefined
  const { growsWithLoad, maxSpare } = step.state.settings
  const { currentMin, previousMin } = step.state.pool.idleLowWater
  // Without a limit on slots, a kid that is not idle may still have room for any number of clients.
  const spareCount = growsWithLoad ? stayingCount : Math.min(currentMin, previousMin)
  return Math.max(0, Math.min(spareCount - maxSpare, stayingCount - minSize))
}

/**
 * The least loaded kid gets the next client, so under steady traffic none is ever empty. A surplus
 * kid is therefore the last choice for orders, and closes keep-alive connections with their
 * responses. It has no deadline.
 */
function markSurplusKids({ state, now, effects }: Step, count: number): void {
  const candidates = listRemovableKids(state)
    .filter(({ hasSessions }) => !hasSessions)
    .sort((a, b) => Number(now < b.surplusUntil) - Number(now < a.surplusUntil))
  for (const kid of candidates.slice(0, count)) {
    kid.surplusUntil = now + surplusMarkMs
    if (kid.held + kid.parked > 0 && tryCountUnreadNotice(kid))
      effects.push({ type: 'rebalance', kid: kid.number })
  }
}

/** Whether any kid is marked to run empty. */
export function hasSurplusKids({ state, now }: Step): boolean {
  for (const kid of state.kids.values()) if (now < kid.surplusUntil) return true
  return false
}

/** Returns the surplus kids to service, in place of a spawn. */
export function returnSurplusKids({ state, effects }: Step): void {
  for (const kid of state.kids.values()) kid.surplusUntil = 0
  effects.push({ type: 'again' })
}

/**
 * Retires one spare kid, if that disconnects nobody.
 *
 * A parked connection may be an idle keep-alive connection, but also a quiet subscriber or a
 * relayed download, and it may resume at any moment. Only its kid knows, so that kid is sent
 * `retire` and decides. It declines by not answering, as does a kid that does not know the command.
 * The kid of an app or a handler is asked even without connections, because it may have work left.
 */
function retireSpareKid(step: Step): void {
  const { state, now, effects } = step
  const { minSpare, idleTimeout } = state.settings
  const spareKids = listRemovableKids(state).filter(
    (kid) => !hasKnownClients(kid) && (minSpare > 0 || now - kid.since >= idleTimeout),
  )
  const emptyKid = spareKids.find((kid) => kid.parked === 0 && !mayDeclineForWork(step, kid))
  if (emptyKid !== undefined) {
    retireKid(step, emptyKid)
    return
  }
  // In rotation, so that a kid that declines does not keep the others from retiring.
  const [kid] = spareKids.sort((a, b) => (a.retireSentAt ?? -1) - (b.retireSentAt ?? -1))
  if (kid === undefined) return
  kid.declinesRetireSince = kid.parked > 0 ? undefined : declinesSince(kid, now)
  kid.retireSentAt = now
  if (tryCountUnreadNotice(kid)) effects.push({ type: 'retire', kid: kid.number })
}

function mayDeclineForWork({ state, now }: Step, kid: Kid): boolean {
  return state.settings.mayHavePendingWork && now < declinesSince(kid, now) + MAX_RETIRE_DELAY_MS
}

function declinesSince({ retireSentAt, declinesRetireSince }: Kid, now: number): number {
  const wasAskedRecently = retireSentAt !== undefined && now < retireSentAt + retirePauseMs
  return wasAskedRecently ? (declinesRetireSince ?? now) : now
}

/** Drains a kid that gets no successor. */
export function retireKid(step: Step, kid: Kid): void {
  const { pool } = step.state
  const { idleLowWater } = pool
  drainKid(step, kid, RETIRING)
  pool.reachedSize = poolSnapshot(step).memberCounts.stayingCount
  idleLowWater.currentMin--
  idleLowWater.previousMin--
}

/**
 * The kids that the pool can lose: those without sessions first, then the least loaded, and among
 * equals the one idle longest. Omits blocked kids, which would have to finish within the drain
 * timeout, and index 0 if the pool guarantees it.
 */
export function listRemovableKids({ kids, settings }: State): Kid[] {
  const canRetire = (kid: Kid) => isPoolMember(kid) && kid.stage !== 'pending' && !isBlocked(kid)
  const isKept = ({ index }: Kid) => index === 0 && mustKeepFirstIndex(settings)
  return [...kids.values()]
    .filter((kid) => canRetire(kid) && !isKept(kid))
    .sort(
      (a, b) =>
        Number(a.hasSessions) - Number(b.hasSessions) ||
        compareLoad(a, b) ||
        a.lastUsedAt - b.lastUsedAt,
    )
}

/** An open order counts, because the kid may have accepted a connection already. */
function hasKnownClients({ held, detached, waiting, order, hasSessions }: Kid): boolean {
  return held + detached + waiting > 0 || order !== undefined || hasSessions
}
