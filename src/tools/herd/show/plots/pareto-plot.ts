/** Plots CPU time per connection against p99 latency. Lower left is better. */

import { commonMetrics, type MeasurementGroup, summarizeMetric } from '../aggregate.js'
import { drawErrorBar, drawErrorBarKey, plotArea } from './line-plot.js'
import { drawAxes, emptyPlot, layOutLabels, type Plot, plotWidth } from './plot.js'
import { formatMicroseconds, logScale } from './scales.js'
import { renderElement, renderLabel, renderPath } from './svg.js'
import { colorClass } from './theme.js'

/** Draws the cells of one shape and kid count. */
export function drawParetoPlot(cells: readonly MeasurementGroup[], title: string): Plot {
  const description =
    'CPU time of kids and parent per connection versus p99 latency; crosses show the range across rounds. The dashed line joins the strategies that no other beats on both.'
  const points = cells.flatMap((cell) => {
    const [cpu, p99] = [
      summarizeMetric(cell, commonMetrics.cpu),
      summarizeMetric(cell, commonMetrics.p99),
    ]
    return cpu === null || p99 === null ? [] : [{ name: cell.strategy, cpu, p99 }]
  })
  if (points.length === 0) return emptyPlot(title, description)
  const rangeEnds = ({ min, max }: { min: number; max: number }) => [min, max]
  const x = logScale(
    points.flatMap(({ cpu }) => rangeEnds(cpu)),
    [plotArea.left, plotArea.right],
    formatMicroseconds,
  )
  const y = logScale(
    points.flatMap(({ p99 }) => rangeEnds(p99)),
    [plotArea.bottom, plotArea.top],
    formatMicroseconds,
  )
  const positions = points.map(({ cpu, p99 }): [number, number] => [
    x.toPixel(cpu.median),
    y.toPixel(p99.median),
  ])
  const heights = layOutLabels(
    positions.map(([, y]) => y),
    15,
    plotArea.top + 4,
    plotArea.bottom,
  )
  const pointElements = points.map(({ name, cpu, p99 }, i) => {
    const [cx, cy] = positions[i] as [number, number]
    const labelY = heights[i] as number
    return renderElement(
      'g',
      { class: colorClass(name) },
      drawErrorBar([x.toPixel(cpu.min), cy], [x.toPixel(cpu.max), cy]),
      drawErrorBar([cx, y.toPixel(p99.min)], [cx, y.toPixel(p99.max)]),
      renderPath(
        [
          [cx, cy],
          [plotArea.right + 3, labelY],
          [plotArea.right + 13, labelY],
        ],
        { class: 'leader' },
      ),
      renderElement('circle', { class: 'dot', cx, cy, r: 4.5 }),
      renderLabel(plotArea.right + 16, labelY + 4, name),
    )
  })
  const frame = drawAxes(plotArea, x, y, { x: 'CPU per connection', y: 'p99 latency' })
  const frontPath = renderPath(paretoFront(positions), { class: 'front' })
  return {
    title,
    description,
    width: plotWidth,
    height: 334,
    body: frame + drawErrorBarKey() + frontPath + pointElements.join(''),
  }
}

/**
 * Returns the Pareto front as steps from left to right. In pixels, a larger y is a lower latency.
 */
function paretoFront(points: readonly (readonly [number, number])[]): [number, number][] {
  const front: [number, number][] = []
  for (const [x, y] of [...points].sort(([ax, ay], [bx, by]) => ax - bx || by - ay)) {
    const last = front.at(-1)
    if (last === undefined) front.push([x, y])
    else if (y > last[1]) front.push([x, last[1]], [x, y])
  }
  return front
}
