/**
 * Plots the backlog over time, with one row per strategy. Used for the shapes that build up a
 * backlog.
 */

import { downsample, type QueueSample } from '../../queue-samples.js'
import type { MeasurementLine } from '../../results.js'
import { commonMetrics, type MeasurementGroup, summarizeMetric } from '../aggregate.js'
import { emptyPlot, type Plot, plotWidth } from './plot.js'
import { formatNumber, linearScale } from './scales.js'
import { renderElement, renderLabel, renderPath, renderRule } from './svg.js'
import { colorClass } from './theme.js'

const rowLayout = { height: 46, plotHeight: 32, left: 122, right: 322, top: 46 }

/**
 * Draws the cells of one shape and kid count. It shows a single round, because an average over
 * rounds would not show anything that really happened.
 */
export function drawBacklogPlot(cells: readonly MeasurementGroup[], title: string): Plot {
  const round = medianRound(cells)
  const description =
    'Connections waiting to be accepted during one measurement. One row per strategy, all from the same round and on the same scale.'
  const rows = cells.flatMap((cell) => {
    const line = cell.measurements.find(
      (line) => line.round === round && line.queueDepth.length > 0,
    )
    return line === undefined ? [] : [{ cell, samples: downsample(line.queueDepth) }]
  })
  if (rows.length === 0) return emptyPlot(title, description)
  const allSamples = rows.flatMap(({ samples }) => samples)
  const bottom = rowLayout.top + rows.length * rowLayout.height
  // The last connections end slightly after the load does. Scale down so that they add no extra
  // tick.
  const x = linearScale(
    allSamples.map(([ms]) => ms / 1.05),
    [rowLayout.left, rowLayout.right],
  )
  const depths = allSamples.map(([, depth]) => depth)
  const y = linearScale(depths, [0, rowLayout.plotHeight])
  const top = y.ticks.at(-1)
  const grid = x.ticks.flatMap(({ value, label: text }) => [
    renderElement('line', {
      class: 'grid',
      x1: x.toPixel(value),
      x2: x.toPixel(value),
      y1: rowLayout.top,
      y2: bottom,
    }),
    renderLabel(x.toPixel(value), bottom + 15, text, { class: 'soft middle small' }),
  ])
  const rowElements = rows.map(({ cell, samples }, i) => {
    const base = rowLayout.top + (i + 1) * rowLayout.height - 4
    const peak = Math.max(...samples.map(([, depth]) => depth))
    const height = base - rowLayout.plotHeight
    return renderElement(
      'g',
      { class: colorClass(cell.strategy) },
      renderLabel(rowLayout.left - 8, base - 4, cell.strategy, { class: 'end' }),
      renderLabel(rowLayout.left - 8, height + 4, top?.label ?? '', { class: 'soft end small' }),
      renderRule('grid', rowLayout.left, rowLayout.right, height),
      renderPath(
        areaOutline(samples, x.toPixel, (depth) => base - y.toPixel(depth), base),
        { class: 'bar' },
      ),
      renderRule('axis', rowLayout.left, rowLayout.right, base),
      renderLabel(rowLayout.right + 8, base - 17, `max ${formatNumber(peak)}`, { class: 'small' }),
      renderLabel(rowLayout.right + 8, base - 3, describePeakRange(cell), { class: 'small soft' }),
    )
  })
  const names = [
    renderLabel(10, rowLayout.top - 8, 'waiting connections', { class: 'soft small' }),
    renderLabel(
      (rowLayout.left + rowLayout.right) / 2,
      bottom + 32,
      `milliseconds since the load began, round ${round}`,
      {
        class: 'soft middle small',
      },
    ),
  ]
  const body = [...grid, ...rowElements, ...names].join('')
  return { title, description, width: plotWidth, height: bottom + 44, body }
}

/**
 * Chooses the round to show. All rows show the same round, because arrivals are identical only
 * within a round. Of the rounds that the most rows have, it picks the one with the median backlog.
 */
function medianRound(cells: readonly MeasurementGroup[]): number | undefined {
  const rounds = new Map<number, MeasurementLine[]>()
  for (const line of cells.flatMap((cell) => cell.measurements)) {
    if (line.queueDepth.length === 0) continue
    rounds.set(line.round, [...(rounds.get(line.round) ?? []), line])
  }
  const maxRows = Math.max(0, ...[...rounds.values()].map((lines) => lines.length))
  const fullRounds = [...rounds].filter(([, lines]) => lines.length === maxRows)
  const totalDepth = (lines: readonly MeasurementLine[]) =>
    lines.reduce((sum, { queueDepth }) => sum + meanDepth(queueDepth), 0)
  fullRounds.sort(([a, some], [b, others]) => totalDepth(some) - totalDepth(others) || a - b)
  return fullRounds[Math.floor((fullRounds.length - 1) / 2)]?.[0]
}

function meanDepth(samples: readonly QueueSample[]): number {
  return samples.reduce((sum, [, depth]) => sum + depth, 0) / samples.length
}

/**
 * The outline of the area under the samples. Each sample holds until the next one, and the last for
 * the average interval.
 */
function areaOutline(
  samples: readonly QueueSample[],
  x: (ms: number) => number,
  y: (depth: number) => number,
  base: number,
): [number, number][] {
  const [first, last] = [samples[0]?.[0] ?? 0, samples.at(-1)?.[0] ?? 0]
  const interval = (last - first) / Math.max(1, samples.length - 1)
  const steps = samples.flatMap(([ms, depth], i): [number, number][] => [
    [x(ms), y(depth)],
    [x(samples[i + 1]?.[0] ?? last + interval), y(depth)],
  ])
  return [[x(first), base], ...steps, [x(last + interval), base]]
}

/** Describes the range of the peak backlog over all rounds. */
function describePeakRange(cell: MeasurementGroup): string {
  const peaks = summarizeMetric(cell, commonMetrics.peakBacklog)
  if (peaks === null || cell.measurements.length < 2) return ''
  if (peaks.min === peaks.max) return 'in every round'
  return `rounds: ${formatNumber(peaks.min)} \u2013 ${formatNumber(peaks.max)}`
}
