/**
 * Decides whether a new release passes, fails or could not be checked. The thresholds are
 * documented in docs/dev/reload-check.md.
 */

import { fisherExactPValue, type TrialCounts } from './fisher-exact-test.js'

/** What became of the requests of one release since the canary began. */
export interface ResponseCounts {
  /** All requests that it has received. For protocols without status codes, the connections. */
  readonly requests: number
  readonly succeeded: number
  /** Answered with 500, 502 or 504, or destroyed by the app without a response. */
  readonly failed: number
  /** Answered with another 5xx status, such as 503, which apps send on purpose. */
  readonly intentional5xx: number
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
  /** Whether kids classify their requests. If not, only connections and crashes are known. */
  readonly countsResponses: boolean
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
  | 'noGoodResponse'
  | 'inconclusive' // the evidence is against the release, but too thin to reject it
  | 'noStatusCodes' // only crashes could have been seen

/** An attempt may end after this time, or after this many good responses. */
export const defaultCheckDurationMs = 3_000
const goodResponsesToPass = 20
/** A check goes on for this long while it has only failures, or no responses. */
export const maxCheckDurationMs = 30_000

/** A request that is still waiting may yet be answered, so it rejects a release only after this. */
export const minStalledMs = 16_000
/** For this long, clients that give up do not reject a release, because its caches may be cold. */
const warmUpMs = 10_000

/** One crash may be bad luck; a second one confirms it. */
export const minCrashesToFail = 2
const minErrorsToFail = 10
/** Enough at the end of a check, if the new release has done nothing but fail. */
const minErrorsWithoutSuccess = 5

/** If the old release fails this often too, only a nearly total failure of the new one counts. */
const maxHealthyErrorRate = 0.1
const minErrorsIfOldAlsoFails = 50
const minErrorRateIfOldAlsoFails = 0.95

const maxCrashPValue = 0.01
const maxFailurePValue = 1e-4
/** Stricter, because a long canary repeats the test thousands of times as its counts grow. */
const maxErrorRatePValue = 1e-6
/**
 * With millions of requests even a tiny difference is significant, so also require a large effect.
 */
const minErrorRateRatio = 1.5
/** Failure rates that differ by less are the same for the default check. */
const minErrorRateDifference = 0.1

/** The wait from which a request counts as far longer than usual for the old release. */
export function overdueAfterMs(oldMedianMs: number, timeScale = 1): number {
  return Math.max(500 * timeScale, 10 * oldMedianMs)
}

/** Requests that are known to have gone wrong. */
export function countErrors({ failed, timedOut }: ResponseCounts): number {
  return failed + timedOut
}

/** Requests that the app has dealt with, well or badly. */
export function countAnsweredRequests({
  succeeded,
  failed,
  intentional5xx,
}: ResponseCounts): number {
  return succeeded + failed + intentional5xx
}

export function judgeRelease(input: VerdictInput): CanaryDecision {
  const { candidate, old, durationMs, ageMs, currentAttempt, hasNoTraffic, countsResponses } = input
  const failure = findCanaryFailure(input)
  if (failure !== undefined) return failure
  if (ageMs < durationMs) return 'wait'
  // The new release crashes, but so does the old one. Further attempts might never last long
  // enough.
  if (candidate.crashes >= minCrashesToFail) return 'deploy'
  if (currentAttempt === undefined) return 'wait'
  const isOver =
    currentAttempt.goodResponses >= goodResponsesToPass ||
    currentAttempt.ageMs >= defaultCheckDurationMs
  if (!isOver && !hasNoTraffic) return 'wait'
  if (!countsResponses || ageMs >= maxCheckDurationMs) return 'deploy'
  const awaitsFirstResponse =
    !hasNoTraffic && countAnsweredRequests(candidate) === 0 && countAnsweredRequests(old) > 0
  return awaitsFirstResponse || looksWorseThanOld(input) ? 'wait' : 'deploy'
}

export function assessRelease(evidence: CanaryEvidence): ReleaseAssessment {
  const { candidate, countsResponses } = evidence
  if (candidate.requests === 0) return 'noRequests'
  if (!countsResponses) return 'noStatusCodes'
  if (candidate.succeeded === 0) return 'noGoodResponse'
  return candidate.crashes >= minCrashesToFail || looksWorseThanOld(evidence)
    ? 'inconclusive'
    : 'passed'
}

function findCanaryFailure(input: VerdictInput): CanaryFailure | undefined {
  const { candidate, old, durationMs, ageMs, earlierFailureRate } = input
  if (crashesMoreOften(candidate, old)) return 'crashes'
  const unanswered = candidate.stalled + (ageMs >= warmUpMs ? candidate.timedOut : 0)
  const failures = compareFailures(input)
  const failuresAndWaits = compareFailuresAndWaits(input, unanswered)
  if (ageMs < maxCheckDurationMs || durationMs === 0) {
    const comparisons = [failures, failuresAndWaits]
    if (comparisons.some((each) => mostlyFails(each, earlierFailureRate))) return 'failures'
  }
  const hasOnlyFailed =
    candidate.succeeded + candidate.intentional5xx === 0 &&
    candidate.failed + unanswered >= minErrorsWithoutSuccess
  if (ageMs >= maxCheckDurationMs && hasOnlyFailed) {
    const baseline = (candidate.failed >= minErrorsWithoutSuccess ? failures : failuresAndWaits)[1]
    if (old.succeeded > 0 && failureRateOf(baseline) < 1 / 2) return 'failures'
  }
  if (durationMs === 0) return undefined
  // Later on, requests that are still waiting are left out: a canary may be slower.
  const errors = compareFailuresAndWaits(input, ageMs >= warmUpMs ? candidate.timedOut : 0)
  return hasHigherErrorRate(failures) || hasHigherErrorRate(errors) ? 'errorRate' : undefined
}

/** Whether the evidence so far counts against the new release. */
function looksWorseThanOld(evidence: CanaryEvidence): boolean {
  const { candidate } = evidence
  const failures = compareFailures(evidence)
  // A few failures may be the start of many.
  if (hasHigherFailureRate(failures) && candidate.succeeded < goodResponsesToPass) return true
  const withWaits = compareFailuresAndWaits(evidence, candidate.timedOut + candidate.overdue)
  return [failures, withWaits].some(
    (each) => hasHigherFailureRate(each) && failureRateOf(each[0]) >= 1 / 2,
  )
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
  return failureRateOf(candidate) > failureRateOf(old) + minErrorRateDifference
}

function crashesMoreOften(candidate: ReleaseStats, old: ReleaseStats): boolean {
  if (candidate.crashes < minCrashesToFail) return false
  const toTrialCounts = ({ crashes, requests }: ReleaseStats): TrialCounts => ({
    failed: crashes,
    total: requests + crashes,
  })
  return (
    old.crashes === 0 ||
    fisherExactPValue(toTrialCounts(candidate), toTrialCounts(old)) < maxCrashPValue
  )
}

function mostlyFails(comparison: FailureComparison, earlierFailureRate: number): boolean {
  const [candidate, old] = comparison
  if (
    candidate.failed < minErrorsToFail ||
    failureRateOf(candidate) <= 1 / 2 ||
    !hasHigherFailureRate(comparison)
  )
    return false
  // Fisher's test assumes independent requests. But a bot on a broken route, or clients that abort,
  // keep to their connections, so one release may get far more than its share of them. If all have
  // moved to the new release, only the old one's earlier responses show them.
  const isNearlyTotal =
    candidate.failed >= minErrorsIfOldAlsoFails &&
    failureRateOf(candidate) >= minErrorRateIfOldAlsoFails
  if (Math.max(failureRateOf(old), earlierFailureRate) >= maxHealthyErrorRate && !isNearlyTotal)
    return false
  return fisherExactPValue(candidate, old) < maxFailurePValue
}

function hasHigherErrorRate([candidate, old]: FailureComparison): boolean {
  if (
    candidate.failed < minErrorsToFail ||
    failureRateOf(candidate) < minErrorRateRatio * failureRateOf(old)
  )
    return false
  return fisherExactPValue(candidate, old) < maxErrorRatePValue
}
