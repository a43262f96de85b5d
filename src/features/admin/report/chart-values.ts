/** The values that the status page draws from a sample. Pure. */

import type { RequestsReport } from '../../../parent/reporting/feature-stats.js'

type Sample = Record<'at' | 'accepted' | 'waiting' | 'held' | 'kidsLoad' | 'missed', number> & {
  readonly requests?: RequestsReport | undefined
}

/** A value is missing if it is unknown, as a response time is without requests. */
export type ChartValues = Partial<ReturnType<typeof readChartValues>>

export function readChartValues(sample: Sample, previous: Sample | undefined) {
  const { at, accepted, waiting, held, kidsLoad, missed, requests } = sample
  return {
    connectionsPerSecond:
      previous && (accepted - previous.accepted) / Math.max(0.5, (at - previous.at) / 1_000),
    requestsPerSecond: requests?.perSecond,
    p99: requests?.p99 ?? undefined,
    percentOf5xx: requests && 100 * requests.shareOf5xx,
    waiting,
    held,
    kidsLoad,
    missed,
  }
}

/** The highest of each value. */
export function findPeaks(values: readonly ChartValues[]): ChartValues {
  const peaks: Record<string, number> = {}
  for (const [name, value] of values.flatMap((each) => Object.entries(each)))
    if (value !== undefined) peaks[name] = Math.max(peaks[name] ?? 0, value)
  return peaks
}
