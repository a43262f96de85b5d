/** Decides how long failing kids delay the next spawn. */

import type { KidEnding, KillReason } from '../events.js'
import { isFailure } from '../kids/ending.js'
import type { Kid } from '../kids/kid-record.js'
import {
  mayBackOffAtNextDeath,
  minSpawnBackoffMs,
  recordEarlyDeath,
  recordMisbehavior,
} from '../kids/restart-budget.js'
import { replacesInPlace } from '../rollout/strategies.js'
import type { State } from '../state.js'
import { poolSnapshot, type Step, scheduleTurn } from '../step.js'
import { isClusterWorker, primaryOrSelf } from '../units/members.js'
import { isInCrashLoop, newCrashLoop, recordCrash } from './crash-loop.js'
import { delayRestart, nextRestartAt } from './delayed-restarts.js'

/*
 * Without clients, consecutive failures double the pause: see crash-loop.ts. A server only reports
 * such a loop, because a request may cause the crash, and a client must not be able to keep the
 * pool empty. It backs off only for what no client has caused: failed starts, and kids that
 * misbehave or exit before their first connection. See restart-budget.ts.
 */

/** After these kills, a replacement would fail the same way. Being slow is not one of them. */
const misbehaviorKillReasons: ReadonlySet<KillReason> = new Set([
  'protocol',
  'bad message',
  'reads nothing',
  'accepts nothing',
  'bad listener',
])

/** A longer pause would go on disconnecting clients after the cause of an outage is gone. */
const maxOutageBackoffMs = 2_000
/** A worker that has run this long is doing its jobs, and a backoff would only delay them. */
const minWorkingRunMs = 10_000

/** Delays the next spawn as the ending of a reaped kid requires, and reports the real pause. */
export function backOffAfterExit(step: Step, kid: Kid, ending: KidEnding): void {
  const { state, now, effects } = step
  const { pool, settings } = state
  // A kid that fails while it drains has its successor already.
  if (ending === 'requested' || kid.isExitExpected || settings.autoRestart === 'off') return
  const wasInLoop = isInCrashLoop(pool.crashLoop, now)
  const budgetBackoffMs = isClusterWorker(kid) ? 0 : chargeRestartBudget(step, kid, ending)
  if (!pool.hasEverBeenUp) return
  const ownPauseMs = updateCrashLoop(step, kid, ending)
  if (ownPauseMs > 0) delayRestart(step, kid, ownPauseMs)
  const isInLoop = isInCrashLoop(pool.crashLoop, now)
  const endsAt = Math.max(poolPauseEndsAt(step), now + ownPauseMs)
  const backoffMs = Math.round(endsAt - now)
  const endsWithLastKid = state.kids.size > 0 && endsAt === pool.misbehaviorBudget.backoffUntil
  const diedBeforeUp = ending === 'startFailed'
  if (backoffMs > 0 && (budgetBackoffMs > 0 || (isInLoop && ownPauseMs > 0)))
    effects.push({ type: 'spawnBackoff', backoffMs, diedBeforeUp, endsWithLastKid })
  else if (ownPauseMs > 0) effects.push({ type: 'restartDelayed', kid: kid.number, backoffMs })
  else if (isInLoop && !wasInLoop) effects.push({ type: 'crashLoop' })
}

/** Returns the backoff that begins now, or 0. */
function chargeRestartBudget({ state, now }: Step, kid: Kid, ending: KidEnding): number {
  const { pool, settings, kids, numbers } = state
  if (ending === 'startFailed') {
    // An in-place reload has left no kid serving, so retry every second.
    const isUrgent = replacesInPlace(settings) && kids.size === 0
    if (isUrgent) return recordEarlyDeath(pool.budget, now, minSpawnBackoffMs)
    return recordEarlyDeath(
      pool.budget,
      now,
      isServerInOutage(state) ? maxOutageBackoffMs : undefined,
    )
  }
  const isCharged = settings.hasClients
    ? isMisbehaving(state, kid)
    : ending === 'finished' &&
      isShortRun(kid, now) &&
      restartDelayMs(state, ending) < minSpawnBackoffMs
  return isCharged ? recordMisbehavior(pool.misbehaviorBudget, numbers.nextKid, now) : 0
}

/** The parent cannot observe the connections of a server that calls accept() itself. */
function isMisbehaving({ settings }: State, { killReason, hasAccepted }: Kid): boolean {
  if (killReason !== undefined && killReason !== 'memory limit')
    return misbehaviorKillReasons.has(killReason)
  return settings.takesOrders && !hasAccepted
}

function isShortRun({ spawnedAt }: Kid, now: number): boolean {
  return now - spawnedAt < minWorkingRunMs
}

function isServerInOutage({ settings, outage }: State): boolean {
  return settings.hasClients && outage !== undefined
}

/** Call this when an outage begins. The backoff may have grown while the last kid still served. */
export function shortenBackoffForOutage(step: Step): void {
  const { budget } = step.state.pool
  const latestEnd = step.now + maxOutageBackoffMs
  if (!isServerInOutage(step.state) || budget.backoffUntil <= latestEnd) return
  budget.backoffUntil = latestEnd
  scheduleTurn(step, latestEnd)
}

/** The pause that `restartDelay` asks for after a kid has ended like this. */
export function restartDelayMs({ settings }: State, ending: KidEnding): number {
  const applies = isFailure(ending) || settings.autoRestart === 'always'
  return applies && Number.isFinite(settings.restartDelay) ? settings.restartDelay : 0
}

/** Returns the pause before this kid's own restart, or 0. */
function updateCrashLoop({ state, now }: Step, kid: Kid, ending: KidEnding): number {
  const { pool, settings } = state
  const { crashLoop } = pool
  const kidStartedAt = kid.upAt || kid.since
  // With one slot, this kill is just how the parent closes the connection of a slow client.
  if (kid.killReason === 'connection timeout') return 0
  // A runaway job costs only its own client. Before the first client, the limit is too low.
  if (kid.killReason === 'memory limit' && kid.hasAccepted) return 0
  if (isClusterWorker(kid)) {
    // The app decides when it forks again. Until its unit is up, it is that unit which fails.
    if (isFailure(ending) && primaryOrSelf(state, kid)?.stage === 'up')
      recordCrash(
        crashLoop,
        { index: kid.index, kidStartedAt, minPauseMs: 0, backsOff: false },
        now,
      )
    return 0
  }
  const minPauseMs = restartDelayMs(state, ending)
  if (settings.hasClients ? ending === 'crashed' : isFailure(ending)) {
    const backsOff = !settings.hasClients && isShortRun(kid, now)
    return recordCrash(crashLoop, { index: kid.index, kidStartedAt, minPauseMs, backsOff }, now)
  }
  // A worker that has finished ends the series.
  if (!settings.hasClients) pool.crashLoop = { ...newCrashLoop(), restartAt: crashLoop.restartAt }
  else if (minPauseMs > 0) crashLoop.restartAt = now + minPauseMs
  return minPauseMs
}

/** When the next kid may be spawned. Infinity while that depends on a kid that is not reaped. */
export function spawnBackoffEndsAt(step: Step): number {
  if (awaitsEnding(step)) return Number.POSITIVE_INFINITY
  return Math.max(poolPauseEndsAt(step), nextRestartAt(step))
}

/**
 * If no kid is left serving, the fault backoff is capped at one second, because the next kid may
 * work and clients have no alternative.
 */
function poolPauseEndsAt(step: Step): number {
  const { budget, misbehaviorBudget, lastSpawnAt } = step.state.pool
  const faultBackoffUntil =
    poolSnapshot(step).stayingCount > 0
      ? misbehaviorBudget.backoffUntil
      : Math.min(misbehaviorBudget.backoffUntil, lastSpawnAt + minSpawnBackoffMs)
  return Math.max(budget.backoffUntil, faultBackoffUntil)
}

/**
 * A dying kid closes its pipes before it is reaped. If its ending may begin a pause, its successor
 * must not be spawned in between.
 */
function awaitsEnding(step: Step): boolean {
  const { state, now } = step
  const { kids, settings, pool } = state
  if (poolSnapshot(step).stayingCount === kids.size) return false
  const anyCrashMayPause = !settings.hasClients || Number.isFinite(settings.restartDelay)
  if (!anyCrashMayPause && !mayBackOffAtNextDeath(pool.misbehaviorBudget, now)) return false
  return [...kids.values()].some(
    (kid) =>
      (kid.hasClosedPipe || kid.stage === 'killed') &&
      !kid.isExitExpected &&
      !isClusterWorker(kid) &&
      (anyCrashMayPause || isMisbehaving(state, kid)),
  )
}
