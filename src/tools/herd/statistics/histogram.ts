/**
 * A latency histogram with 1.6 % precision. The load client fills it and derives percentiles from
 * it. Pure.
 */

import type { Percentiles } from '../results.js'

/** Buckets per power of two. Below this value, each microsecond has its own bucket. */
const bucketsPerDoubling = 64

export type Histogram = readonly (readonly [us: number, count: number])[]

/** Counts latencies by bucket, and also keeps the exact maximum. */
export class LatencyHistogram {
  readonly #counts = new Map<number, number>()
  #maxUs = 0

  add(us: number): void {
    const bucket = bucketOf(us)
    this.#counts.set(bucket, (this.#counts.get(bucket) ?? 0) + 1)
    if (us > this.#maxUs) this.#maxUs = us
  }

  /** The buckets in ascending order. */
  get histogram(): Histogram {
    return [...this.#counts].sort(([a], [b]) => a - b)
  }

  get percentiles(): Percentiles {
    const { histogram } = this
    const getPercentile = (p: number) => percentileOf(histogram, p)
    const max = histogram.length === 0 ? null : Math.round(this.#maxUs)
    return {
      p50: getPercentile(0.5),
      p90: getPercentile(0.9),
      p99: getPercentile(0.99),
      p999: getPercentile(0.999),
      max,
    }
  }
}

/** The lower bound of the bucket that a latency falls into. */
export function bucketOf(us: number): number {
  const wholeUs = Math.max(0, Math.floor(us))
  if (wholeUs < bucketsPerDoubling) return wholeUs
  const step = 2 ** (Math.floor(Math.log2(wholeUs)) - Math.log2(bucketsPerDoubling))
  return Math.floor(wholeUs / step) * step
}

/** The bucket that contains the quantile `p` (0 to 1); null for an empty histogram. */
export function percentileOf(histogram: Histogram, p: number): number | null {
  const total = histogram.reduce((sum, [, count]) => sum + count, 0)
  let cumulativeCount = 0
  for (const [us, count] of histogram) {
    cumulativeCount += count
    if (cumulativeCount > p * total || cumulativeCount === total) return us
  }
  return null
}
