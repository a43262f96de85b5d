/**
 * Decides whether a new release is deployed, and what is known about it. docs/reference/reloads.md
 * states the rules in one table, and docs/dev/reload-check.md gives their reasons.
 */

import { fisherExactPValue, type TrialCounts } from './fisher-exact-test.js'

/** What became of the requests of one release since the canary began. */
export interface ResponseCounts {
  /** All requests that it has received. For protocols without status codes, the connections. */
  readonly requests: number
  /** Answered in full, with a status below 500. */
  readonly succeeded: number
  /** Answered with 500, 502 or 504, or destroyed by the app before the response had ended. */
  readonly failed: number
  /** Answered with another 5xx status, such as 503, which apps send on purpose. */
  readonly intentional5xx: number
  /** The headers were sent, but the body is still open, or its client has left. */
  readonly unfinished: number
  /**
   * These three have waited far longer than the old release's requests usually do. Then they were
   * answered, or their clients gave up, or they are still waiting.
   */
  readonly answeredLate: number
  readonly timedOut: number
  readonly overdue: number
  /** The part of `overdue` that has waited for at least `minStalledMs`. */
  readonly stalled: number
}

/** The response and crash counts of one release. */
export interface ReleaseStats extends ResponseCounts {
  /** How many of its kids crashed or were killed for being blocked. */
  readonly crashes: number
}

export const emptyReleaseStats: ReleaseStats = {
  requests: 0,
  succeeded: 0,
  failed: 0,
  intentional5xx: 0,
  unfinished: 0,
  answeredLate: 0,
  timedOut: 0,
  overdue: 0,
  stalled: 0,
  crashes: 0,
}

/** What is known about both releases. */
export interface CanaryEvidence {
  readonly candidate: ReleaseStats
  readonly old: ReleaseStats
  /** Whether kids classify their requests. If not, each connection counts as one. */
  readonly countsResponses: boolean
  /** Whether kids classify those connections. If they do neither, only crashes are known. */
  readonly countsConnections?: boolean
  /** Why a memory guard has replaced a kid of the new release, if one has. */
  readonly guardReason?: string | undefined
}

/** The input of `judgeRelease`. */
export interface VerdictInput extends CanaryEvidence {
  /** How long the canary should run; 0 for the default check. */
  readonly durationMs: number
  /** Time since the first canary kid came up. */
  readonly ageMs: number
  /**
   * The current attempt: how long its kid has been up, and how many good responses it has sent. A
   * crash ends an attempt, so this is undefined until the next kid is up.
   */
  readonly currentAttempt: { readonly ageMs: number; readonly goodResponses: number } | undefined
  /** No client is sending requests, so waiting would bring no evidence. */
  readonly hasNoTraffic: boolean
  /** The highest share of failures among an old kid's last responses before the canary began. */
  readonly earlierFailureRate: number
}

export type CanaryFailure = 'crashes' | 'failures' | 'errorRate'
export type CanaryDecision = 'wait' | 'deploy' | CanaryFailure

/** What a finished check knows about a release that is deployed. Only `passed` vouches for it. */
export type ReleaseAssessment =
  | 'passed'
  | 'noRequests' // none has reached the new release
  | 'noStatusCodes' // only crashes could have been seen
  | 'replacedByGuard'
  | 'bothCrash'
  | 'tooFewGood'
  | 'mostlyNotGood'
  | 'noBaseline' // requests went wrong, and the old release has answered none to compare with
  | 'tooFewToCompare' // it fails often, and the old release's few failures may be hiding that
  | 'worseThanOld' // but not clearly enough to reject it

/** A server counts as having no traffic if its last request is this old. */
export const noTrafficAfterMs = 2_000
/** An attempt may end after this time, or after this many good responses. */
export const defaultCheckDurationMs = 3_000
const goodResponsesToEnd = 20
/** An attempt goes on for this long while it has good responses, but too few to pass. */
export const maxLowTrafficCheckMs = 10_000
/** A check goes on for this long while it is in doubt. */
export const maxCheckDurationMs = 30_000
/**
 * A missing response rejects a release only after this time: the request may yet be answered, and a
 * new kid's caches may be cold. It is a boundary of the kids' histogram of waits.
 */
export const minStalledMs = 16_000

/** It takes this many good responses to pass, and this many failed requests to fail. */
export const minRequestsToJudge = 10
/** Enough at the end of a check, if the new release has done nothing but fail. */
export const minErrorsWithoutSuccess = 5
const minErrorsIfOldAlsoFails = 50
/** Among 10 responses, one failure of the old release would excuse two of the new one. */
export const minResponsesToExcuseFailures = 50
/** One crash may be bad luck; a second one confirms it. */
export const minCrashesToFail = 2
/** Failure rates that differ by less count as the same. That includes none and all. */
export const failureRateMargin = 0.1
/** The old release counts as healthy below this failure rate. */
const maxHealthyFailureRate = 0.01
const maxPValue = 1e-3

/**
 * A long canary repeats its test thousands of times as its counts grow. With millions of requests
 * even a tiny difference is significant, so it also requires a large effect.
 */
const canaryErrorRate = { maxPValue: 1e-6, minRatio: 1.5 }

/** The wait from which a request counts as far longer than usual for the old release. */
export function overdueAfterMs(oldMedianMs: number, timeScale = 1): number {
  return Math.max(500 * timeScale, 10 * oldMedianMs)
}

/** Requests that are known to have gone wrong. */
export function countErrors({ failed, timedOut }: ResponseCounts): number {
  return failed + timedOut
}

/** Requests that the app has dealt with, well or badly. */
export function countEndedRequests({ succeeded, failed, intentional5xx }: ResponseCounts): number {
  return succeeded + failed + intentional5xx
}

/** Requests that no longer wait for the app. */
export function countAnsweredRequests(counts: ResponseCounts): number {
  return countEndedRequests(counts) + counts.unfinished
}

export function judgeRelease(input: VerdictInput): CanaryDecision {
  const { candidate, old, durationMs, ageMs, currentAttempt, hasNoTraffic, countsResponses } = input
  const failure = findCanaryFailure(input)
  if (failure !== undefined) return failure
  if (ageMs < durationMs) return 'wait'
  // The new release crashes, but so does the old one. Further attempts might never last long
  // enough.
  if (candidate.crashes >= minCrashesToFail)
    return ageMs < maxCheckDurationMs && looksWorseThanOld(input) ? 'wait' : 'deploy'
  if (currentAttempt === undefined) return 'wait'
  // On a busy site, the first good responses may be outnumbered by requests that are still running.
  const hasEnoughResponses =
    currentAttempt.goodResponses >= goodResponsesToEnd &&
    (!countsResponses || isMostlyGood(candidate))
  const isOver = hasEnoughResponses || currentAttempt.ageMs >= defaultCheckDurationMs
  if (!isOver && !hasNoTraffic) return 'wait'
  if (ageMs >= maxCheckDurationMs) return 'deploy'
  if (looksWorseThanOld(input) || (!hasNoTraffic && hasUnexcusedFailures(input))) return 'wait'
  // A connection may stay open for hours, so it is no use waiting for good ones to end.
  if (!countsResponses) return 'deploy'
  const awaitsFirstResponse =
    !hasNoTraffic && countEndedRequests(candidate) === 0 && countEndedRequests(old) > 0
  const awaitsMoreResponses =
    !hasNoTraffic && currentAttempt.ageMs < maxLowTrafficCheckMs && isOnCourseToPass(candidate)
  return awaitsFirstResponse || awaitsMoreResponses ? 'wait' : 'deploy'
}

/** Whether a release has too few good responses to pass, but more time is likely to bring them. */
function isOnCourseToPass(candidate: ResponseCounts): boolean {
  const { succeeded } = candidate
  if (succeeded < minRequestsToJudge) return succeeded > countEndedRequests(candidate) / 2
  // The kid may still be working off the requests that have queued up during its start.
  return !isMostlyGood(candidate) && succeeded > countAnsweredRequests(candidate) / 2
}

export function assessRelease(evidence: CanaryEvidence): ReleaseAssessment {
  const { candidate, old, countsResponses, countsConnections, guardReason } = evidence
  const looksWorse = looksWorseThanOld(evidence)
  if (looksWorse && countAnsweredRequests(old) > 0) return 'worseThanOld'
  if (guardReason !== undefined) return 'replacedByGuard'
  if (candidate.requests === 0) return 'noRequests'
  if (!countsResponses && !countsConnections) return 'noStatusCodes'
  if (candidate.crashes >= minCrashesToFail) return 'bothCrash'
  if (!isMostlyGood(candidate)) return 'mostlyNotGood'
  if (candidate.succeeded < minRequestsToJudge) return 'tooFewGood'
  if (looksWorse) return 'noBaseline'
  return hasUnexcusedFailures(evidence) ? 'tooFewToCompare' : 'passed'
}

/** Whether a release fails too often to pass on a small sample, although the old one fails too. */
function hasUnexcusedFailures(evidence: CanaryEvidence): boolean {
  const [candidate, old] = compareFailures(evidence)
  const tolerableRate = Math.max(failureRateMargin, failureRateOf(old))
  return failureRateOf(candidate) > tolerableRate && candidate.total < minResponsesToExcuseFailures
}

function isMostlyGood({ succeeded, requests }: ResponseCounts): boolean {
  return succeeded > requests / 2
}

function findCanaryFailure(input: VerdictInput): CanaryFailure | undefined {
  const { candidate, old, durationMs, ageMs, earlierFailureRate } = input
  if (crashesMoreOften(candidate, old)) return 'crashes'
  const timedOut = ageMs >= minStalledMs ? candidate.timedOut : 0
  const failures = compareFailures(input)
  const comparisons = [failures, compareFailuresAndWaits(input, timedOut + candidate.stalled)]
  // A long canary would repeat these tests too often, so it takes them only at its start and end.
  if (ageMs < maxCheckDurationMs || ageMs >= durationMs) {
    // Against a healthy release, less than half is enough. Not so for waits: caches may be cold.
    const isOldHealthy =
      earlierFailureRate === 0 && failureRateOf(failures[1]) < maxHealthyFailureRate
    if (isOldHealthy && failsClearlyMore(failures)) return 'failures'
    if (comparisons.some((each) => mostlyFails(each, earlierFailureRate))) return 'failures'
  }
  // Not only good and overdue requests: clients may give up on a hanging one before it is overdue.
  const isOldServing = old.requests > old.failed + old.intentional5xx
  if (ageMs >= maxCheckDurationMs && isOldServing && comparisons.some(hasOnlyFailed))
    return 'failures'
  if (durationMs === 0) return undefined
  // Later on, requests that are still waiting are left out: a canary may be slower.
  const errors = compareFailuresAndWaits(input, timedOut)
  return hasHigherErrorRate(failures) || hasHigherErrorRate(errors) ? 'errorRate' : undefined
}

/** Whether the evidence so far counts against the new release. */
function looksWorseThanOld(evidence: CanaryEvidence): boolean {
  const { candidate } = evidence
  if (hasHigherFailureRate(compareFailures(evidence))) return true
  const withWaits = compareFailuresAndWaits(evidence, candidate.timedOut + candidate.overdue)
  return hasHigherFailureRate(withWaits) && failureRateOf(withWaits[0]) >= 1 / 2
}

type FailureComparison = readonly [candidate: TrialCounts, old: TrialCounts]

function compareFailures({ candidate, old }: CanaryEvidence): FailureComparison {
  return [
    { failed: candidate.failed, total: countAnsweredRequests(candidate) },
    { failed: old.failed, total: countAnsweredRequests(old) },
  ]
}

/**
 * Also counts `unanswered` requests against the new release. On the other side is every long wait
 * at the old release, however it has ended: if long polls are normal there, they prove nothing.
 */
function compareFailuresAndWaits(
  { candidate, old }: CanaryEvidence,
  unanswered: number,
): FailureComparison {
  const oldUnanswered = old.timedOut + old.overdue
  return [
    { failed: candidate.failed + unanswered, total: countAnsweredRequests(candidate) + unanswered },
    {
      failed: Math.min(countAnsweredRequests(old), old.failed + old.answeredLate) + oldUnanswered,
      total: countAnsweredRequests(old) + oldUnanswered,
    },
  ]
}

function failureRateOf({ failed, total }: TrialCounts): number {
  return failed / Math.max(1, total)
}

function hasHigherFailureRate([candidate, old]: FailureComparison): boolean {
  return failureRateOf(candidate) > failureRateOf(old) + failureRateMargin
}

function crashesMoreOften(candidate: ReleaseStats, old: ReleaseStats): boolean {
  if (candidate.crashes < minCrashesToFail) return false
  const toTrialCounts = ({ crashes, requests }: ReleaseStats): TrialCounts => ({
    failed: crashes,
    total: requests + crashes,
  })
  return (
    old.crashes === 0 || fisherExactPValue(toTrialCounts(candidate), toTrialCounts(old)) < maxPValue
  )
}

function failsClearlyMore(comparison: FailureComparison): boolean {
  const [candidate, old] = comparison
  if (candidate.failed < minRequestsToJudge || !hasHigherFailureRate(comparison)) return false
  return fisherExactPValue(candidate, old) < maxPValue
}

function mostlyFails(comparison: FailureComparison, earlierFailureRate: number): boolean {
  const [candidate, old] = comparison
  if (failureRateOf(candidate) <= 1 / 2 || !failsClearlyMore(comparison)) return false
  // Fisher's test assumes independent requests. But a bot on a broken route, or clients that abort,
  // keep to their connections, so one release may get far more than its share of them. If all have
  // moved to the new release, only the old one's earlier responses show them.
  const isNearlyTotal =
    candidate.failed >= minErrorsIfOldAlsoFails && failureRateOf(candidate) > 1 - failureRateMargin
  return isNearlyTotal || Math.max(failureRateOf(old), earlierFailureRate) < failureRateMargin
}

/** For a site whose traffic is too low for `mostlyFails`. */
function hasOnlyFailed([candidate, old]: FailureComparison): boolean {
  const { failed, total } = candidate
  return failed >= minErrorsWithoutSuccess && failed === total && failureRateOf(old) < 1 / 2
}

function hasHigherErrorRate([candidate, old]: FailureComparison): boolean {
  if (
    candidate.failed < minRequestsToJudge ||
    failureRateOf(candidate) < canaryErrorRate.minRatio * failureRateOf(old)
  )
    return false
  return fisherExactPValue(candidate, old) < canaryErrorRate.maxPValue
}
