/**
 * Decides whether a new release passes or fails. The thresholds are documented in docs/deploys.md.
 */

/** The responses of one release since the canary began. */
export interface ResponseCounts {
  /** For protocols without status codes, these are connections. */
  readonly requests: number
  /** Responses with status 500. */
  readonly status500: number
  /** Responses with any 5xx status except 503, which apps send on purpose. */
  readonly errors: number
}

/** The response and crash counts of one release. */
export interface ReleaseStats extends ResponseCounts {
  /** How many of its kids crashed or were killed for being blocked. */
  readonly crashes: number
}

/** The input of `judgeRelease`. */
export interface VerdictInput {
  readonly fresh: ReleaseStats
  readonly old: ReleaseStats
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
}

export type CanaryFailure = 'crashes' | 'status500' | 'errorRate'
export type Verdict = 'wait' | 'pass' | CanaryFailure

/** An attempt passes after this time, or after this many good responses. */
export const checkDurationMs = 3_000
const enoughGoodResponses = 20

/** One crash may be bad luck; a second one confirms it. */
export const minCrashes = 2
const minErrors = 10

const maxCrashPValue = 0.01
const maxStatus500PValue = 1e-4
/** Stricter, because a long canary repeats the test thousands of times as its counts grow. */
const maxErrorRatePValue = 1e-6
/**
 * With millions of requests even a tiny difference is significant, so also require a large effect.
 */
const minErrorRateRatio = 1.5

export function judgeRelease(input: VerdictInput): Verdict {
  const { fresh, old, durationMs, ageMs, attempt, isQuiet } = input
  const isLong = durationMs > 0
  if (crashesMoreOften(fresh, old)) return 'crashes'
  if ((!isLong || ageMs <= checkDurationMs) && mostlyAnswers500(fresh, old)) return 'status500'
  if (isLong && hasHigherErrorRate(fresh, old)) return 'errorRate'
  if (ageMs < durationMs) return 'wait'
  // The new release crashes, but so does the old one. Further attempts might never last long
  // enough.
  if (fresh.crashes >= minCrashes) return 'pass'
  if (attempt === undefined) return 'wait'
  const isOver = attempt.goodResponses >= enoughGoodResponses || attempt.ageMs >= checkDurationMs
  return isOver || isQuiet ? 'pass' : 'wait'
}

function crashesMoreOften(fresh: ReleaseStats, old: ReleaseStats): boolean {
  if (fresh.crashes < minCrashes) return false
  const toTrialCounts = ({ crashes, requests }: ReleaseStats): TrialCounts => ({
    failed: crashes,
    total: requests + crashes,
  })
  return old.crashes === 0 || fisherExact(toTrialCounts(fresh), toTrialCounts(old)) < maxCrashPValue
}

function mostlyAnswers500(fresh: ResponseCounts, old: ResponseCounts): boolean {
  if (fresh.status500 < minErrors || fresh.status500 * 2 <= fresh.requests) return false
  return pValueFor('status500', fresh, old) < maxStatus500PValue
}

function hasHigherErrorRate(fresh: ResponseCounts, old: ResponseCounts): boolean {
  if (fresh.errors < minErrors) return false
  if (fresh.errors * old.requests < minErrorRateRatio * old.errors * fresh.requests) return false
  return pValueFor('errors', fresh, old) < maxErrorRatePValue
}

function pValueFor(
  count: 'status500' | 'errors',
  fresh: ResponseCounts,
  old: ResponseCounts,
): number {
  return fisherExact(
    { failed: fresh[count], total: fresh.requests },
    { failed: old[count], total: old.requests },
  )
}

/* Fisher's exact test, one-sided: does one group fail more often than another? */

/** The number of trials in a group, and how many of them failed. */
export interface TrialCounts {
  readonly failed: number
  readonly total: number
}

/** Caps the computation. Only millions of failures at nearly equal rates need more terms. */
const maxTerms = 10_000

/**
 * The p-value: the probability that `suspect` gets at least its number of failures by chance, if
 * both groups really fail equally often. It is 1 if `suspect` does not fail more often.
 */
export function fisherExact(suspect: TrialCounts, baseline: TrialCounts): number {
  if (suspect.failed * baseline.total <= baseline.failed * suspect.total) return 1
  const totalFailures = suspect.failed + baseline.failed
  // The upper tail of the hypergeometric distribution. Each term follows from the one before.
  let term = Math.exp(
    logChoose(suspect.total, suspect.failed) +
      logChoose(baseline.total, baseline.failed) -
      logChoose(suspect.total + baseline.total, totalFailures),
  )
  let sum = term
  const last = Math.min(suspect.total, totalFailures, suspect.failed + maxTerms)
  for (let k = suspect.failed; k < last && term > sum * Number.EPSILON; k++) {
    term *=
      ((suspect.total - k) * (totalFailures - k)) /
      ((k + 1) * (baseline.total - totalFailures + k + 1))
    sum += term
  }
  return Math.min(1, sum)
}

function logChoose(n: number, k: number): number {
  return logFactorial(n) - logFactorial(k) - logFactorial(n - k)
}

function logFactorial(n: number): number {
  if (n < 20) return n < 2 ? 0 : Math.log(n) + logFactorial(n - 1)
  // Stirling's series. From 20 on, its error is below 1e-9.
  return n * Math.log(n) - n + Math.log(2 * Math.PI * n) / 2 + 1 / (12 * n) - 1 / (360 * n ** 3)
}
