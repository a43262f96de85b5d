/** Detects runs in which other programs used too much CPU for the results to be trusted. */

import type { ResultLine } from '../results.js'
import { summarize } from '../statistics/statistics.js'

/** Results are unreliable if other programs used more than this fraction of all CPUs. */
export const maxOtherProcessesCpuShare = 0.15

/**
 * Returns a warning if the machine was too busy during most measurements, in which case a verdict
 * would mislead. Otherwise returns undefined.
 */
export function noisyMachineWarning(lines: readonly ResultLine[]): string | undefined {
  const otherCpuShares = lines.flatMap((line) =>
    line.type === 'measurement' && line.others !== undefined ? [line.others] : [],
  )
  if (otherCpuShares.length === 0) return undefined
  const { median } = summarize(otherCpuShares)
  if (median <= maxOtherProcessesCpuShare) return undefined
  const share = Math.round(100 * median)
  return `The machine was too busy to measure: other programs used ${share} % of its cores. The counts of context switches still hold, but a herd may look smaller than it is. For the times, run this again when the machine is idle.`
}
