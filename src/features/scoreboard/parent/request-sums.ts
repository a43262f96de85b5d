/** Request totals over all kids, including exited ones. */

import { closeReasons } from '../../../protocol/close-reasons.js'
import { durationBucketsMs } from '../../../protocol/duration-buckets.js'
import { type Entry, subBucketCount } from '../entry.js'

export class RequestSums {
  /** Response counts by status class, from 1xx to 5xx. */
  answers: number[] = Array(5).fill(0)
  /** The duration histogram, by sub-bucket. */
  durations: number[] = Array(durationBucketsMs.length * subBucketCount + 1).fill(0)
  /** The total duration in milliseconds. */
  sum = 0
  /** By the index of the reason in `closeReasons`. */
  keepAliveCloses: number[] = closeReasons.map(() => 0)

  add({ answers, durations, sum }: Pick<Entry, 'answers' | 'durations' | 'sum'>): this {
    this.answers = this.answers.map((count, index) => count + (answers[index] ?? 0))
    this.durations = this.durations.map((count, index) => count + (durations[index] ?? 0))
    this.sum += sum
    return this
  }

  addCloses({ keepAliveCloses }: Pick<RequestSums, 'keepAliveCloses'>): this {
    this.keepAliveCloses = this.keepAliveCloses.map(
      (count, at) => count + (keepAliveCloses[at] ?? 0),
    )
    return this
  }
}

/** The total number of responses. */
export function countResponses({ answers }: Pick<Entry, 'answers'>): number {
  return answers.reduce((sum, count) => sum + count, 0)
}

/**
 * The duration in milliseconds that `fraction` of the requests since `previous` did not exceed;
 * undefined if there were none. Accurate to a quarter of a bucket.
 */
export function percentile(
  fraction: number,
  { durations }: Pick<Entry, 'durations'>,
  previous?: Pick<Entry, 'durations'>,
): number | undefined {
  const counts = durations.map((count, index) =>
    Math.max(0, count - (previous?.durations[index] ?? 0)),
  )
  const total = counts.reduce((sum, count) => sum + count, 0)
  if (total === 0) return undefined
  let remaining = fraction * total
  const index = counts.findIndex((count) => {
    remaining -= count
    return remaining <= 0
  })
  const bucket = Math.floor(index / subBucketCount)
  const end = durationBucketsMs[bucket]
  // The percentile is in the overflow bucket, which has no upper bound.
  if (end === undefined) return durationBucketsMs.at(-1)
  const start = durationBucketsMs[bucket - 1] ?? 0
  const width = (end - start) / subBucketCount
  const position = 1 + remaining / (counts[index] as number)
  return start + width * ((index % subBucketCount) + position)
}
