/** A histogram of durations with fixed buckets, for metrics. Adding a value allocates nothing. */

import { durationBucketsMs, findPercentileBucket } from '../../../protocol/duration-buckets.js'

export class Histogram {
  /** The count per bucket. The last one is the overflow bucket. */
  readonly counts = new Float64Array(durationBucketsMs.length + 1)
  /** The sum of all durations, in milliseconds. */
  sum = 0

  /** Records `times` occurrences of a duration in milliseconds. */
  add(duration: number, times = 1): void {
    const time = Math.max(0, duration)
    let bucket = 0
    while (time > (durationBucketsMs[bucket] ?? Number.POSITIVE_INFINITY)) bucket++
    this.counts[bucket] = (this.counts[bucket] ?? 0) + times
    this.sum += time * times
  }
}

/** Zeroes the buckets that start below `minMs`. */
export function countsLongerThan(counts: readonly number[], minMs: number): number[] {
  return counts.map((count, bucket) => ((durationBucketsMs[bucket - 1] ?? 0) >= minMs ? count : 0))
}

/**
 * The upper bound, in milliseconds, of the bucket that contains the given percentile. Undefined if
 * the histogram is empty or that is the overflow bucket.
 */
export function percentile(fraction: number, counts: readonly number[]): number | undefined {
  const bucket = findPercentileBucket(fraction, counts)
  return bucket && durationBucketsMs[bucket.index]
}
