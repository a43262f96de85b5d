/** The histogram buckets for duration metrics, shared by the parent and kids. */

/** The upper bounds of the buckets, from an accept (0.1 ms) to a download of several minutes. */
export const durationBucketsMs: readonly number[] = [
  0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000,
  300_000,
]

/**
 * Finds the bucket that contains a percentile, and the percentile's position in it, from 0 to 1.
 * Returns undefined for an empty histogram.
 */
export function findPercentileBucket(
  fraction: number,
  counts: readonly number[],
): { index: number; position: number } | undefined {
  let remaining = fraction * counts.reduce((sum, count) => sum + count, 0)
  if (remaining === 0) return undefined
  const index = counts.findIndex((count) => {
    remaining -= count
    return remaining <= 0
  })
  return { index, position: 1 + remaining / (counts[index] as number) }
}
