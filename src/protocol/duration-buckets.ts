/** The histogram buckets for duration metrics, shared by the parent and kids. */

/** The upper bounds of the buckets, from an accept (0.1 ms) to a download of several minutes. */
export const durationBucketsMs: readonly number[] = [
  0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000,
  300_000,
]
