/** Renders the comparison with classic TCP servers. Pure. */

import { markdownTable, wrapText } from '../../integration/docs/markdown.js'
import { type ClassicTable, classicTables } from '../classic-servers.js'
import type { Results } from '../results.js'
import { formatNumber, formatQuartiles, listServers, noFigure, Series } from './samples.js'

export function renderClassic(results: Results): string[] {
  const { seconds, warmUpSeconds } = results.plan.classic
  const turns = classicTables.map(({ turnSeconds }) => `${turnSeconds} s`).join(' and ')
  const missingTitles = classicTables
    .flatMap(({ rows }) => rows)
    .filter(({ title, server }) => new Series(results, 'classic', title, server).rounds === 0)
    .map(({ title }) => title)
  const caption = `After a warm-up of ${warmUpSeconds} s, each server is measured for ${seconds} s.
    The turns of the two tables last ${turns}.
    ${missingTitles.length === 0 ? '' : `These were not measured: ${missingTitles.join('; ')}.`}`
  return [wrapText(caption), ...classicTables.map((table) => renderTable(results, table))]
}

function renderTable(results: Results, { title, rows }: ClassicTable): string {
  const [baseline] = rows
  const baselineSeries = new Series(results, 'classic', baseline.title, baseline.server)
  const otherBuilds = listServers(results, ['before'])
  const head = [
    title,
    'Connections/s',
    `Ratio to ${baseline.title}`,
    'Failed',
    ...otherBuilds.map(() => 'Ratio to the other build'),
  ]
  const cells = rows.map((row) => {
    const series = new Series(results, 'classic', row.title, row.server)
    const ratioTo = (other: Series) => formatQuartiles(series.ratiosTo(other, 'perSecond'))
    return [
      row.title,
      formatNumber(series.median('perSecond')),
      row === baseline ? noFigure : ratioTo(baselineSeries),
      formatNumber(series.sum('failed')),
      ...otherBuilds.map((server) => ratioTo(new Series(results, 'classic', row.title, server))),
    ]
  })
  return markdownTable(head, cells)
}
