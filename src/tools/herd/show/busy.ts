/** Judges whether other programs have left enough of the machine to measure anything. */

import type { ResultLine } from '../results.js'
import { summarize } from '../statistics/statistics.js'

/** If other programs used more than this part of all cores, the figures are doubtful. */
export const tooShared = 0.15

/** Says that the machine was too busy in most measurements; undefined if it was not. Then a verdict would be false. */
export function whyTooBusy(lines: readonly ResultLine[]): string | undefined {
  const others = lines.flatMap((line) =>
    line.type === 'measurement' && line.others !== undefined ? [line.others] : [],
  )
  if (others.length === 0) return undefined
  const { median } = summarize(others)
  if (median <= tooShared) return undefined
  const share = Math.round(100 * median)
  return `The machine was too busy to measure: other programs used ${share} % of its cores. Run this again when it is idle.`
}
