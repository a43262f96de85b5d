/** Chooses which kids accept the waiting connections, and how many each one gets. */

import { isWithheldFromOrders, type Kid, servesListener } from '../kids/kid-record.js'
import { getKidState } from '../kids/kid-states.js'
import { compareLoad } from '../kids/load-comparison.js'
import { isNearConnectionLimit, remainingCapacity } from '../kids/recycling.js'
import type { ListenerState } from '../listeners/listener-record.js'
import { findKidForMovedClients } from '../rollout/moved-clients.js'
import { canaryOrderPriority } from '../rollout/traffic-share.js'
import type { State } from '../state.js'
import { poolSnapshot, type Step } from '../step.js'
import { endRotationIfQuiet, isInRotation, isLastChoice } from './failing-kids.js'

/** The waiting connections assigned to one kid. */
export interface ConnectionAssignment {
  kid: Kid
  count: number
  /** The connections need no slots: see newest-first.ts. */
  isForQueue?: boolean
}

/** Only the kids of the lowest tier that has any are ordered. */
const tiers = { idle: 0, full: 1, surplus: 2, unavailable: 3 } as const
type Tier = (typeof tiers)[keyof typeof tiers]

/**
 * Distributes a listener's `waitingCount` connections over at most `maxKids` idle kids. After late
 * orders it uses at least `minKids`, if that many are idle.
 *
 * Each kid gets one connection first, and more only if more connections wait than kids are idle.
 * Kids are preferred in this order:
 * - a canary first or last, so that it gets its share;
 * - then a failing kid last, if it has had its share (failing-kids.ts);
 * - then the least loaded kid (load-comparison.ts);
 * - then a kid suspected of accepting nothing, to settle that quickly;
 * - then a kid near its connection limit, whose successor is already running;
 * - then, unless the user has set `pick`, the kid whose newest sticky session is the oldest;
 * - then the kid that became idle last (`warm`) or first (`fair`).
 *
 * Kids that answered 0 in this attempt are skipped. If no kid is idle, kids that can overcommit get
 * one connection each, so a CPU-bound kid accepts no more than it finishes. A surplus kid is
 * ordered only if no other kid is available or about to answer. While a reload check moves clients,
 * only its new kid is ordered (moved-clients.ts).
 */
export function assignConnections(
  step: Step,
  listener: ListenerState,
  waitingCount: number,
  minKids: number,
  maxKids: number,
): ConnectionAssignment[] {
  const { state, now } = step
  const { number, attempt } = listener
  const wantedKidCount = Math.min(maxKids, Math.max(waitingCount, minKids))
  if (wantedKidCount <= 0) return []
  if (state.mayHaveRotation) endRotationIfQuiet(step)
  let candidates: Kid[] = []
  let bestTier: Tier = tiers.surplus
  const onlyKid = findKidForMovedClients(step)
  for (const kid of state.kids.values()) {
    if (onlyKid !== undefined && kid !== onlyKid) continue
    const tier = tierOf(kid, now)
    if (tier > bestTier) continue
    if (listener.emptyAttempt === attempt && kid.emptyAttempt[number] === attempt) continue
    if (!servesListener(kid, number)) continue
    if (tier < bestTier || candidates.length === 0) candidates = [kid]
    else if (wantedKidCount > 1) candidates.push(kid)
    // For a single connection, listing and sorting 256 kids would cost more than the order itself.
    else if (compareKidPriority(kid, candidates[0] as Kid, listener, state) < 0) candidates[0] = kid
    bestTier = tier
  }
  const [firstKid] = candidates
  if (firstKid === undefined) return []
  if (bestTier === tiers.surplus && poolSnapshot(step).orders[number]?.openOrderCount !== 0)
    return []
  if (wantedKidCount === 1) return [{ kid: firstKid, count: 1 }]
  candidates.sort((a, b) => compareKidPriority(a, b, listener, state))
  // Distribute over all candidates, even if fewer may be ordered at once. The rest are ordered
  // next.
  const shares = candidates
    .slice(0, Math.max(waitingCount, minKids))
    .map((kid) => ({ kid, count: 1 }))
  // While orders are late, each kid gets only one connection: a kid that has just recovered may
  // block again, and the late kids take their part when they recover. (4 kids x 8 slots, a fifth of
  // connections blocking: p99 -37%.)
  if (poolSnapshot(step).lateCount === 0 && bestTier === tiers.idle)
    distributeRemainingConnections(shares, waitingCount - shares.length)
  return shares.slice(0, maxKids)
}

function tierOf(kid: Kid, now: number): Tier {
  const state = getKidState(kid)
  if (state !== 'idle' && !(state === 'busy' && kid.canOvercommit)) return tiers.unavailable
  if (isWithheldFromOrders(kid)) return tiers.unavailable
  return now < kid.surplusUntil ? tiers.surplus : state === 'idle' ? tiers.idle : tiers.full
}

/** Sorts the kid that should be ordered first to the front. */
function compareKidPriority(a: Kid, b: Kid, listener: ListenerState, state: State): number {
  const { pick, spreadsSessions } = state.settings
  // This runs for each idle kid and each connection, so the rare criteria are skipped early.
  return (
    (state.rollout && canaryOrderPriority(state, a) - canaryOrderPriority(state, b)) ||
    (state.mayHaveRotation && Number(isLastChoice(state, a)) - Number(isLastChoice(state, b))) ||
    compareLoad(a, b) ||
    (listener.hasSuspects &&
      Number(hasSuspiciousEmptyAnswers(b, listener)) -
        Number(hasSuspiciousEmptyAnswers(a, listener))) ||
    (a.replaceReason !== b.replaceReason &&
      Number(isNearConnectionLimit(b)) - Number(isNearConnectionLimit(a))) ||
    (spreadsSessions ? compareLastSessionTime(a, b) : 0) ||
    (pick === 'warm' ? b.lastUsedAt - a.lastUsedAt : a.lastUsedAt - b.lastUsedAt)
  )
}

/**
 * Kids take turns per session. Turns per connection (`fair`) would not do: if each client opens two
 * connections, every other kid gets no session.
 */
function compareLastSessionTime(a: Kid, b: Kid): number {
  return a.hasSessions || b.hasSessions ? a.lastSessionAt - b.lastSessionAt : 0
}

function hasSuspiciousEmptyAnswers(kid: Kid, { number }: ListenerState): boolean {
  return (kid.emptyAnswers[number] ?? 0) > 0
}

/**
 * Gives the remaining connections to the least loaded kids, level by level, while slots are free.
 * A failing kid would get most of them that way, so with one in rotation they are split equally.
 */
function distributeRemainingConnections(
  shares: ConnectionAssignment[],
  remainingCount: number,
): void {
  const ignoresLoad = shares.some(({ kid }) => isInRotation(kid))
  const loadAfterAssignment = ({ kid, count }: ConnectionAssignment) =>
    ignoresLoad ? count : kid.held + count
  const maxSlots = Math.max(...shares.map(({ kid }) => kid.slots))
  for (
    let currentLevel = Math.min(...shares.map(loadAfterAssignment));
    remainingCount > 0 && currentLevel < maxSlots;
    currentLevel++
  ) {
    for (const share of shares) {
      if (remainingCount === 0) return
      if (
        loadAfterAssignment(share) !== currentLevel ||
        share.count >= remainingCapacity(share.kid)
      )
        continue
      share.count++
      remainingCount--
    }
  }
}
