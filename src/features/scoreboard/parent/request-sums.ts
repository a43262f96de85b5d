/** Request totals over all kids, including exited ones. */

import { classes } from '../../../protocol/duration-classes.js'
import { type Entry, partsOfClass } from '../entry.js'

export class RequestSums {
  /** Response counts by status class, from 1xx to 5xx. */
  answers: number[] = Array(5).fill(0)
  /** The duration histogram, by sub-bucket. */
  durations: number[] = Array(classes.length * partsOfClass + 1).fill(0)
  /** The total duration in milliseconds. */
  sum = 0

  add({ answers, durations, sum }: Pick<Entry, 'answers' | 'durations' | 'sum'>): this {
    this.answers = this.answers.map((count, at) => count + (answers[at] ?? 0))
    this.durations = this.durations.map((count, at) => count + (durations[at] ?? 0))
    this.sum += sum
    return this
  }
}

/** The total number of responses. */
export function answered({ answers }: Pick<Entry, 'answers'>): number {
  return answers.reduce((sum, count) => sum + count, 0)
}

/**
 * The duration in milliseconds that `fraction` of the requests since `previous` did not exceed;
 * undefined if there were none. Accurate to a quarter of a bucket.
 */
export function percentile(
  part: number,
  { durations }: Pick<Entry, 'durations'>,
  before?: Pick<Entry, 'durations'>,
): number | undefined {
  const counts = durations.map((count, at) => Math.max(0, count - (before?.durations[at] ?? 0)))
  const total = counts.reduce((sum, count) => sum + count, 0)
  if (total === 0) return undefined
  let rest = part * total
  const at = counts.findIndex((count) => {
    rest -= count
    return rest <= 0
  })
  const place = Math.floor(at / partsOfClass)
  const end = classes[place]
  // The percentile is in the overflow bucket, which has no upper bound.
  if (end === undefined) return classes.at(-1)
  const start = classes[place - 1] ?? 0
  const width = (end - start) / partsOfClass
  const within = 1 + rest / (counts[at] as number)
  return start + width * ((at % partsOfClass) + within)
}
