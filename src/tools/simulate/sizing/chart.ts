/**
 * Draws simulation results as an SVG: client wait time by percentile, and the number of kids over
 * time.
 */

import { drawLinePlot } from '../../herd/show/plots/line-plot.js'
import { percentileScale, samplePercentiles } from '../../herd/show/plots/percentiles-plot.js'
import { type Plot, renderSvg } from '../../herd/show/plots/plot.js'
import { formatMicroseconds, logScale } from '../../herd/show/plots/scales.js'
import { renderElement, renderLabel } from '../../herd/show/plots/svg.js'
import type { ResultRow } from './table.js'

/** The number of theme colors to cycle through. */
const colorCount = 8
/** In pixels: where the curve labels start, and the approximate width of a character. */
const labelLayout = { begin: 334, letter: 7 }

/** Returns the content of the SVG file. */
export function renderChart(rows: readonly ResultRow[]): string {
  const [first, second] = [drawWaitTimePlot(rows), drawKidCountPlot(rows)]
  const lowerPlot = renderElement(
    'g',
    { transform: `translate(0 ${first.height})` },
    renderLabel(10, 20, second.title, { class: 'title' }),
    second.body,
  )
  const combinedPlot = {
    ...first,
    width: Math.max(
      first.width,
      ...rows.map(({ name }) => labelLayout.begin + labelLayout.letter * (name.length + 1)),
    ),
    description: `${first.description} ${second.description}`,
    height: first.height + second.height,
    body: first.body + lowerPlot,
  }
  return renderSvg(combinedPlot, true)
}

function drawWaitTimePlot(rows: readonly ResultRow[]): Plot {
  return drawLinePlot({
    title: 'How long clients waited',
    description: 'Time until the handler started, by percentile.',
    axisTitles: { x: 'percentile of clients', y: 'waiting' },
    series: rows.map(({ name, result }, i) => ({
      name,
      colorIndex: i % colorCount,
      points: toPercentilePoints(result.waitTimesMs),
    })),
    createXScale: percentileScale,
    createYScale: (values, ends) => logScale(values, ends, formatMicroseconds),
  })
}

/** Returns points of [1 / (1 - p), microseconds]. */
function toPercentilePoints(sortedValues: Float64Array): [number, number][] {
  return samplePercentiles(
    sortedValues.length,
    (rank) => (sortedValues[rank - 1] as number) * 1_000,
  )
}

function drawKidCountPlot(rows: readonly ResultRow[]): Plot {
  return drawLinePlot({
    title: 'Kids',
    description: 'Running kids over time.',
    axisTitles: { x: 'seconds', y: 'kids' },
    series: rows.map(({ name, result }, i) => ({
      name,
      colorIndex: i % colorCount,
      points: result.samples.map(({ atSeconds, kidsUp }) => [atSeconds, kidsUp] as const),
    })),
    isStepChart: true,
  })
}
