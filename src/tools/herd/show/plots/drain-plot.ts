/** Plots how quickly the connections of a burst are served, for the `burst` shape. */

import { percentile } from '../../statistics/statistics.js'
import { commonMetrics, type MeasurementGroup, summarizeMetric } from '../aggregate.js'
import { drawLinePlot, type Series } from './line-plot.js'
import type { Plot } from './plot.js'

/** Draws the `burst` cells of one kid count. */
export function drawBurstDrainPlot(cells: readonly MeasurementGroup[], title: string): Plot {
  const series = cells.map((cell): Series => {
    const points = responsesOverTime(cell)
    const lastReply = summarizeMetric(cell, commonMetrics.lastReply)
    const top = points.at(-1)?.[1] ?? 0
    const hasRange = lastReply !== null && lastReply.min < lastReply.max && points.length > 0
    return {
      name: cell.strategy,
      points,
      errorRanges: hasRange
        ? [
            [
              [lastReply.min, top],
              [lastReply.max, top],
            ],
          ]
        : [],
    }
  })
  return drawLinePlot({
    title,
    description:
      'Median number of connections answered over time since the start of the burst; bars show the range of the time to the last reply across rounds.',
    axisTitles: { x: 'milliseconds since the burst began', y: 'connections answered' },
    series,
    isStepChart: true,
    endsAtSameHeight: true,
  })
}

/**
 * For each number of served connections, the median time over all rounds at which it was reached.
 */
function responsesOverTime({ measurements }: MeasurementGroup): [number, number][] {
  const times = new Map<number, number[]>()
  for (const { drain } of measurements) {
    for (const [ms, answered] of drain?.curve ?? [])
      times.set(answered, [...(times.get(answered) ?? []), ms])
  }
  const curve = [...times]
    .sort(([a], [b]) => a - b)
    .map(([answered, ms]): [number, number] => [percentile(ms, 0.5), answered])
  const [first] = curve
  return first === undefined ? [] : [[first[0], 0], ...curve]
}
