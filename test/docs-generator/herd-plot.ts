/** Draws docs/herd.svg from the benchmark's table, with the lab's own plotting code. */

import { drawLinePlot, type Series } from '../../src/tools/herd/show/plots/line-plot.js'
import { renderSvg } from '../../src/tools/herd/show/plots/plot.js'
import { formatNumber, logScale } from '../../src/tools/herd/show/plots/scales.js'

/** Each server's row in the table, its label in the plot, and its color in the lab's theme. */
const servers = [
  ['preforkd', 'preforkd', 8],
  ['node:cluster', 'round-robin', 9],
  ['SCHED_NONE', 'herd', 10],
] as const

/** The context switches of each Node.js server, by number of kids. */
export function readHerdSeries(page: string): Series[] {
  const head = 'Switches, by workers'
  const lines = page.slice(page.indexOf(`| ${head} `)).split('\n')
  const figuresOf = (title: string) => {
    const row = lines.find((line) => line.startsWith(`| ${title} `))
    if (row === undefined) throw new Error(`the table of the herd has no row ${title}`)
    return row.split('|').slice(2, -1).map(Number)
  }
  const kidCounts = figuresOf(head)
  return servers.map(([title, name, colorIndex]) => ({
    name,
    colorIndex,
    points: figuresOf(title).map((switches, at) => [kidCounts[at] as number, switches]),
  }))
}

export function drawHerdPlot(page: string): string {
  const series = readHerdSeries(page)
  const kidCounts = series[0]?.points.map(([kids]) => kids)
  const plot = drawLinePlot({
    title: 'preforkd and the two modes of node:cluster',
    description: 'Context switches per connection versus the number of idle kids.',
    axisTitles: { x: 'idle kids', y: 'context switches per connection' },
    series,
    hasMarkers: true,
    createXScale: (values, ends) => logScale(values, ends, formatNumber, kidCounts),
    createYScale: (values, ends) => logScale(values, ends, formatNumber),
  })
  // Half the size of the lab's files, so that it does not fill the README.
  const size = `width="${plot.width}" height="${plot.height}"`
  return `${renderSvg(plot, true).replace(/width="\d+" height="\d+"/, size)}\n`
}
