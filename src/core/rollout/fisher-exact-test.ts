/** Fisher's exact test, one-sided: does one group fail more often than another? */

/** The number of trials in a group, and how many of them failed. */
export interface TrialCounts {
  readonly failed: number
  readonly total: number
}

/** Caps the computation. Only millions of failures at nearly equal rates need more terms. */
const maxSummedTerms = 10_000

/**
 * The p-value: the probability that `suspect` gets at least its number of failures by chance, if
 * both groups really fail equally often. It is 1 if `suspect` does not fail more often.
 */
export function fisherExactPValue(suspect: TrialCounts, baseline: TrialCounts): number {
  if (suspect.failed * baseline.total <= baseline.failed * suspect.total) return 1
  const totalFailures = suspect.failed + baseline.failed
  // The upper tail of the hypergeometric distribution. Each term follows from the one before.
  let term = Math.exp(
    logBinomialCoefficient(suspect.total, suspect.failed) +
      logBinomialCoefficient(baseline.total, baseline.failed) -
      logBinomialCoefficient(suspect.total + baseline.total, totalFailures),
  )
  let sum = term
  const last = Math.min(suspect.total, totalFailures, suspect.failed + maxSummedTerms)
  for (let k = suspect.failed; k < last && term > sum * Number.EPSILON; k++) {
    term *=
      ((suspect.total - k) * (totalFailures - k)) /
      ((k + 1) * (baseline.total - totalFailures + k + 1))
    sum += term
  }
  return Math.min(1, sum)
}

function logBinomialCoefficient(n: number, k: number): number {
  return logFactorial(n) - logFactorial(k) - logFactorial(n - k)
}

function logFactorial(n: number): number {
  if (n < 20) return n < 2 ? 0 : Math.log(n) + logFactorial(n - 1)
  // Stirling's series. From 20 on, its error is below 1e-9.
  return n * Math.log(n) - n + Math.log(2 * Math.PI * n) / 2 + 1 / (12 * n) - 1 / (360 * n ** 3)
}
