/**
 * Decides whether a new release passes, fails or could not be checked. The thresholds are
 * documented in docs/deploys.md.
 */

import { fisherExact, type TrialCounts } from './fisher.js'

/** What became of the requests of one release since the canary began. */
export interface ResponseCounts {
  /** All requests that it has received. For protocols without status codes, the connections. */
  readonly requests: number
  readonly good: number
  /** Answered with 500, 502 or 504, or destroyed by the app without a response. */
  readonly failed: number
  /** Answered with another 5xx status, such as 503, which apps send on purpose. */
  readonly neutral: number
  /**
   * These three have waited far longer than the old release's requests usually do. Then they were
   * answered, or their clients gave up, or they are still waiting.
   */
  readonly late: number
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

export const noStats: ReleaseStats = {
  requests: 0,
  good: 0,
  failed: 0,
  neutral: 0,
  late: 0,
  timedOut: 0,
  overdue: 0,
  stalled: 0,
  crashes: 0,
}

/** What is known about both releases. */
export interface Evidence {
  readonly fresh: ReleaseStats
  readonly old: ReleaseStats
  /** Whether kids classify their requests. If not, only connections and crashes are known. */
  readonly countsResponses: boolean
}

/** The input of `judgeRelease`. */
export interface VerdictInput extends Evidence {
  /** How long the canary should run; 0 for the default check. */
  readonly durationMs: number
  /** Time since the first canary kid came up. */
  readonly ageMs: number
  /**
   * The current attempt: how long its kid has been up, and how many good responses it has sent. A
   * crash ends an attempt, so this is undefined until the next kid is up.
   */
  readonly attempt: { readonly ageMs: number; readonly goodResponses: number } | undefined
  /** No client is sending requests, so waiting would bring no evidence. */
  readonly isQuiet: boolean
  /** The highest share of failures among an old kid's last responses before the canary began. */
  readonly earlierFailureRate: number
}

export type CanaryFailure = 'crashes' | 'failures' | 'errorRate'
export type Decision = 'wait' | 'deploy' | CanaryFailure

/** What a finished check knows about a release that is deployed. Only `passed` vouches for it. */
export type Assessment =
  | 'passed'
  | 'noRequests' // none has reached the new release
  | 'noGoodResponse'
  | 'inconclusive' // the evidence is against the release, but too thin to reject it
  | 'noStatusCodes' // only crashes could have been seen

/** An attempt may end after this time, or after this many good responses. */
export const checkDurationMs = 3_000
const enoughGoodResponses = 20
/** A check goes on for this long while it has only bad news, or none. */
export const maxCheckDurationMs = 30_000

/** A request that is still waiting may yet be answered, so it rejects a release only after this. */
export const minStalledMs = 16_000
/** For this long, clients that give up do not reject a release, because its caches may be cold. */
const warmUpMs = 10_000

/** One crash may be bad luck; a second one confirms it. */
export const minCrashes = 2
const minErrors = 10
/** Enough at the end of a check, if the new release has done nothing but fail. */
const minErrorsWithoutSuccess = 5

/** If the old release fails this often too, only a nearly total failure of the new one counts. */
const maxHealthyRate = 0.1
const minErrorsAmidFailures = 50
const minRateAmidFailures = 0.95

const maxCrashPValue = 0.01
const maxFailurePValue = 1e-4
/** Stricter, because a long canary repeats the test thousands of times as its counts grow. */
const maxErrorRatePValue = 1e-6
/**
 * With millions of requests even a tiny difference is significant, so also require a large effect.
 */
const minErrorRateRatio = 1.5
/** Failure rates that differ by less are the same for the default check. */
const minRateDifference = 0.1

/** The wait from which a request counts as far longer than usual for the old release. */
export function overdueAfterMs(oldMedianMs: number, timeScale = 1): number {
  return Math.max(500 * timeScale, 10 * oldMedianMs)
}

/** Requests that are known to have gone wrong. */
export function countErrors({ failed, timedOut }: ResponseCounts): number {
  return failed + timedOut
}

/** Requests that the app has dealt with, well or badly. */
export function countAnswered({ good, failed, neutral }: ResponseCounts): number {
  return good + failed + neutral
}

export function judgeRelease(input: VerdictInput): Decision {
  const { fresh, old, durationMs, ageMs, attempt, isQuiet, countsResponses } = input
  const failure = findFailure(input)
  if (failure !== undefined) return failure
  if (ageMs < durationMs) return 'wait'
  // The new release crashes, but so does the old one. Further attempts might never last long
  // enough.
  if (fresh.crashes >= minCrashes) return 'deploy'
  if (attempt === undefined) return 'wait'
  const isOver = attempt.goodResponses >= enoughGoodResponses || attempt.ageMs >= checkDurationMs
  if (!isOver && !isQuiet) return 'wait'
  if (!countsResponses || ageMs >= maxCheckDurationMs) return 'deploy'
  const awaitsFirstResponse = !isQuiet && countAnswered(fresh) === 0 && countAnswered(old) > 0
  return awaitsFirstResponse || isSuspect(input) ? 'wait' : 'deploy'
}

export function assessRelease(evidence: Evidence): Assessment {
  const { fresh, countsResponses } = evidence
  if (fresh.requests === 0) return 'noRequests'
  if (!countsResponses) return 'noStatusCodes'
  if (fresh.good === 0) return 'noGoodResponse'
  return fresh.crashes >= minCrashes || isSuspect(evidence) ? 'inconclusive' : 'passed'
}

function findFailure(input: VerdictInput): CanaryFailure | undefined {
  const { fresh, old, durationMs, ageMs, earlierFailureRate } = input
  if (crashesMoreOften(fresh, old)) return 'crashes'
  const unanswered = fresh.stalled + (ageMs >= warmUpMs ? fresh.timedOut : 0)
  const failures = compareFailures(input)
  const failuresAndWaits = compareFailuresAndWaits(input, unanswered)
  if (ageMs < maxCheckDurationMs || durationMs === 0) {
    const comparisons = [failures, failuresAndWaits]
    if (comparisons.some((each) => mostlyFails(each, earlierFailureRate))) return 'failures'
  }
  const hasOnlyFailed =
    fresh.good + fresh.neutral === 0 && fresh.failed + unanswered >= minErrorsWithoutSuccess
  if (ageMs >= maxCheckDurationMs && hasOnlyFailed) {
    const baseline = (fresh.failed >= minErrorsWithoutSuccess ? failures : failuresAndWaits)[1]
    if (old.good > 0 && rateOf(baseline) < 1 / 2) return 'failures'
  }
  if (durationMs === 0) return undefined
  // Later on, requests that are still waiting are left out: a canary may be slower.
  const errors = compareFailuresAndWaits(input, ageMs >= warmUpMs ? fresh.timedOut : 0)
  return hasHigherErrorRate(failures) || hasHigherErrorRate(errors) ? 'errorRate' : undefined
}

/** Whether the evidence so far speaks against the new release. */
function isSuspect(evidence: Evidence): boolean {
  const { fresh } = evidence
  const failures = compareFailures(evidence)
  // A few failures may be the start of many.
  if (isWorse(failures) && fresh.good < enoughGoodResponses) return true
  const withWaits = compareFailuresAndWaits(evidence, fresh.timedOut + fresh.overdue)
  return [failures, withWaits].some((each) => isWorse(each) && rateOf(each[0]) >= 1 / 2)
}

type Comparison = readonly [fresh: TrialCounts, old: TrialCounts]

function compareFailures({ fresh, old }: Evidence): Comparison {
  return [
    { failed: fresh.failed, total: countAnswered(fresh) },
    { failed: old.failed, total: countAnswered(old) },
  ]
}

/**
 * Also counts `unanswered` requests against the new release. On the other side is every long wait
 * at the old release, however it has ended: if long polls are normal there, they prove nothing.
 */
function compareFailuresAndWaits({ fresh, old }: Evidence, unanswered: number): Comparison {
  const oldUnanswered = old.timedOut + old.overdue
  return [
    { failed: fresh.failed + unanswered, total: countAnswered(fresh) + unanswered },
    {
      failed: Math.min(countAnswered(old), old.failed + old.late) + oldUnanswered,
      total: countAnswered(old) + oldUnanswered,
    },
  ]
}

function rateOf({ failed, total }: TrialCounts): number {
  return failed / Math.max(1, total)
}

function isWorse([fresh, old]: Comparison): boolean {
  return rateOf(fresh) > rateOf(old) + minRateDifference
}

function crashesMoreOften(fresh: ReleaseStats, old: ReleaseStats): boolean {
  if (fresh.crashes < minCrashes) return false
  const toTrialCounts = ({ crashes, requests }: ReleaseStats): TrialCounts => ({
    failed: crashes,
    total: requests + crashes,
  })
  return old.crashes === 0 || fisherExact(toTrialCounts(fresh), toTrialCounts(old)) < maxCrashPValue
}

function mostlyFails(comparison: Comparison, earlierFailureRate: number): boolean {
  const [fresh, old] = comparison
  if (fresh.failed < minErrors || rateOf(fresh) <= 1 / 2 || !isWorse(comparison)) return false
  // Fisher's test assumes independent requests. But a bot on a broken route, or clients that abort,
  // keep to their connections, so one release may get far more than its share of them. If all have
  // moved to the new release, only the old one's earlier responses show them.
  const isNearlyTotal =
    fresh.failed >= minErrorsAmidFailures && rateOf(fresh) >= minRateAmidFailures
  if (Math.max(rateOf(old), earlierFailureRate) >= maxHealthyRate && !isNearlyTotal) return false
  return fisherExact(fresh, old) < maxFailurePValue
}

function hasHigherErrorRate([fresh, old]: Comparison): boolean {
  if (fresh.failed < minErrors || rateOf(fresh) < minErrorRateRatio * rateOf(old)) return false
  return fisherExact(fresh, old) < maxErrorRatePValue
}
