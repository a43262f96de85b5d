/** Canary lifecycle: a reload tests its release on real traffic before the old kids are drained. */

import type { CanaryCheck, Event, KidEnding } from '../events.js'
import { pingKid } from '../kids/blocked-kids.js'
import { hasBeenUp } from '../kids/ending.js'
import { countOpenConnections, isFull, type Kid } from '../kids/kid-record.js'
import { isBlocked, isExiting } from '../kids/kid-states.js'
import { tryFinishLastJob } from '../kids/last-job.js'
import { lowestFreeIndex } from '../kids/pool-indexes.js'
import { hasReachedLimit, isBetweenRecycledKids } from '../kids/recycling.js'
import { minSpawnBackoffMs } from '../kids/restart-budget.js'
import { addKid } from '../kids/stages.js'
import { awaitExitOfAllKids, drainKid, drainKidPromptly } from '../kids/termination.js'
import type { CoreSettings } from '../settings.js'
import { mayHaveBacklog, type State } from '../state.js'
import { isDueOrScheduleTurn, type Step, scheduleTurn } from '../step.js'
import { doesAppFork, isClusterWorker } from '../units/members.js'
import { kidsOfNewGeneration } from './canary-kids.js'
import { type Canary, collectEvidence, newCanary } from './canary-record.js'
import { evaluateMove, findKidToMoveClientsFrom, tryMoveClients } from './moved-clients.js'
import {
  adoptCanaryIntoPool,
  beginRollout,
  endCanaryCheck,
  finishReloadIfDone,
  haltRollout,
  markRolloutServing,
} from './rollout.js'
import {
  type CheckSkipReason,
  isSideBySideCheck,
  type Rollout,
  rolloutChangingPool,
} from './rollout-record.js'
import { replacesInPlace, rolloutStrategyOf } from './strategies.js'
import { isServing, rebalanceKeepAliveClients, updateTrafficShare } from './traffic-share.js'
import {
  assessRelease,
  type CanaryDecision,
  type CanaryFailure,
  countEndedRequests,
  defaultCheckDurationMs,
  judgeRelease,
  maxCheckDurationMs,
  maxLowTrafficCheckMs,
  minCrashesToFail,
  noTrafficAfterMs,
  type VerdictInput,
} from './verdict.js'

/*
 * The default check is a short canary. Usually a canary is one extra kid next to the pool, and the
 * old generation is still the current one: its settings apply, and kids that exit are replaced from
 * it. If the canary passes, the actual reload begins. If it fails, there is nothing to restore,
 * except for the one kid that moved-clients.ts may have drained.
 *
 * With the other strategies the two releases must not run side by side, so the reload begins
 * immediately and the canary only delays its completion.
 */

/**
 * Once traffic has gone on during a check, a shorter pause does not end it without any evidence.
 */
const noTrafficWithoutDataMs = 10_000
/** Fewer requests than this, all before the reload, are treated as manual tests, not as traffic. */
const minTrafficRequests = 10

/** Begins a reload, with a canary if `check` requests one and there is traffic to compare. */
export function onReload(
  step: Step,
  { settings, check, drainsFirst = false }: Event & { type: 'reload' },
): void {
  const { state, now, effects } = step
  if (drainsFirst) awaitExitOfAllKids(state)
  abortCanary(step, 'another reload has begun')
  const requestedMs = check?.durationMs ?? 0
  const durationMs = rolloutStrategyOf(settings).runsCanaryBesideOldKids ? requestedMs : 0
  // Kids that are replaced in place have exited before the check, so nothing could be kept.
  const isStrict = check?.isStrict === true && !replacesInPlace(settings) && !drainsFirst
  const skipReason =
    check === undefined
      ? 'notRequested'
      : reasonToSkipCheck(step, settings, { durationMs, isStrict })
  if (skipReason === undefined) {
    const canary = newCanary(durationMs, now, countBaselineConnections(state, settings))
    beginRollout(step, settings, { ...canary, isStrict }, drainsFirst)
    effects.push({ type: 'canaryBegan', generation: state.generations.last })
  } else if (isStrict) {
    effects.push({
      type: 'reloadRefused',
      generation: state.generations.last + 1,
      check: { skipReason },
      onRejection: 'drainCanary',
    })
  } else beginRollout(step, settings, skipReason, drainsFirst)
}

/** The open connections of those old kids that may get no new ones to compare with. */
function countBaselineConnections({ kids }: State, settings: CoreSettings): number {
  const { runsCanaryBesideOldKids } = rolloutStrategyOf(settings)
  return [...kids.values()]
    .filter((kid) => isServing(kid) && (isFull(kid) || !runsCanaryBesideOldKids))
    .reduce((sum, kid) => sum + countOpenConnections(kid), 0)
}

function reasonToSkipCheck(
  { state, now }: Step,
  settings: CoreSettings,
  { durationMs, isStrict }: CanaryCheck,
): CheckSkipReason | undefined {
  const { rollout } = state
  if (state.phase !== 'running' || !state.pool.hasEverBeenUp) return 'noOldKids'
  if (!settings.takesOrders || !state.settings.takesOrders) return 'acceptsItself'
  if (
    rollout &&
    (rolloutStrategyOf(settings).runsCanaryBesideOldKids || rollout.phase === 'starting')
  )
    return 'mixedReleases'
  if (durationMs > 0) return undefined
  const hasKidUp = [...state.kids.values()].some(({ stage }) => stage === 'up')
  if (!hasKidUp && (state.kids.size === 0 || !isBetweenRecycledKids(state))) return 'noOldKids'
  const hasTraffic = now < state.traffic.lastAt + noTrafficAfterMs || mayHaveBacklog(state)
  const canMoveClients = !isStrict && findKidToMoveClientsFrom(state, settings) !== undefined
  return hasTraffic || canMoveClients ? undefined : 'noTraffic'
}

/** Whether a side-by-side canary needs a kid spawned now. */
export function needsCanaryKid(step: Step): boolean {
  const canary = step.state.rollout?.canary
  if (canary === undefined || !isSideBySideCheck(step.state)) return false
  const kids = kidsOfNewGeneration(step.state).filter((kid) => !isClusterWorker(kid))
  if (kids.some(isCrashing) || kids.some(isNotExiting)) return false
  return isDueOrScheduleTurn(step, canary.earliestSpawnAt)
}

/**
 * Whether even an on-demand pool must keep one old kid. Without it, a long canary would get all
 * requests, and there would be no baseline for its error rate.
 */
export function needsOldKid({ rollout }: State): boolean {
  return (rollout?.canary?.durationMs ?? 0) > 0
}

/**
 * Apps run one-off work at index 0 or in `cluster.isPrimary`. A long canary is neither, unless
 * the app forks: then the canary is a whole unit with its own primary.
 */
function needsCanaryPrimary(state: State, settings: CoreSettings, durationMs: number): boolean {
  return settings.startsFirstKidAlone && (durationMs === 0 || doesAppFork(state))
}

/** Adds the canary kid. Call this after `needsCanaryKid` has returned true. */
export function addCanaryKid(
  step: Step,
  { generation, settings }: Rollout,
  { durationMs }: Canary,
): Kid {
  const { state } = step
  const isPrimary = needsCanaryPrimary(state, settings, durationMs)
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
  for (const otherKid of kidsOfNewGeneration(state)) {
    const isRecycled =
      otherKid.isCanary &&
      otherKid !== kid &&
      otherKid.replaceReason !== '' &&
      !isClusterWorker(otherKid)
    if (isRecycled && !isExiting(otherKid) && !tryFinishLastJob(step, otherKid))
      drainKid(step, otherKid, otherKid.replaceReason)
  }
  canary.trafficShareBaseline = { candidate: canary.candidate.requests, old: canary.old.requests }
  canary.currentAttempt ??= newCanaryAttempt(canary, now)
  if (canary.candidate.crashes === 0) canary.kidToBlame = kid.number
  if (canary.upAt !== undefined) return
  canary.upAt = now
  markRolloutServing(rollout)
  const { durationMs } = canary
  effects.push({ type: 'canaryUp', generation, kid: kid.number, durationMs })
}

/** Counts a kid's death as a crash of its release, unless the exit was expected. */
export function updateCanaryOnKidExit(step: Step, kid: Kid, ending: KidEnding): void {
  const { rollout } = step.state
  if (rollout?.canary === undefined || kid.isExitExpected) return
  if (ending === 'requested' && hasReachedLimit(kid)) return
  const { canary, generation } = rollout
  if (kid.generation !== generation) {
    if (hasBeenUp(kid) && !kid.isCanary) canary.old.crashes++
  } else if (canary.upAt !== undefined && (isSideBySideCheck(step.state) || hasBeenUp(kid))) {
    canary.candidate.crashes++
    canary.kidToBlame = kid.number
    canary.currentAttempt = undefined
    canary.pingedAt = undefined
    if (canary.candidate.crashes >= minCrashesToFail)
      canary.earliestSpawnAt = step.now + minSpawnBackoffMs
  } else if (isSideBySideCheck(step.state) && !isClusterWorker(kid)) {
    drainCanaryKids(step, rollout, 'its release does not start')
    step.effects.push({ type: 'reloadFailed', generation, kid: kid.number })
  }
}

/** A release whose kid a memory guard has to replace may be deployed, but it has not passed. */
export function updateCanaryOnGuardRecycle({ rollout }: State, kid: Kid, reason: string): void {
  if (rollout?.canary !== undefined && rollout.generation === kid.generation)
    rollout.canary.guardReason ??= reason
}

/** Stores the response counts of both releases, and rebalances the traffic. */
export function onResponseCounts(step: Step, event: Event & { type: 'responses' }): void {
  const { canary, generation } = step.state.rollout ?? {}
  if (canary === undefined || generation !== event.generation) return
  // The baseline was a count of connections, which may be far from that of requests.
  if (!canary.hasResponseCounts)
    canary.trafficShareBaseline = { ...canary.trafficShareBaseline, old: event.old.requests }
  canary.hasResponseCounts = true
  Object.assign(canary.candidate, event.candidate)
  Object.assign(canary.old, event.old)
  canary.earlierFailureRate = event.baselineFailureRate
  canary.failingPath = event.failingPath
  rebalanceKeepAliveClients(step, canary, event.busiestOldKid)
}

/** Stores how the connections of both releases have ended. */
export function onConnectionCounts(
  { state }: Step,
  event: Event & { type: 'connectionCounts' },
): void {
  const { canary, generation } = state.rollout ?? {}
  if (canary === undefined || generation !== event.generation) return
  canary.connectionCounts = { candidate: event.candidate, old: event.old }
  canary.earlierFailureRate = event.baselineFailureRate
}

/** Computes the verdict and acts on it. Call this in every turn of a running server. */
export function evaluateCanary(step: Step, backlogLengths: readonly number[]): void {
  const { state, now } = step
  const { rollout } = state
  if (rollout?.canary === undefined) return
  const { canary } = rollout
  const kids = kidsOfNewGeneration(state)
  // Let a default check finish: it is bounded, unless its kid is blocked.
  if (canary.isBlockingNextChange && (canary.durationMs > 0 || kids.some(isBlocked))) {
    abortCanary(step, 'another reload or an upgrade was requested')
    return
  }
  // Clients that no kid has accepted yet are traffic too.
  if (backlogLengths.some((length) => length > 0)) state.traffic.lastAt = now
  if (canary.upAt === undefined) return
  // After a crash, another new kid that is already serving counts as the second attempt.
  if (kids.some(isServing)) canary.currentAttempt ??= newCanaryAttempt(canary, now)
  updateTrafficShare(step, canary)
  const verdict =
    canary.move === undefined
      ? evaluateTraffic(step, canary, kids, canary.upAt)
      : evaluateMove(step, canary, canary.move)
  if (verdict !== 'wait' && verdict !== 'deploy') rejectCanary(step, rollout, canary, verdict)
  else if (canary.isPromoted) concludeCanary(step, rollout, canary)
  else if (verdict === 'wait') canary.pingedAt = undefined
  else if (areCanaryKidsResponsive(step, canary, kids) && !tryMoveClients(step, rollout, canary))
    concludeCanary(step, rollout, canary)
}

/** Computes the verdict on the usual traffic, and schedules a turn for when time may change it. */
function evaluateTraffic(
  step: Step,
  canary: Canary,
  kids: readonly Kid[],
  upAt: number,
): CanaryDecision {
  const verdict = judgeRelease(collectVerdictInput(step, canary, kids, upAt))
  if (verdict !== 'wait') return verdict
  const attemptUpAt = canary.currentAttempt?.upAt ?? 0
  for (const wakeAt of [
    upAt + canary.durationMs,
    upAt + Math.max(canary.durationMs, maxCheckDurationMs),
    attemptUpAt + defaultCheckDurationMs,
    attemptUpAt + maxLowTrafficCheckMs,
    noTrafficDeadline(step.state, canary),
  ]) {
    if (wakeAt > step.now) scheduleTurn(step, wakeAt)
  }
  return verdict
}

/** When the server counts as having no traffic, unless another request comes. */
function noTrafficDeadline(
  { traffic: { lastAt }, rollout }: State,
  { beganAt, hasResponseCounts, candidate, currentAttempt }: Canary,
): number {
  const needsEvidence = hasResponseCounts && countEndedRequests(candidate) === 0 && lastAt > beganAt
  // While a kid is replaced in place, maybe none serves. That time says nothing about the traffic.
  const isInPlace = rollout !== undefined && replacesInPlace(rollout.settings)
  const quietSince = isInPlace ? Math.max(lastAt, currentAttempt?.upAt ?? lastAt) : lastAt
  return quietSince + (needsEvidence ? noTrafficWithoutDataMs : noTrafficAfterMs)
}

function newCanaryAttempt(canary: Canary, now: number): NonNullable<Canary['currentAttempt']> {
  return { upAt: now, earlierGoodResponses: countSuccesses(canary) }
}

/** Without status codes, every connection counts, so that only failures can extend a check. */
function countSuccesses({ candidate, hasResponseCounts }: Canary): number {
  return hasResponseCounts ? candidate.succeeded : candidate.requests
}

function collectVerdictInput(
  { state, now }: Step,
  canary: Canary,
  kids: readonly Kid[],
  upAt: number,
): VerdictInput {
  const { durationMs, hasResponseCounts, earlierFailureRate } = canary
  // An on-demand pool replaces a crashed kid only when a client arrives, which may never happen.
  const isVacant = !isSideBySideCheck(state) && kids.length === 0
  const attempt = canary.currentAttempt ?? (isVacant ? newCanaryAttempt(canary, now) : undefined)
  const { lastAt, responses } = state.traffic
  // A connection is counted when it starts, but counts as good only once it has ended.
  const unfinishedCount = hasResponseCounts ? 0 : kids.reduce((sum, { held }) => sum + held, 0)
  const isManualTest =
    lastAt <= canary.beganAt && Math.max(responses, state.counters.accepted) < minTrafficRequests
  return {
    ...collectEvidence(canary),
    earlierFailureRate,
    durationMs,
    ageMs: now - upAt,
    currentAttempt: attempt && {
      ageMs: now - attempt.upAt,
      goodResponses: countSuccesses(canary) - unfinishedCount - attempt.earlierGoodResponses,
    },
    hasNoTraffic: isManualTest || now >= noTrafficDeadline(state, canary),
  }
}

/** Pings each canary kid once. Returns true when all have answered and none is crashing. */
function areCanaryKidsResponsive(step: Step, canary: Canary, kids: readonly Kid[]): boolean {
  canary.pingedAt ??= step.now
  const { pingedAt } = canary
  const silentKids = kids.filter((kid) => {
    const { supportsPing, timeouts, inspectedAt } = kid
    // Skip kids without a hang timeout: nothing would end the wait for their pong.
    const hasLimit = !timeouts.mayExceedHangTimeout && Number.isFinite(timeouts.hangTimeoutMs)
    const canAnswer = isServing(kid) && supportsPing && inspectedAt === undefined
    return hasLimit && canAnswer && kid.upAt <= pingedAt && kid.answeredPingSentAt < pingedAt
  })
  for (const kid of silentKids) pingKid(step, kid)
  return silentKids.length === 0 && !kids.some(isCrashing)
}

/** Ends a check that has failed. */
function rejectCanary(step: Step, rollout: Rollout, canary: Canary, failure: CanaryFailure): void {
  const { failingPath, kidToBlame, move } = canary
  const { candidate, old, countsConnections } = collectEvidence(canary)
  drainCanaryKids(step, rollout, 'its release has failed')
  step.hasRejectedRelease = true
  step.effects.push(
    {
      type: 'canaryFailed',
      generation: rollout.generation,
      failure,
      candidate,
      old,
      ...(countsConnections && { countsConnections }),
      ...(move && { drainedKid: move.kid }),
      failingPath,
      kid: kidToBlame,
      onRejection: rolloutStrategyOf(rollout.settings).onRejection,
    },
    { type: 'again' },
  )
}

/** Ends a check that has not failed. */
function concludeCanary(step: Step, rollout: Rollout, canary: Canary): void {
  const { generation } = rollout
  const { durationMs, isPromoted } = canary
  const evidence = collectEvidence(canary)
  if (canary.isStrict && !isPromoted && assessRelease(evidence) !== 'passed') {
    const { onRejection } = rolloutStrategyOf(rollout.settings)
    drainCanaryKids(step, rollout, 'its release has not passed')
    step.effects.push({ type: 'reloadRefused', generation, check: evidence, onRejection })
    return
  }
  rollout.checkResult = evidence
  endCanaryCheck(rollout)
  step.effects.push({ type: 'canaryAccepted', generation, durationMs, isPromoted, evidence })
  if (isSideBySideCheck(step.state)) adoptCanaryIntoPool(step, rollout, canary)
  finishReloadIfDone(step)
}

/** Ends a canary without a verdict. `reason` completes the sentence "it ends because". */
export function abortCanary(step: Step, reason: string): void {
  const { rollout } = step.state
  if (rollout?.canary === undefined) return
  if (rolloutChangingPool(step.state)?.phase === 'starting') {
    // No kid of the reload is up yet, so the reload just continues unchecked.
    endCanaryCheck(rollout)
    return
  }
  drainCanaryKids(step, rollout, reason)
  step.effects.push({ type: 'canaryAborted', generation: rollout.generation, reason })
}

/**
 * Drains the kids of a side-by-side canary. Otherwise there is no rollback, so it halts the reload.
 */
function drainCanaryKids(step: Step, rollout: Rollout, reason: string): void {
  if (!isSideBySideCheck(step.state)) {
    haltRollout(step, rollout)
    return
  }
  const kids = kidsOfNewGeneration(step.state).filter((kid) => !isExiting(kid))
  step.state.rollout = undefined
  for (const kid of kids) {
    step.effects.push({ type: 'leaving', kid: kid.number, reason })
    drainKidPromptly(step, kid)
  }
}

function isNotExiting(kid: Kid): boolean {
  return kid.replaceReason === '' && !isExiting(kid)
}

/** Whether the kid is exiting unexpectedly. That counts as a crash once the kid has been reaped. */
function isCrashing(kid: Kid): boolean {
  return isExiting(kid) && !kid.isExitExpected
}
