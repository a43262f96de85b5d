/**
 * Plots how connections were distributed over the kids: as bars against the fair share, and as a
 * Lorenz curve.
 */

import { formatPercent } from '../../../../common/format.js'
import { type MeasurementGroup, summarizeMetric } from '../aggregate.js'
import { drawLinePlot, type Series } from './line-plot.js'
import { emptyPlot, type Plot, plotWidth } from './plot.js'
import { formatNumber } from './scales.js'
import { renderElement, renderLabel, renderRule } from './svg.js'
import { colorClass } from './theme.js'

/**
 * Each kid's fraction of all connections, largest first, averaged over all rounds. Kids are matched
 * across rounds by rank, not by number.
 */
export function connectionShares({ measurements, kids }: MeasurementGroup): number[] {
  const sums = new Array<number>(kids).fill(0)
  let countedRounds = 0
  for (const { kidsAccepted } of measurements) {
    const total = kidsAccepted.reduce((a, b) => a + b, 0)
    if (total === 0) continue
    countedRounds++
    const sortedCounts = [...kidsAccepted].sort((a, b) => b - a)
    for (let rank = 0; rank < kids; rank++) {
      sums[rank] = (sums[rank] ?? 0) + (sortedCounts[rank] ?? 0) / total
    }
  }
  return countedRounds === 0 ? [] : sums.map((sum) => sum / countedRounds)
}

const rowLayout = { height: 46, bars: 30, left: 122, right: 322, top: 44 }

/** Draws the cells of one shape and kid count, with one row per strategy and one bar per kid. */
export function drawConnectionSharesPlot(cells: readonly MeasurementGroup[], title: string): Plot {
  const description =
    "Each kid's share of all connections, the busiest kid first, one row for each strategy; the dashed line is the fair share."
  const rows = cells
    .map((cell) => ({ cell, shares: connectionShares(cell) }))
    .filter(({ shares }) => shares.length > 0)
  if (rows.length === 0) return emptyPlot(title, description)
  const rowElements = rows.map(({ cell, shares }, i) => {
    const base = rowLayout.top + i * rowLayout.height + rowLayout.bars
    const maxShare = Math.max(...shares)
    const fairShare = 1 / cell.kids
    // Each row has its own scale, so a bar is comparable only with the line in its own row.
    const barHeight = (share: number) => (rowLayout.bars * share) / Math.max(maxShare, fairShare)
    const slot = (rowLayout.right - rowLayout.left) / shares.length
    const gap = Math.min(2, slot / 4)
    const bars = shares.map((share, kid) =>
      renderElement('rect', {
        class: 'bar',
        x: rowLayout.left + kid * slot + gap / 2,
        y: base - barHeight(share),
        width: slot - gap,
        height: barHeight(share),
      }),
    )
    const line = base - barHeight(fairShare)
    return renderElement(
      'g',
      { class: colorClass(cell.strategy) },
      renderLabel(rowLayout.left - 8, base - 8, cell.strategy, { class: 'end' }),
      ...bars,
      renderRule('axis', rowLayout.left, rowLayout.right, base),
      renderRule('fair', rowLayout.left - 2, rowLayout.right + 2, line),
      renderLabel(rowLayout.right + 8, base - 17, `max ${formatPercent(maxShare, 3)}`, {
        class: 'small',
      }),
      renderLabel(rowLayout.right + 8, base - 3, formatJainIndex(cell), { class: 'small soft' }),
    )
  })
  const fairShares = [...new Set(rows.map(({ cell }) => formatPercent(1 / cell.kids, 3)))].join(
    ', ',
  )
  const bottom = rowLayout.top + rows.length * rowLayout.height
  const note = renderLabel(rowLayout.left, bottom + 8, `- - -  fair share: ${fairShares}`, {
    class: 'soft small',
  })
  return {
    title,
    description,
    width: plotWidth,
    height: bottom + 20,
    body: rowElements.join('') + note,
  }
}

function formatJainIndex(cell: MeasurementGroup): string {
  const jain = summarizeMetric(cell, ({ jain }) => jain)
  const expected = summarizeMetric(cell, ({ jainExpected }) => jainExpected)
  return `Jain ${formatNumber(jain?.median ?? 0)} (${formatNumber(expected?.median ?? 0)})`
}

/** Draws Lorenz curves: the cumulative share of connections, starting with the least busy kid. */
export function drawLorenzPlot(cells: readonly MeasurementGroup[], title: string): Plot {
  const series = cells.map((cell) => {
    const shares = connectionShares(cell).reverse()
    let sum = 0
    const points = shares.map((share, i): [number, number] => {
      sum += share
      return [(100 * (i + 1)) / shares.length, Math.min(100, 100 * sum)]
    })
    return { name: cell.strategy, points: points.length === 0 ? [] : [[0, 0] as const, ...points] }
  })
  return drawLinePlot({
    title,
    description:
      'The cumulative share of connections, starting with the least busy kids: the diagonal is an equal distribution, and a line along the bottom means that one kid got everything.',
    axisTitles: { x: '% of the kids, the least busy first', y: '% of the connections' },
    series: series.sort((a, b) => areaUnderCurve(b) - areaUnderCurve(a)),
    endsAtSameHeight: true,
  })
}

/** Proportional to the area under the curve, which is larger for a more even distribution. */
function areaUnderCurve({ points }: Series): number {
  return points.reduce((sum, [, y]) => sum + y, 0)
}
