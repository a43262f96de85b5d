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
import { poolSnapshot, type Step } from '../step.js'
import { isClusterWorker, primaryOrSelf } from '../units/members.js'
import { isInCrashLoop, newCrashLoop, recordCrash } from './crash-loop.js'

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
const maxSheddingBackoffMs = 2_000

/** Delays the next spawn as the ending of a reaped kid requires, and reports the real pause. */
export function backOffAfterExit(step: Step, kid: Kid, ending: KidEnding): void {
  const { state, now, effects } = step
  const { pool, settings } = state
  // A kid that fails while it drains has its successor already.
  if (ending === 'requested' || kid.isExitExpected || settings.autoRestart === 'off') return
  const wasInLoop = isInCrashLoop(pool.crashLoop, now)
  const previousEnd = Math.max(now, pool.crashLoop.restartAt)
  const budgetBackoffMs = isClusterWorker(kid) ? 0 : chargeRestartBudget(step, kid, ending)
  if (!pool.hasEverBeenUp) return
  updateCrashLoop(step, kid, ending)
  const isInLoop = isInCrashLoop(pool.crashLoop, now)
  const endsAt = pauseEndsAt(step)
  const backoffMs = Math.round(endsAt - now)
  const endsWithLastKid = state.kids.size > 0 && endsAt === pool.misbehaviorBudget.backoffUntil
  const diedBeforeUp = ending === 'startFailed'
  const isNewPause = pool.crashLoop.restartAt > previousEnd
  if (backoffMs > 0 && (budgetBackoffMs > 0 || (isInLoop && isNewPause)))
    effects.push({ type: 'spawnBackoff', backoffMs, diedBeforeUp, endsWithLastKid })
  else if (isNewPause) effects.push({ type: 'restartDelayed', kid: kid.number, backoffMs })
  else if (isInLoop && !wasInLoop) effects.push({ type: 'crashLoop' })
}

/** Returns the backoff that begins now, or 0. */
function chargeRestartBudget({ state, now }: Step, kid: Kid, ending: KidEnding): number {
  const { pool, settings, kids, numbers } = state
  if (ending === 'startFailed') {
    // An in-place reload has left no kid serving, so retry every second.
    const isUrgent = replacesInPlace(settings) && kids.size === 0
    if (isUrgent) return recordEarlyDeath(pool.budget, now, minSpawnBackoffMs)
    return recordEarlyDeath(pool.budget, now, state.outage?.hasShed && maxSheddingBackoffMs)
  }
  const isCharged = settings.hasClients ? isMisbehaving(state, kid) : ending === 'finished'
  return isCharged ? recordMisbehavior(pool.misbehaviorBudget, numbers.nextKid, now) : 0
}

/** The parent cannot observe the connections of a server that calls accept() itself. */
function isMisbehaving({ settings }: State, { killReason, hasAccepted }: Kid): boolean {
  if (killReason !== undefined) return misbehaviorKillReasons.has(killReason)
  return settings.takesOrders && !hasAccepted
}

function updateCrashLoop({ state, now }: Step, kid: Kid, ending: KidEnding): void {
  const { pool, settings } = state
  const { crashLoop } = pool
  const kidStartedAt = kid.upAt || kid.since
  const minPauseMs = Number.isFinite(settings.restartDelay) ? settings.restartDelay : 0
  // With one slot, this kill is just how the parent closes the connection of a slow client.
  if (kid.killReason === 'connection timeout') return
  if (isClusterWorker(kid)) {
    // The app decides when it forks again. Until its unit is up, it is that unit which fails.
    if (isFailure(ending) && primaryOrSelf(state, kid)?.stage === 'up')
      recordCrash(crashLoop, { kidStartedAt, minPauseMs: 0, backsOff: false }, now)
  } else if (ending === 'finished') {
    if (!settings.hasClients) pool.crashLoop = { ...newCrashLoop(), restartAt: crashLoop.restartAt }
  } else if (ending === 'crashed' || !settings.hasClients) {
    recordCrash(crashLoop, { kidStartedAt, minPauseMs, backsOff: !settings.hasClients }, now)
  } else if (minPauseMs > 0) crashLoop.restartAt = now + minPauseMs
}

/** When the next kid may be spawned. Infinity while that depends on a kid that is not reaped. */
export function spawnBackoffEndsAt(step: Step): number {
  return awaitsEnding(step) ? Number.POSITIVE_INFINITY : pauseEndsAt(step)
}

/**
 * If no kid is left serving, the fault backoff is capped at one second, because the next kid may
 * work and clients have no alternative.
 */
function pauseEndsAt(step: Step): number {
  const { budget, misbehaviorBudget, crashLoop, lastSpawnAt } = step.state.pool
  const faultBackoffUntil =
    poolSnapshot(step).stayingCount > 0
      ? misbehaviorBudget.backoffUntil
      : Math.min(misbehaviorBudget.backoffUntil, lastSpawnAt + minSpawnBackoffMs)
  return Math.max(budget.backoffUntil, faultBackoffUntil, crashLoop.restartAt)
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
