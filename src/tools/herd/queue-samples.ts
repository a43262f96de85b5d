/** Downsamples backlog readings to the number that a record stores and a plot can show. Pure. */

/** [milliseconds since the start, connections in the backlog]. */
export type QueueSample = readonly [ms: number, depth: number]

/** The maximum number of samples in a measurement: one per column of a plot. */
export const MOST_SAMPLES = 200

/**
 * Reduces time-ordered samples to at most `maxSamples`. Each group of adjacent samples becomes one,
 * with the group's first time and its largest depth, so that short peaks stay visible.
 */
export function thinned(samples: readonly QueueSample[], most = MOST_SAMPLES): QueueSample[] {
  const together = Math.max(1, Math.ceil(samples.length / most))
  const kept: QueueSample[] = []
  for (let from = 0; from < samples.length; from += together) {
    const some = samples.slice(from, from + together)
    const [ms] = some[0] as QueueSample
    kept.push([ms, Math.max(...some.map(([, depth]) => depth))])
  }
  return kept
}
