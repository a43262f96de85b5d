/** Canary lifecycle: a reload tests its release on real traffic before the old kids are drained. */

import type { Event } from '../events.js'
import { ping } from '../kids/blocked-kids.js'
import { lowestFreeIndex } from '../kids/indexes.js'
import type { Kid } from '../kids/kid-record.js'
import { isBlocked, isExiting } from '../kids/kid-states.js'
import { minSpawnBackoffMs } from '../kids/restart-budget.js'
import { addKid } from '../kids/stages.js'
import { drainKid, drainKidPromptly } from '../kids/termination.js'
import type { CoreSettings } from '../settings.js'
import type { State } from '../state.js'
import { type Step, scheduleTurn } from '../step.js'
import { isForking, isWorker } from '../units/members.js'
import { rolloutKids } from './canary-kids.js'
import { type Canary, newCanary } from './canary-record.js'
import {
  adoptCanary,
  beginRollout,
  endCheck,
  finishReloadIfDone,
  haltRollout,
  markServing,
} from './rollout.js'
import { isSideBySide, poolRollout, type Rollout, type SkipReason } from './rollout-record.js'
import { strategyOf } from './strategies.js'
import { isServing, rebalanceKeepAliveClients, updateTrafficShare } from './traffic-share.js'
import {
  checkDurationMs,
  countAnswered,
  judgeRelease,
  maxCheckDurationMs,
  minCrashes,
  type VerdictInput,
} from './verdict.js'

/*
 * The default check is a short canary. Usually a canary is one extra kid next to the pool, and the
 * old generation is still the current one: its settings apply, and kids that exit are replaced from
 * it. If the canary passes, the actual reload begins. If it fails, there is nothing to restore.
 *
 * With the other strategies the two releases must not run side by side, so the reload begins
 * immediately and the canary only delays its completion.
 */

/** A server counts as having no traffic if its last request is this old. */
const quietAfterMs = 2_000
/** Once traffic has gone on during a check, a shorter pause does not end it without any evidence. */
const quietWithoutEvidenceMs = 10_000
/** Fewer requests than this, all before the reload, are treated as manual tests, not as traffic. */
const minTrafficRequests = 10

/** Begins a reload, with a canary if `check` requests one and there is traffic to compare. */
export function onReload(step: Step, { settings, check }: Event & { type: 'reload' }): void {
  const { state, now, effects } = step
  abortCanary(step, 'another reload has begun')
  const requestedMs = check?.durationMs ?? 0
  const durationMs = strategyOf(settings).checksSideBySide ? requestedMs : 0
  const skipReason = check === undefined ? 'notRequested' : whyNoCheck(step, settings, durationMs)
  beginRollout(step, settings, skipReason ?? newCanary(durationMs, now))
  if (skipReason === undefined)
    effects.push({ type: 'canaryBegan', generation: state.generations.last })
}

function whyNoCheck(
  { state, now }: Step,
  settings: CoreSettings,
  durationMs: number,
): SkipReason | undefined {
  const { rollout } = state
  if (state.phase !== 'running' || !state.pool.everUp) return 'noOldKids'
  if (!settings.takesOrders || !state.settings.takesOrders) return 'acceptsItself'
  if (rollout && (strategyOf(settings).checksSideBySide || rollout.phase === 'starting'))
    return 'mixedReleases'
  if (durationMs > 0) return undefined
  if (![...state.kids.values()].some(({ stage }) => stage === 'up')) return 'noOldKids'
  return now < state.traffic.lastAt + quietAfterMs ? undefined : 'noTraffic'
}

/** Whether a side-by-side canary needs a kid spawned now. */
export function needsCanaryKid(step: Step): boolean {
  const canary = step.state.rollout?.canary
  if (canary === undefined || !isSideBySide(step.state)) return false
  const kids = rolloutKids(step.state).filter((kid) => !isWorker(kid))
  if (kids.some(isCrashing) || kids.some(isStaying)) return false
  if (step.now >= canary.spawnAt) return true
  scheduleTurn(step, canary.spawnAt)
  return false
}

/**
 * Whether even an on-demand pool must keep one old kid. Without it, a long canary would get all
 * requests, and there would be no baseline for its error rate.
 */
export function needsOldKid({ rollout }: State): boolean {
  return (rollout?.canary?.durationMs ?? 0) > 0
}

/**
 * Programs run one-off work at index 0 or in `cluster.isPrimary`. A long canary is neither, unless
 * the program forks: then the canary is a whole unit with its own primary.
 */
function needsOwnPrimary(state: State, settings: CoreSettings, durationMs: number): boolean {
  return settings.startsAlone && (durationMs === 0 || isForking(state))
}

/** Adds the canary kid. Call this after `needsCanaryKid` has returned true. */
export function addCanaryKid(
  step: Step,
  { generation, settings }: Rollout,
  { durationMs }: Canary,
): Kid {
  const { state } = step
  const isPrimary = needsOwnPrimary(state, settings, durationMs)
  // A short canary becomes the first kid of its generation. A long one gets an index beyond the
  // pool.
  const poolSize = Math.max(state.settings.maxKids, settings.maxKids)
  const poolKids = [...state.kids.values()].filter((kid) => !kid.isCanary)
  const index = durationMs === 0 ? 0 : lowestFreeIndex(poolKids, poolSize)
  const kid = addKid(step, { index, generation, settings, isPrimary })
  kid.isCanary = true
  return kid
}

/** Handles a kid that came up. The first canary kid that serves clients starts the trial period. */
export function updateCanaryOnKidUp(step: Step, kid: Kid): void {
  const { state, now, effects } = step
  const { rollout } = state
  if (!rollout?.canary || rollout.generation !== kid.generation || kid.stage !== 'up') return
  const { canary, generation } = rollout
  for (const otherKid of rolloutKids(state)) {
    const isRecycled =
      otherKid.isCanary && otherKid !== kid && otherKid.replaceReason !== '' && !isWorker(otherKid)
    if (isRecycled && !isExiting(otherKid)) drainKid(step, otherKid, otherKid.replaceReason)
  }
  canary.shareBaseline = { fresh: canary.fresh.requests, old: canary.old.requests }
  canary.attempt ??= newAttempt(canary, now)
  if (canary.fresh.crashes === 0) canary.evidenceKid = kid.number
  if (canary.upAt !== undefined) return
  canary.upAt = now
  markServing(rollout)
  const { durationMs } = canary
  effects.push({ type: 'canaryUp', generation, kid: kid.number, durationMs })
}

/** Counts a kid's death as a crash of its release, unless the exit was expected. */
export function updateCanaryOnKidExit(step: Step, kid: Kid): void {
  const { rollout } = step.state
  if (rollout?.canary === undefined || kid.isExitExpected) return
  const { canary, generation } = rollout
  if (kid.generation !== generation) {
    if (kid.slots > 0 && !kid.isCanary) canary.old.crashes++
  } else if (canary.upAt !== undefined && (isSideBySide(step.state) || kid.slots > 0)) {
    canary.fresh.crashes++
    canary.evidenceKid = kid.number
    canary.attempt = undefined
    canary.pingedAt = undefined
    if (canary.fresh.crashes >= minCrashes) canary.spawnAt = step.now + minSpawnBackoffMs
  } else if (isSideBySide(step.state) && !isWorker(kid)) {
    dropCanary(step, rollout, 'its release does not start')
    step.effects.push({ type: 'reloadFailed', generation, kid: kid.number })
  }
}

/** Stores the response counts of both releases, and rebalances the traffic. */
export function onResponses(step: Step, event: Event & { type: 'responses' }): void {
  const { canary, generation } = step.state.rollout ?? {}
  if (canary === undefined || generation !== event.generation) return
  canary.countsResponses = true
  Object.assign(canary.fresh, event.fresh)
  Object.assign(canary.old, event.old)
  canary.earlierFailureRate = event.earlierFailureRate
  canary.failingPath = event.failingPath
  rebalanceKeepAliveClients(step, canary, event.busiestOld)
}

/** Computes the verdict and acts on it. Call this in every turn of a running server. */
export function reviewCanary(step: Step): void {
  const { state, now } = step
  const { rollout } = state
  if (rollout?.canary === undefined) return
  const { canary, generation } = rollout
  const kids = rolloutKids(state)
  // Let a default check finish: it is bounded, unless its kid is blocked.
  if (canary.isAwaited && (canary.durationMs > 0 || kids.some(isBlocked))) {
    abortCanary(step, 'another reload or an upgrade was requested')
    return
  }
  if (canary.upAt === undefined) return
  // After a crash, another new kid that is already serving counts as the second attempt.
  if (kids.some(isServing)) canary.attempt ??= newAttempt(canary, now)
  updateTrafficShare(step, canary)
  const verdict = judgeRelease(collectVerdictInput(step, canary, kids, canary.upAt))
  if (verdict !== 'wait' && verdict !== 'deploy') {
    const { fresh, old, failingPath, evidenceKid } = canary
    dropCanary(step, rollout, 'its release has failed')
    step.effects.push({
      type: 'canaryFailed',
      generation,
      failure: verdict,
      fresh: { ...fresh },
      old: { ...old },
      failingPath,
      kid: evidenceKid,
      onRejection: strategyOf(rollout.settings).onRejection,
    })
  } else if (canary.isPromoted || (verdict === 'deploy' && isResponsive(step, canary, kids))) {
    acceptCanary(step, rollout, canary)
  } else if (verdict === 'wait') {
    canary.pingedAt = undefined
    const attemptEnd = (canary.attempt?.upAt ?? 0) + checkDurationMs
    for (const wakeAt of [
      canary.upAt + canary.durationMs,
      canary.upAt + Math.max(canary.durationMs, maxCheckDurationMs),
      attemptEnd,
      quietAt(state, canary),
    ]) {
      if (wakeAt > now) scheduleTurn(step, wakeAt)
    }
  }
}

/** When the server counts as having no traffic, unless another request comes. */
function quietAt(
  { traffic: { lastAt } }: State,
  { beganAt, countsResponses, fresh }: Canary,
): number {
  const needsEvidence = countsResponses && countAnswered(fresh) === 0 && lastAt > beganAt
  return lastAt + (needsEvidence ? quietWithoutEvidenceMs : quietAfterMs)
}

function newAttempt(canary: Canary, now: number): NonNullable<Canary['attempt']> {
  return { upAt: now, goodBefore: countSuccesses(canary) }
}

/** Without status codes, every connection counts. */
function countSuccesses({ fresh, countsResponses }: Canary): number {
  return countsResponses ? fresh.good : fresh.requests
}

function collectVerdictInput(
  { state, now }: Step,
  canary: Canary,
  kids: readonly Kid[],
  upAt: number,
): VerdictInput {
  const { fresh, old, durationMs, countsResponses, earlierFailureRate } = canary
  // An on-demand pool replaces a crashed kid only when a client arrives, which may never happen.
  const isVacant = !isSideBySide(state) && kids.length === 0
  const attempt = canary.attempt ?? (isVacant ? newAttempt(canary, now) : undefined)
  const { lastAt, responses } = state.traffic
  // A connection is counted when it starts, but counts as good only once it has ended.
  const unfinishedCount = countsResponses ? 0 : kids.reduce((sum, { held }) => sum + held, 0)
  const isManualTest =
    lastAt <= canary.beganAt && Math.max(responses, state.counters.accepted) < minTrafficRequests
  return {
    fresh,
    old,
    countsResponses,
    earlierFailureRate,
    durationMs,
    ageMs: now - upAt,
    attempt: attempt && {
      ageMs: now - attempt.upAt,
      goodResponses: countSuccesses(canary) - unfinishedCount - attempt.goodBefore,
    },
    isQuiet: isManualTest || now >= quietAt(state, canary),
  }
}

/** Pings each canary kid once. Returns true when all have answered and none is crashing. */
function isResponsive(step: Step, canary: Canary, kids: readonly Kid[]): boolean {
  canary.pingedAt ??= step.now
  const { pingedAt } = canary
  const silentKids = kids.filter((kid) => {
    const { supportsPing, timeouts, inspectedAt } = kid
    // Skip kids without a hang timeout: nothing would end the wait for their pong.
    const hasLimit = !timeouts.mayHang && Number.isFinite(timeouts.hangMs)
    const canAnswer = isServing(kid) && supportsPing && inspectedAt === undefined
    return hasLimit && canAnswer && kid.upAt <= pingedAt && kid.answeredPing < pingedAt
  })
  for (const kid of silentKids) ping(step, kid)
  return silentKids.length === 0 && !kids.some(isCrashing)
}

function acceptCanary(step: Step, rollout: Rollout, canary: Canary): void {
  const { generation } = rollout
  const { durationMs, isPromoted, fresh, old, countsResponses } = canary
  const evidence = { fresh, old, countsResponses }
  rollout.check = evidence
  endCheck(rollout)
  step.effects.push({ type: 'canaryAccepted', generation, durationMs, isPromoted, evidence })
  if (isSideBySide(step.state)) adoptCanary(step, rollout, canary)
  finishReloadIfDone(step)
}

/** Ends a canary without a verdict. `reason` completes the sentence "it ends because". */
export function abortCanary(step: Step, reason: string): void {
  const { rollout } = step.state
  if (rollout?.canary === undefined) return
  if (poolRollout(step.state)?.phase === 'starting') {
    // No kid of the reload is up yet, so the reload just continues unchecked.
    endCheck(rollout)
    return
  }
  dropCanary(step, rollout, reason)
  step.effects.push({ type: 'canaryAborted', generation: rollout.generation, why: reason })
}

/**
 * Drains the kids of a side-by-side canary. Otherwise there is no rollback, so it halts the reload.
 */
function dropCanary(step: Step, rollout: Rollout, reason: string): void {
  if (!isSideBySide(step.state)) {
    haltRollout(step, rollout)
    return
  }
  const kids = rolloutKids(step.state).filter((kid) => !isExiting(kid))
  step.state.rollout = undefined
  for (const kid of kids) {
    step.effects.push({ type: 'leaving', kid: kid.number, reason })
    drainKidPromptly(step, kid)
  }
}

function isStaying(kid: Kid): boolean {
  return kid.replaceReason === '' && !isExiting(kid)
}

/** Whether the kid is exiting unexpectedly. That counts as a crash once the kid has been reaped. */
function isCrashing(kid: Kid): boolean {
  return isExiting(kid) && !kid.isExitExpected
}
