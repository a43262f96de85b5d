/**
 * Lets the check see TCP clients that stay connected, such as those of a connection pool. If a
 * release would be deployed without having served anybody, one old kid drains first. Its clients
 * reconnect, and are sent to the new release. moved-clients-verdict.ts judges the result.
 */

import { countOpenConnections, isFull, isWithheldFromOrders, type Kid } from '../kids/kid-record.js'
import { getKidState } from '../kids/kid-states.js'
import { isPoolMember } from '../kids/pool-indexes.js'
import { drainKid } from '../kids/termination.js'
import type { CoreSettings } from '../settings.js'
import type { State } from '../state.js'
import { isDueOrScheduleTurn, type Step, scheduleTurn } from '../step.js'
import { kidsOfNewGeneration } from './canary-kids.js'
import type { Canary, ClientMove } from './canary-record.js'
import { noConnections } from './connection-evidence.js'
import { judgeMovedClients, type MoveCounts } from './moved-clients-verdict.js'
import type { Rollout } from './rollout-record.js'
import { rolloutStrategyOf } from './strategies.js'
import { isServing } from './traffic-share.js'
import {
  type CanaryDecision,
  defaultCheckDurationMs,
  maxCheckDurationMs,
  minErrorsWithoutSuccess,
  noTrafficAfterMs,
} from './verdict.js'

type Release = 'candidate' | 'old'

/** A release that fails every connection usually does so sooner. */
const minKeptConnectionMs = 500

/**
 * The old kid whose clients a check of a release with `settings` would move: the busiest. It is
 * never the last one, because after a deploy in place nothing could replace it. For the same
 * reason, the kid with index 0 is the last choice.
 */
export function findKidToMoveClientsFrom(state: State, settings: CoreSettings): Kid | undefined {
  if (!state.settings.runsTcpHandler || !settings.runsTcpHandler) return undefined
  if (!rolloutStrategyOf(settings).runsCanaryBesideOldKids) return undefined
  const oldKids = listServingOldKids(state)
  if (oldKids.length < 2) return undefined
  const rankKid = (kid: Kid) => Number(kid.index === 0)
  return oldKids
    .filter((kid) => countOpenConnections(kid) > 0)
    .sort((a, b) => rankKid(a) - rankKid(b) || countOpenConnections(b) - countOpenConnections(a))[0]
}

function listServingOldKids({ kids }: State): Kid[] {
  return [...kids.values()].filter((kid) => isPoolMember(kid) && isServing(kid))
}

/** Call this before a release is deployed. Returns whether the check goes on instead. */
export function tryMoveClients(step: Step, rollout: Rollout, canary: Canary): boolean {
  const { state, now, effects } = step
  // Open connections cannot pass a strict check, so the move would only cost a kid.
  if (canary.move !== undefined || canary.isStrict) return false
  const kid = findKidToMoveClientsFrom(state, rollout.settings)
  const canJudge =
    canary.connectionCounts !== undefined && kidsOfNewGeneration(state).some(isServing)
  if (kid === undefined || !canJudge || hasServedClient(step, canary)) return false
  const earlierCounts = { candidate: countAll(canary, 'candidate'), old: countAll(canary, 'old') }
  canary.move = { kid: kid.number, at: now, earlierCounts }
  canary.pingedAt = undefined
  rollout.hasVacancy = true
  drainKid(step, kid, 'reload, whose check needs clients that reconnect to the new release')
  effects.push({ type: 'again' })
  return true
}

/**
 * A connection that has only just begun may be about to fail, so it does not count. Only those in
 * slots have a known age.
 */
function hasServedClient({ state, now }: Step, { connectionCounts }: Canary): boolean {
  const { good, neutral } = connectionCounts?.candidate ?? noConnections
  const hasLastingConnection = ({ activeBatches, parked, detached }: Kid) =>
    parked + detached > 0 ||
    activeBatches.some(({ startedAt }) => now >= startedAt + noTrafficAfterMs)
  return good + neutral > 0 || kidsOfNewGeneration(state).some(hasLastingConnection)
}

/**
 * The new kid, while it must get all connections: a moved client connects only until it is served.
 * That lasts as long as a usual check, because a kid may fail until its database is connected, and
 * then until there are enough failures to judge. Old kids step in if it is full or dead.
 */
export function findKidForMovedClients({ state, now }: Step): Kid | undefined {
  const canary = state.rollout?.canary
  if (canary?.move === undefined) return undefined
  const isWarmingUp = now < canary.move.at + defaultCheckDurationMs
  const { failed } = countSinceMove(canary, canary.move, 'candidate')
  if (!isWarmingUp && failed >= minErrorsWithoutSuccess) return undefined
  // A cold kid is often late for its first order, which would send all clients back to old kids.
  const canAccept = (kid: Kid) =>
    !isFull(kid) && !isWithheldFromOrders(kid) && (isWarmingUp || getKidState(kid) !== 'late')
  return kidsOfNewGeneration(state).find((kid) => isServing(kid) && canAccept(kid))
}

/**
 * Whether the pool must keep its size until the verdict. After a deploy in place, a kid that
 * replaced the drained one would run the new code as the old release. So it grows only for clients
 * that no kid has room for, while the new release keeps those that it has.
 */
export function isPoolHeldForMove(step: Step, unservedCount: number): boolean {
  const { state } = step
  if (state.rollout?.canary?.move === undefined) return false
  const oldKids = listServingOldKids(state)
  if (oldKids.length === 0) return false
  const newKids = kidsOfNewGeneration(state).filter(isServing)
  if (unservedCount === 0 || newKids.length === 0 || ![...oldKids, ...newKids].every(isFull))
    return true
  const lastAcceptAt = Math.max(
    ...newKids.flatMap((kid) => kid.activeBatches.map(({ startedAt }) => startedAt)),
  )
  return !isDueOrScheduleTurn(step, lastAcceptAt + minKeptConnectionMs)
}

/** Computes the verdict on moved clients, and schedules a turn for when time may change it. */
export function evaluateMove(step: Step, canary: Canary, move: ClientMove): CanaryDecision {
  const { state, now } = step
  const noTrafficAt = Math.max(move.at, state.traffic.lastAt) + noTrafficAfterMs
  for (const at of [noTrafficAt, move.at + defaultCheckDurationMs, move.at + maxCheckDurationMs])
    if (at > now) scheduleTurn(step, at)
  return judgeMovedClients({
    candidate: countSinceMove(canary, move, 'candidate'),
    old: countSinceMove(canary, move, 'old'),
    ageMs: now - move.at,
    hasServedClient: hasServedClient(step, canary),
    hasNoTraffic: now >= noTrafficAt,
    areOldKidsFull: listServingOldKids(state).every(isFull),
    isRestarting: canary.currentAttempt === undefined,
  })
}

/** Counts accepted connections, because those that end well may be far older than the check. */
function countAll(canary: Canary, release: Release): MoveCounts {
  const { requests, crashes } = canary[release]
  const { failed, abandoned } = canary.connectionCounts?.[release] ?? noConnections
  return { connections: requests - abandoned, failed, crashes }
}

function countSinceMove(canary: Canary, move: ClientMove, release: Release): MoveCounts {
  const [current, earlier] = [countAll(canary, release), move.earlierCounts[release]]
  return {
    connections: Math.max(0, current.connections - earlier.connections),
    failed: current.failed - earlier.failed,
    crashes: current.crashes - earlier.crashes,
  }
}
