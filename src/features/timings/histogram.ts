/** A histogram of durations with fixed buckets, for metrics. Adding a value allocates nothing. */

import { classes } from '../../protocol/duration-classes.js'

export class Histogram {
  /** The count per bucket. The last one is the overflow bucket. */
  readonly counts = new Float64Array(classes.length + 1)
  /** The sum of all durations, in milliseconds. */
  sum = 0

  /** Records `times` occurrences of a duration in milliseconds. */
  add(duration: number, times = 1): void {
    const time = Math.max(0, duration)
    let at = 0
    while (time > (classes[at] ?? Number.POSITIVE_INFINITY)) at++
    this.counts[at] = (this.counts[at] ?? 0) + times
    this.sum += time * times
  }
}

/** Zeroes the buckets that start below `minMs`. */
export function longer(counts: readonly number[], least: number): number[] {
  return counts.map((count, at) => ((classes[at - 1] ?? 0) >= least ? count : 0))
}

/**
 * The upper bound, in milliseconds, of the bucket that contains the given percentile. Undefined if
 * the histogram is empty or that is the overflow bucket.
 */
export function percentile(part: number, counts: readonly number[]): number | undefined {
  let rest = part * counts.reduce((sum, count) => sum + count, 0)
  if (rest === 0) return undefined
  const at = counts.findIndex((count) => {
    rest -= count
    return rest <= 0
  })
  return classes[at]
}
