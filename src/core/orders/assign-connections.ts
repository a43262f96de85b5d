/** Chooses which kids accept the waiting connections, and how many each one gets. */

import type { ListenerNumber } from '../id-types.js'
import { type Kid, servesListener } from '../kids/kid-record.js'
import { getKidState } from '../kids/kid-states.js'
import { compareLoad } from '../kids/load-comparison.js'
import { isNearConnectionLimit, remainingCapacity } from '../kids/recycling.js'
import type { ListenerState } from '../listeners/listener-record.js'
import { canaryOrderPriority } from '../rollout/traffic-share.js'
import type { State } from '../state.js'
import { poolSnapshot, type Step } from '../step.js'

/** The waiting connections assigned to one kid. */
export interface ConnectionAssignment {
  kid: Kid
  count: number
  /** The connections need no slots: see newest-first.ts. */
  isForQueue?: boolean
}

/**
 * Distributes a listener's `waitingCount` connections over at most `maxKids` idle kids. After late
 * orders it uses at least `minKids`, if that many are idle.
 *
 * Each kid gets one connection first, and more only if more connections wait than kids are idle.
 * Kids are preferred in this order:
 * - a canary first or last, so that it gets its share;
 * - then the least loaded kid (load-comparison.ts);
 * - then a kid suspected of accepting nothing, to settle that quickly;
 * - then a kid near its connection limit, whose successor is already running;
 * - then, unless the user has set `pick`, the kid whose newest sticky session is the oldest;
 * - then the kid that became idle last (`warm`) or first (`fair`).
 *
 * Kids that answered 0 in this attempt are skipped. If no kid is idle, kids that can overcommit get
 * one connection each, so a CPU-bound kid accepts no more than it finishes. A surplus kid is
 * ordered only if no other kid is available or about to answer.
 */
export function assignConnections(
  step: Step,
  listener: ListenerState,
  waitingCount: number,
  minKids: number,
  maxKids: number,
): ConnectionAssignment[] {
  const { kids } = step.state
  const { number, attempt } = listener
  const wantedKidCount = Math.min(maxKids, Math.max(waitingCount, minKids))
  if (wantedKidCount <= 0) return []
  const idleKids: Kid[] = []
  const fullKids: Kid[] = []
  const surplusKids: Kid[] = []
  for (const kid of kids.values()) {
    if (kid.emptyAttempt[number] === attempt) continue
    if (!servesListener(kid, number)) continue
    const state = getKidState(kid)
    if (state !== 'idle' && !(state === 'busy' && kid.canOvercommit)) continue
    if (step.now < kid.surplusUntil) surplusKids.push(kid)
    else if (state === 'idle') idleKids.push(kid)
    else fullKids.push(kid)
  }
  let candidates = idleKids.length > 0 ? idleKids : fullKids
  if (candidates.length === 0 && poolSnapshot(step).orders[number]?.openOrderCount === 0)
    candidates = surplusKids
  let bestKid = candidates[0]
  if (bestKid === undefined) return []
  if (wantedKidCount === 1) {
    // Fast path for a single connection: sorting 256 kids would cost more than the order itself.
    for (let index = 1; index < candidates.length; index++) {
      const kid = candidates[index] as Kid
      if (compareKidPriority(kid, bestKid, number, step.state) < 0) bestKid = kid
    }
    return [{ kid: bestKid, count: 1 }]
  }
  candidates.sort((a, b) => compareKidPriority(a, b, number, step.state))
  // Distribute over all candidates, even if fewer may be ordered at once. The rest are ordered
  // next.
  const shares = candidates
    .slice(0, Math.max(waitingCount, minKids))
    .map((kid) => ({ kid, count: 1 }))
  // While orders are late, each kid gets only one connection: a kid that has just recovered may
  // block again, and the late kids take their part when they recover. (4 kids x 8 slots, a fifth of
  // connections blocking: p99 -37%.)
  if (poolSnapshot(step).lateCount === 0 && candidates === idleKids)
    distributeRemainingConnections(shares, waitingCount - shares.length)
  return shares.slice(0, maxKids)
}

/** Sorts the kid that should be ordered first to the front. */
function compareKidPriority(a: Kid, b: Kid, listener: ListenerNumber, state: State): number {
  const { pick, hasExplicitPickOption } = state.settings
  return (
    canaryOrderPriority(state, a) - canaryOrderPriority(state, b) ||
    compareLoad(a, b) ||
    Number(hasSuspiciousEmptyAnswers(b, listener)) -
      Number(hasSuspiciousEmptyAnswers(a, listener)) ||
    Number(isNearConnectionLimit(b)) - Number(isNearConnectionLimit(a)) ||
    (hasExplicitPickOption ? 0 : compareLastSessionTime(a, b)) ||
    (pick === 'warm' ? b.idleSequence - a.idleSequence : a.idleSequence - b.idleSequence)
  )
}

/**
 * Kids take turns per session. Turns per connection (`fair`) would not do: if each client opens two
 * connections, every other kid gets no session.
 */
function compareLastSessionTime(a: Kid, b: Kid): number {
  return a.lastSessionAt === b.lastSessionAt ? 0 : a.lastSessionAt - b.lastSessionAt
}

function hasSuspiciousEmptyAnswers(kid: Kid, listener: ListenerNumber): boolean {
  return (kid.emptyAnswers[listener] ?? 0) > 0
}

/**
 * Gives the remaining connections to the least loaded kids, level by level, while slots are free.
 */
function distributeRemainingConnections(
  shares: ConnectionAssignment[],
  remainingCount: number,
): void {
  const loadAfterAssignment = ({ kid, count }: ConnectionAssignment) => kid.held + count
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
