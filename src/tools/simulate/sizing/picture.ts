/**
 * Draws simulation results as an SVG: client wait time by percentile, and the number of kids over
 * time.
 */

import { linePlot } from '../../herd/show/plots/line-plot.js'
import { partScale } from '../../herd/show/plots/percentiles-plot.js'
import { type Plot, svgOf } from '../../herd/show/plots/plot.js'
import { linearScale, logScale, plain, time } from '../../herd/show/plots/scales.js'
import { element, label } from '../../herd/show/plots/svg.js'
import type { Row } from './table.js'

/** The number of theme colors to cycle through. */
const colours = 8
const resolution = 90
/** In pixels: where the curve labels start, and the approximate width of a character. */
const names = { begin: 334, letter: 7 }

/** Returns the content of the SVG file. */
export function pictureOf(rows: readonly Row[]): string {
  const both = [waitingPlot(rows), kidsPlot(rows)]
  const [first, second] = both as [Plot, Plot]
  const below = element(
    'g',
    { transform: `translate(0 ${first.height})` },
    label(10, 20, second.title, { class: 'title' }),
    second.body,
  )
  const whole = {
    ...first,
    width: Math.max(
      first.width,
      ...rows.map(({ name }) => names.begin + names.letter * (name.length + 1)),
    ),
    description: both.map(({ description }) => description).join(' '),
    height: first.height + second.height,
    body: first.body + below,
  }
  return svgOf(whole, true)
}

function waitingPlot(rows: readonly Row[]): Plot {
  return linePlot({
    title: 'How long clients waited',
    description: 'Time until the handler started, by percentile.',
    names: { x: 'percentile of clients', y: 'waiting' },
    series: rows.map(({ name, findings }, i) => ({
      name,
      colour: i % colours,
      points: byPercentile(findings.waits),
    })),
    x: partScale,
    y: (values, ends) => logScale(values, ends, time),
  })
}

/** Returns points of [1 / (1 - p), microseconds]. */
function byPercentile(sorted: Float64Array): [number, number][] {
  return Array.from({ length: sorted.length === 0 ? 0 : resolution + 1 }, (_, i) => {
    const oneIn = sorted.length ** (i / resolution)
    const rank = Math.max(1, Math.ceil(sorted.length * (1 - 1 / oneIn)))
    return [oneIn, (sorted[rank - 1] as number) * 1_000]
  })
}

function kidsPlot(rows: readonly Row[]): Plot {
  return linePlot({
    title: 'Kids',
    description: 'Running kids over time.',
    names: { x: 'seconds', y: 'kids' },
    series: rows.map(({ name, findings }, i) => ({
      name,
      colour: i % colours,
      points: findings.samples.map(({ at, kids }) => [at, kids] as const),
    })),
    steps: true,
    x: (values, ends) => linearScale(values, ends, plain),
    y: (values, ends) => linearScale(values, ends, plain),
  })
}
