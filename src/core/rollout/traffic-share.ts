/** Gives a canary its share of the traffic, including that of keep-alive clients. */

import type { Kid } from '../kids/kid-record.js'
import { tryReserveNotice } from '../notices.js'
import type { KidNumber } from '../numbers.js'
import type { State } from '../state.js'
import type { Step } from '../step.js'
import { canServe } from '../units/members.js'
import { rolloutKids } from './canary-kids.js'
import type { Canary } from './canary-record.js'

/*
 * Without this, the warmest kid would get all connections of a lightly loaded server, and a proxy
 * would never open a new one. So new connections go to the release that is behind its share, and a
 * kid of the other release ends a few of its connections with `Connection: close`.
 *
 * The default check gets as many requests as all old kids together, which gives the fastest
 * verdict. A long canary gets as many as one old kid.
 */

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
function trafficDeficit(state: State, canary: Canary): number {
  const { fresh, old, shareBaseline, durationMs } = canary
  const oldShares = durationMs === 0 ? 1 : Math.max(1, countOldKids(state))
  return (old.requests - shareBaseline.old) / oldShares - (fresh.requests - shareBaseline.fresh)
}

/** Decides which release gets the next connections. Call this before kids are ordered. */
export function updateTrafficShare(state: State, canary: Canary): void {
  canary.wantsTraffic = trafficDeficit(state, canary) >= 0
}

/** Tie-breaker between equally loaded kids: the lower rank is ordered first. */
export function canaryRank({ rollout }: State, { generation }: Kid): number {
  if (rollout?.canary === undefined || generation !== rollout.generation) return 0
  return rollout.canary.wantsTraffic ? -1 : 1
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
  const servingCanaryKid = rolloutKids(state).find(isServing)
  if (servingCanaryKid === undefined || countOldKids(state) === 0) return
  const deficit = trafficDeficit(state, canary)
  if (Math.abs(deficit) < 1) return
  const kid = deficit < 0 ? servingCanaryKid : busiestOld && state.kids.get(busiestOld)
  if (!kid || !isServing(kid) || kid.parked + kid.held === 0 || !tryReserveNotice(kid)) return
  effects.push({ type: 'rebalance', kid: kid.number })
}
