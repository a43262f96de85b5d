/** Request totals over all kids, including exited ones. */

import { closeReasons } from '../../../../protocol/close-reasons.js'
import { durationBucketsMs, findPercentileBucket } from '../../../../protocol/duration-buckets.js'
import {
  durationHistogramLength,
  type ScoreboardEntry,
  statusClassCount,
  subBucketCount,
} from '../entry.js'

export class RequestTotals {
  /** Response counts by status class, from 1xx to 5xx. */
  countsByStatusClass: number[] = Array(statusClassCount).fill(0)
  /** The duration histogram, by sub-bucket. */
  durationHistogram: number[] = Array(durationHistogramLength).fill(0)
  /** The total duration in milliseconds. */
  totalDurationMs = 0
  /** By the index of the reason in `closeReasons`. */
  keepAliveCloses: number[] = closeReasons.map(() => 0)

  add({
    countsByStatusClass,
    durationHistogram,
    totalDurationMs,
  }: Pick<ScoreboardEntry, 'countsByStatusClass' | 'durationHistogram' | 'totalDurationMs'>): this {
    this.countsByStatusClass = addHistograms(countsByStatusClass, this.countsByStatusClass)
    this.durationHistogram = addHistograms(durationHistogram, this.durationHistogram)
    this.totalDurationMs += totalDurationMs
    return this
  }

  addKeepAliveCloses({ keepAliveCloses }: Pick<RequestTotals, 'keepAliveCloses'>): this {
    this.keepAliveCloses = addHistograms(keepAliveCloses, this.keepAliveCloses)
    return this
  }
}

/** The sum has as many buckets as `other`. */
export function addHistograms(one: readonly number[], other: readonly number[]): number[] {
  return other.map((count, index) => count + (one[index] ?? 0))
}

/** The total number of responses. */
export function countResponses({
  countsByStatusClass,
}: Pick<ScoreboardEntry, 'countsByStatusClass'>): number {
  return countsByStatusClass.reduce((sum, count) => sum + count, 0)
}

/**
 * The duration in milliseconds that `fraction` of the requests since `previous` did not exceed;
 * undefined if there were none. Accurate to a quarter of a bucket.
 */
export function percentile(
  fraction: number,
  { durationHistogram }: Pick<ScoreboardEntry, 'durationHistogram'>,
  previous?: Pick<ScoreboardEntry, 'durationHistogram'>,
): number | undefined {
  const counts = durationHistogram.map((count, index) =>
    Math.max(0, count - (previous?.durationHistogram[index] ?? 0)),
  )
  const found = findPercentileBucket(fraction, counts)
  if (found === undefined) return undefined
  const { index, position } = found
  const bucket = Math.floor(index / subBucketCount)
  const end = durationBucketsMs[bucket]
  // The percentile is in the overflow bucket, which has no upper bound.
  if (end === undefined) return durationBucketsMs.at(-1)
  const start = durationBucketsMs[bucket - 1] ?? 0
  const width = (end - start) / subBucketCount
  return start + width * ((index % subBucketCount) + position)
}
