/**
 * Replaces the kids that recycle or die while a graceful stop serves its backlog. The pool does not
 * grow, and nothing is retried: the first failed start ends the replacements.
 */

import type { KidEnding } from '../events.js'
import { hasBeenUp } from '../kids/ending.js'
import type { Kid } from '../kids/kid-record.js'
import { isExiting } from '../kids/kid-states.js'
import { addKid } from '../kids/stages.js'
import { replacesInPlace } from '../rollout/strategies.js'
import type { State } from '../state.js'
import { isDueOrScheduleTurn, poolSnapshot, type Step } from '../step.js'
import { doesAppFork, isClusterWorker } from '../units/members.js'
import { isFrozen } from './freeze.js'
import { maxPoolSize } from './growth.js'
import { restartDelayMs, spawnBackoffEndsAt } from './spawn-backoff.js'
import { claimRoomForKid } from './spawn-room.js'

/** Call this when a running server begins to stop. A parked one starts no kid. */
export function allowReplacementsInStop(step: Step): void {
  const { settings, pool, outage, shutdown, numbers } = step.state
  const isKnownToStart = pool.hasEverBeenUp && outage?.hasFailedStart !== true
  if (!isKnownToStart || settings.autoRestart === 'off' || isFrozen(step.state)) return
  const backoffEndsAt = spawnBackoffEndsAt(step)
  shutdown.poolSize = Math.max(1, settings.minKids, listPoolKids(step.state).length)
  shutdown.firstReplacement = numbers.nextKid
  if (Number.isFinite(backoffEndsAt)) shutdown.nextSpawnAt = backoffEndsAt
}

/** Call this when a kid has been reaped. */
export function recordExitInStop({ state, now }: Step, kid: Kid, ending: KidEnding): void {
  const { shutdown } = state
  if (state.phase !== 'draining' || isClusterWorker(kid) || ending === 'requested') return
  // A replacement that exits before its first client has done no better than a failed start.
  if (!hasBeenUp(kid) || (kid.number >= shutdown.firstReplacement && !kid.hasAccepted))
    shutdown.poolSize = 0
  else shutdown.nextSpawnAt = Math.max(shutdown.nextSpawnAt, now + restartDelayMs(state, ending))
}

/** Whether the stop may still start a kid before the time `before`. */
export function canReplaceKidInStop(state: State, before: number): boolean {
  const { poolSize, nextSpawnAt } = state.shutdown
  return poolSize > 0 && nextSpawnAt < before && !isFrozen(state)
}

/** Spawns one kid if the pool has lost one, and the unserved connections may need it. */
export function replaceKidInStop(step: Step, unservedCounts: readonly number[]): void {
  const { state, effects } = step
  const { settings, shutdown, pool, generations } = state
  if (maxUnservedCount(state, unservedCounts) <= poolSnapshot(step).startingCount * settings.slots)
    return
  const kids = listPoolKids(state)
  const size = doesAppFork(state) ? 1 : Math.min(shutdown.poolSize, maxPoolSize(state))
  // With `reloadStep: 0`, a successor starts only when its predecessor has exited.
  const counted = replacesInPlace(settings) ? kids : kids.filter(canTakeMoreConnections)
  if (counted.length >= size || kids.some(isFailing)) return
  const spawnAt = Math.max(shutdown.nextSpawnAt, pool.lastSpawnAt + settings.minSpawnIntervalMs)
  if (isDueOrScheduleTurn(step, spawnAt) && claimRoomForKid(step, generations.current)) {
    const { number, index, generation, isPrimary } = addKid(step)
    effects.push({ type: 'spawn', kid: number, index, generation, isPrimary }, { type: 'again' })
  }
}

/** A backlog of unknown length, as on a Unix socket, reads as 1 however many clients wait. */
function maxUnservedCount({ listeners }: State, unservedCounts: readonly number[]): number {
  const isUnknown = unservedCounts.some(
    (count, number) => count > 0 && !listeners[number]?.depthKnown,
  )
  return isUnknown
    ? Number.POSITIVE_INFINITY
    : unservedCounts.reduce((sum, count) => sum + count, 0)
}

function listPoolKids({ kids }: State): Kid[] {
  return [...kids.values()].filter((kid) => !isClusterWorker(kid) && !kid.isCanary)
}

function canTakeMoreConnections(kid: Kid): boolean {
  return !isExiting(kid) && kid.lastJob === undefined && kid.acceptedCount < kid.connectionLimit
}

/** A dying kid closes its pipes before it is reaped, and only its ending shows what may follow. */
function isFailing({ hasClosedPipe, stage, isExitExpected }: Kid): boolean {
  return (hasClosedPipe || stage === 'killed') && !isExitExpected
}
