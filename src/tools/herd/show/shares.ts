/**
 * Plots how connections were distributed over the kids: as bars against the fair share, and as a
 * Lorenz curve.
 */

import { type Cell, summaryOf } from './figures.js'
import { linePlot } from './plots/line-plot.js'
import { nothing, type Plot, width } from './plots/plot.js'
import { linearScale, percent, plain } from './plots/scales.js'
import { element, label } from './plots/svg.js'
import { colourOf } from './plots/theme.js'

/**
 * Each kid's fraction of all connections, largest first, averaged over all rounds. Kids are matched
 * across rounds by rank, not by number.
 */
export function sharesOf({ rounds, kids }: Cell): number[] {
  const sums = new Array<number>(kids).fill(0)
  let counted = 0
  for (const { kidsAccepted } of rounds) {
    const total = kidsAccepted.reduce((a, b) => a + b, 0)
    if (total === 0) continue
    counted++
    const sorted = [...kidsAccepted].sort((a, b) => b - a)
    for (let rank = 0; rank < kids; rank++) {
      sums[rank] = (sums[rank] ?? 0) + (sorted[rank] ?? 0) / total
    }
  }
  return counted === 0 ? [] : sums.map((sum) => sum / counted)
}

const row = { height: 46, bars: 30, left: 122, right: 322, top: 44 }

/** Draws the cells of one shape and kid count, with one row per strategy and one bar per kid. */
export function sharesPlot(cells: readonly Cell[], title: string): Plot {
  const description =
    "Each kid's share of all connections, the busiest kid first, one row for each strategy; the dashed line is the fair share."
  const rows = cells
    .map((cell) => ({ cell, shares: sharesOf(cell) }))
    .filter(({ shares }) => shares.length > 0)
  if (rows.length === 0) return nothing(title, description)
  const drawn = rows.map(({ cell, shares }, i) => {
    const base = row.top + i * row.height + row.bars
    const most = Math.max(...shares)
    const fair = 1 / cell.kids
    // Each row has its own scale, so a bar is comparable only with the line in its own row.
    const tall = (share: number) => (row.bars * share) / Math.max(most, fair)
    const slot = (row.right - row.left) / shares.length
    const gap = Math.min(2, slot / 4)
    const bars = shares.map((share, kid) =>
      element('rect', {
        class: 'bar',
        x: row.left + kid * slot + gap / 2,
        y: base - tall(share),
        width: slot - gap,
        height: tall(share),
      }),
    )
    const line = base - tall(fair)
    return element(
      'g',
      { class: colourOf(cell.strategy) },
      label(row.left - 8, base - 8, cell.strategy, { class: 'end' }),
      ...bars,
      element('line', { class: 'axis', x1: row.left, x2: row.right, y1: base, y2: base }),
      element('line', { class: 'fair', x1: row.left - 2, x2: row.right + 2, y1: line, y2: line }),
      label(row.right + 8, base - 17, `max ${percent(most)}`, { class: 'small' }),
      label(row.right + 8, base - 3, jainOf(cell), { class: 'small soft' }),
    )
  })
  const fairs = [...new Set(rows.map(({ cell }) => percent(1 / cell.kids)))].join(', ')
  const bottom = row.top + rows.length * row.height
  const note = label(row.left, bottom + 8, `- - -  fair share: ${fairs}`, { class: 'soft small' })
  return { title, description, width, height: bottom + 20, body: drawn.join('') + note }
}

function jainOf(cell: Cell): string {
  const jain = summaryOf(cell, ({ jain }) => jain)
  const expected = summaryOf(cell, ({ jainExpected }) => jainExpected)
  return `Jain ${plain(jain?.median ?? 0)} (${plain(expected?.median ?? 0)})`
}

/** Draws Lorenz curves: the cumulative share of connections, starting with the least busy kid. */
export function lorenzPlot(cells: readonly Cell[], title: string): Plot {
  const series = cells.map((cell) => {
    const shares = sharesOf(cell).reverse()
    let sum = 0
    const points = shares.map((share, i): [number, number] => {
      sum += share
      return [(100 * (i + 1)) / shares.length, Math.min(100, 100 * sum)]
    })
    return { name: cell.strategy, points: points.length === 0 ? [] : [[0, 0] as const, ...points] }
  })
  return linePlot({
    title,
    description:
      'The cumulative share of connections, starting with the least busy kids: the diagonal is an equal distribution, and a line along the bottom means that one kid got everything.',
    names: { x: '% of the kids, the least busy first', y: '% of the connections' },
    series: series.sort((a, b) => evenness(b) - evenness(a)),
    level: true,
    x: (values, ends) => linearScale(values, ends, plain),
    y: (values, ends) => linearScale(values, ends, plain),
  })
}

/** Proportional to the area under the curve, which is larger for a more even distribution. */
function evenness({ points }: { readonly points: readonly (readonly [number, number])[] }): number {
  return points.reduce((sum, [, y]) => sum + y, 0)
}
