/** Downsamples backlog readings to the number that a record stores and a plot can show. Pure. */

/** [milliseconds since the start, connections in the backlog]. */
export type QueueSample = readonly [ms: number, depth: number]

/** The maximum number of samples in a measurement: one per column of a plot. */
export const MAX_SAMPLES = 200

/**
 * Reduces time-ordered samples to at most `maxSamples`. Each group of adjacent samples becomes one,
 * with the group's first time and its largest depth, so that short peaks stay visible.
 */
export function downsample(
  samples: readonly QueueSample[],
  maxSamples = MAX_SAMPLES,
): QueueSample[] {
  const groupSize = Math.max(1, Math.ceil(samples.length / maxSamples))
  const keptSamples: QueueSample[] = []
  for (let groupStart = 0; groupStart < samples.length; groupStart += groupSize) {
    const group = samples.slice(groupStart, groupStart + groupSize)
    const [ms] = group[0] as QueueSample
    keptSamples.push([ms, Math.max(...group.map(([, depth]) => depth))])
  }
  return keptSamples
}
