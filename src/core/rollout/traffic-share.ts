/** Gives a canary its share of the traffic, including that of keep-alive clients. */

import type { KidNumber } from '../id-types.js'
import type { Kid } from '../kids/kid-record.js'
import type { State } from '../state.js'
import type { Step } from '../step.js'
import { canServe } from '../units/members.js'
import { tryCountUnreadNotice } from '../unread-notices.js'
import { kidsOfNewGeneration } from './canary-kids.js'
import type { Canary } from './canary-record.js'
import { countAnsweredRequests } from './verdict.js'

/*
 * Without this, the warmest kid would get all connections of a lightly loaded server, and a proxy
 * would never open a new one. So new connections go to the release that is behind its share, and a
 * kid of the other release ends a few of its connections with `Connection: close`.
 *
 * The default check gets as many requests as all old kids together, which gives the fastest
 * verdict. A long canary gets as many as one old kid.
 */

/** A release that does not answer gets this many requests, and then one more per second. */
const maxUnansweredRequests = 10
/** If no request has reached the canary after this long, the old kids close idle connections. */
const closeIdleAfterMs = 5_000
const goldenRatio = (1 + Math.sqrt(5)) / 2

/** Whether a kid is up and accepts clients. */
export function isServing(kid: Kid): boolean {
  return kid.stage === 'up' && canServe(kid)
}

function countOldKids({ kids, rollout }: State): number {
  let count = 0
  for (const kid of kids.values())
    if (kid.generation !== rollout?.generation && isServing(kid)) count++
  return count
}

/** How many requests the canary is behind its share; negative if it is ahead. */
function canaryTrafficDeficit(state: State, canary: Canary): number {
  const { candidate, old, trafficShareBaseline, durationMs } = canary
  const oldShares = durationMs === 0 ? 1 : Math.max(1, countOldKids(state))
  return (
    (old.requests - trafficShareBaseline.old) / oldShares -
    (candidate.requests - trafficShareBaseline.candidate)
  )
}

/** Decides which release gets the next connections. Call this before kids are ordered. */
export function updateTrafficShare({ state, now }: Step, canary: Canary): void {
  // Strict turns would give one release all requests of a client that alternates with another, such
  // as a bot on a broken route. This offset from -1 to 1 has no period.
  const offset = 2 * ((canary.candidate.requests * goldenRatio) % 1) - 1
  canary.needsMoreTraffic =
    canaryTrafficDeficit(state, canary) >= offset && isCanaryResponding(canary, now)
}

/** Limits the cost of a release that never answers. Each answer earns it one more open request. */
function isCanaryResponding(
  { candidate, hasResponseCounts, upAt = 0 }: Canary,
  now: number,
): boolean {
  const answered = countAnsweredRequests(candidate)
  const allowed = maxUnansweredRequests + answered + (now - upAt) / 1_000
  return !hasResponseCounts || candidate.requests - answered + 1 <= allowed
}

/** The kid with the lower rank is ordered first. */
export function canaryOrderPriority({ rollout }: State, { generation }: Kid): number {
  if (rollout?.canary === undefined || generation !== rollout.generation) return 0
  return rollout.canary.needsMoreTraffic ? -1 : 1
}

/**
 * Asks the release that is ahead of its share to close some keep-alive connections. `busiestOld` is
 * the old kid with the most recent responses.
 */
export function rebalanceKeepAliveClients(
  step: Step,
  canary: Canary,
  busiestOld: KidNumber | undefined,
): void {
  const { state, effects } = step
  const servingCanaryKid = kidsOfNewGeneration(state).find(isServing)
  if (servingCanaryKid === undefined || countOldKids(state) === 0) return
  const deficit = canaryTrafficDeficit(state, canary)
  if (Math.abs(deficit) < 1 || (deficit > 0 && !isCanaryResponding(canary, step.now))) return
  closeIdleIfCanaryStarved(step, canary)
  const kid = deficit < 0 ? servingCanaryKid : busiestOld && state.kids.get(busiestOld)
  if (!kid || !isServing(kid) || kid.parked + kid.held === 0 || !tryCountUnreadNotice(kid)) return
  effects.push({ type: 'rebalance', kid: kid.number })
}

/**
 * A proxy opens a connection only when it has no idle one. After a burst it may have so many that
 * closing one per response would outlast the check. A reload would close them soon in any case.
 */
function closeIdleIfCanaryStarved({ state, now, effects }: Step, canary: Canary): void {
  const { candidate, upAt = now, hasClosedIdleConnections } = canary
  if (hasClosedIdleConnections || candidate.requests > 0 || now < upAt + closeIdleAfterMs) return
  canary.hasClosedIdleConnections = true
  for (const kid of state.kids.values()) {
    if (isServing(kid) && kid.parked > 0 && tryCountUnreadNotice(kid))
      effects.push({ type: 'trim', kid: kid.number })
  }
}
