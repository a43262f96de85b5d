/**
 * Draws simulation results as an SVG: client wait time by percentile, and the number of kids over
 * time.
 */

import { linePlot } from '../../herd/show/plots/line-plot.js'
import { percentileScale } from '../../herd/show/plots/percentiles-plot.js'
import { type Plot, renderSvg } from '../../herd/show/plots/plot.js'
import {
  formatMicroseconds,
  formatNumber,
  linearScale,
  logScale,
} from '../../herd/show/plots/scales.js'
import { element, label } from '../../herd/show/plots/svg.js'
import type { Row } from './table.js'

/** The number of theme colors to cycle through. */
const colorCount = 8
const segmentsPerCurve = 90
/** In pixels: where the curve labels start, and the approximate width of a character. */
const labelLayout = { begin: 334, letter: 7 }

/** Returns the content of the SVG file. */
export function renderChart(rows: readonly Row[]): string {
  const plots = [waitTimePlot(rows), kidsPlot(rows)]
  const [first, second] = plots as [Plot, Plot]
  const lowerPlot = element(
    'g',
    { transform: `translate(0 ${first.height})` },
    label(10, 20, second.title, { class: 'title' }),
    second.body,
  )
  const combinedPlot = {
    ...first,
    width: Math.max(
      first.width,
      ...rows.map(({ name }) => labelLayout.begin + labelLayout.letter * (name.length + 1)),
    ),
    description: plots.map(({ description }) => description).join(' '),
    height: first.height + second.height,
    body: first.body + lowerPlot,
  }
  return renderSvg(combinedPlot, true)
}

function waitTimePlot(rows: readonly Row[]): Plot {
  return linePlot({
    title: 'How long clients waited',
    description: 'Time until the handler started, by percentile.',
    names: { x: 'percentile of clients', y: 'waiting' },
    series: rows.map(({ name, result }, i) => ({
      name,
      colour: i % colorCount,
      points: byPercentile(result.waits),
    })),
    x: percentileScale,
    y: (values, ends) => logScale(values, ends, formatMicroseconds),
  })
}

/** Returns points of [1 / (1 - p), microseconds]. */
function byPercentile(sortedValues: Float64Array): [number, number][] {
  return Array.from({ length: sortedValues.length === 0 ? 0 : segmentsPerCurve + 1 }, (_, i) => {
    const oneIn = sortedValues.length ** (i / segmentsPerCurve)
    const rank = Math.max(1, Math.ceil(sortedValues.length * (1 - 1 / oneIn)))
    return [oneIn, (sortedValues[rank - 1] as number) * 1_000]
  })
}

function kidsPlot(rows: readonly Row[]): Plot {
  return linePlot({
    title: 'Kids',
    description: 'Running kids over time.',
    names: { x: 'seconds', y: 'kids' },
    series: rows.map(({ name, result }, i) => ({
      name,
      colour: i % colorCount,
      points: result.samples.map(({ at, kids }) => [at, kids] as const),
    })),
    steps: true,
    x: (values, ends) => linearScale(values, ends, formatNumber),
    y: (values, ends) => linearScale(values, ends, formatNumber),
  })
}
