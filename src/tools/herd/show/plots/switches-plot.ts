/**
 * Plots context switches per connection against the number of kids. A rising line indicates a
 * thundering herd.
 */

import { commonMetrics, type MeasurementGroup, summarizeMetric } from '../aggregate.js'
import { drawLinePlot, type Series } from './line-plot.js'
import type { Plot } from './plot.js'
import { formatNumber, logScale } from './scales.js'

/** Draws the cells of the `sweep` shape. */
export function drawContextSwitchPlot(cells: readonly MeasurementGroup[], title: string): Plot {
  const kids = [...new Set(cells.map(({ kids }) => kids))].sort((a, b) => a - b)
  const names = [...new Set(cells.map(({ strategy }) => strategy))]
  const series = names.map((name): Series => {
    const summaries = cells
      .filter(({ strategy }) => strategy === name)
      .sort((a, b) => a.kids - b.kids)
      .flatMap((cell) => {
        const summary = summarizeMetric(cell, commonMetrics.switches)
        return summary === null ? [] : [{ kids: cell.kids, ...summary }]
      })
    return {
      name,
      points: summaries.map(({ kids, median }) => [kids, median]),
      errorRanges: summaries.map(({ kids, min, max }) => [
        [kids, min],
        [kids, max],
      ]),
    }
  })
  return drawLinePlot({
    title,
    description:
      'Context switches of kids and parent per connection versus the number of waiting kids; bars show the range across rounds.',
    axisTitles: { x: 'kids', y: 'switches per connection' },
    series,
    hasMarkers: true,
    createXScale: (values, ends) => logScale(values, ends, formatNumber, kids),
    createYScale: (values, ends) => logScale(values, ends, formatNumber),
  })
}
