/** Renders the tables that compare ways to serve TCP. Pure. */

import { markdownTable, wrapText } from '../../docs-generator/markdown.js'
import {
  type ClassicRow,
  type ClassicTable,
  classicTables,
  clientTables,
  defaultProgramRow,
  distantTables,
  perClientTables,
  programTable,
  roundTripMs,
  rowScenario,
  sizedProgramRows,
  workerTables,
} from '../classic-servers.js'
import type { Results, SectionName } from '../results.js'
import { formatNumber, formatQuartiles, listServers, median, noFigure, Series } from './samples.js'

/** The title of the column with the CPU time per connection. */
export const cpuColumn = 'CPU, us'

export function renderClassic(results: Results): string[] {
  const missingTitles = classicTables
    .flatMap((table) =>
      table.rows.filter((row) => seriesOf(results, 'classic', table, row).rounds === 0),
    )
    .map(({ title }) => title)
  const caption = `${describeDuration(results)} A turn lasts ${workerTables[0].turnSeconds} s, or
    ${programTable.turnSeconds} s with a process per connection. Fresh servers that share the time
    of a preforked row: ${results.plan.classic.freshServers}.
    ${missingTitles.length === 0 ? '' : `These were not measured: ${[...new Set(missingTitles)].join('; ')}.`}`
  const tables = classicTables.map((table) => renderTable(results, 'classic', table))
  return [wrapText(caption), ...tables, renderClassicHeadline(results)]
}

/** Names the best pool for programs. */
export function renderClassicHeadline(results: Results): string {
  const rateOf = (row: ClassicRow) =>
    seriesOf(results, 'classic', programTable, row).median('perSecond')
  const [best] = sizedProgramRows
    .filter((row) => rateOf(row) > 0)
    .sort((a, b) => rateOf(b) - rateOf(a))
  if (best === undefined) return wrapText('No fixed pool was measured for programs.')
  return wrapText(`For a short program on ${results.environment.cpuCount} CPU cores, the best of the
    measured sizes was ${best.flags}, with ${formatNumber(rateOf(best))} connections/s. The default
    pool served ${formatNumber(rateOf(defaultProgramRow))}.`)
}

export function renderClients(results: Results): string[] {
  const tables = clientTables.map((table) => renderTable(results, 'clients', table))
  const means = listServers(results, ['before']).map((server) => {
    const ratios = clientTables
      .filter(({ clients }) => clients > 1)
      .flatMap((table) =>
        table.rows.slice(1).map((row) => {
          const other = seriesOf(results, 'clients', table, { ...row, server })
          return median(seriesOf(results, 'clients', table, row).ratiosTo(other, 'perSecond'))
        }),
      )
    const mean = ratios.reduce((product, ratio) => product * ratio) ** (1 / ratios.length)
    return wrapText(`With several clients, the geometric mean of the ${ratios.length} ratios to the
      other build is ${formatNumber(mean, 2)}.`)
  })
  return [wrapText(describeDuration(results)), ...tables, ...means]
}

export function renderDistant(results: Results): string[] {
  const caption = `The round trip is ${roundTripMs} ms. Rounds: ${results.plan.distant.rounds}.`
  return [
    wrapText(caption),
    ...distantTables.map((table) => renderTable(results, 'distant', table)),
  ]
}

export function renderPerClient(results: Results): string[] {
  const tables = perClientTables.map((table) => renderTable(results, 'per-client', table))
  return [wrapText(describeDuration(results)), ...tables, renderPerClientHeadline(results)]
}

/** With one client, the inverse of the rate is the duration of a connection. */
export function renderPerClientHeadline(results: Results): string {
  const sentences = perClientTables.map((table) => {
    const [withoutUs, withUs] = table.rows.map((row) =>
      formatNumber(1e6 / seriesOf(results, 'per-client', table, row).median('perSecond')),
    )
    return `With ${table.title} open, a short connection took ${withUs} us with \`maxPerClient\`,
      and ${withoutUs} us without.`
  })
  return wrapText(sentences.join(' '))
}

function describeDuration({ plan }: Results): string {
  const { seconds, warmUpSeconds } = plan.classic
  return `After a warm-up of ${warmUpSeconds} s, each server is measured for ${seconds} s.`
}

function seriesOf(results: Results, section: SectionName, table: ClassicTable, row: ClassicRow) {
  return new Series(results, section, rowScenario(table, row.title), row.server)
}

function renderTable(results: Results, section: SectionName, table: ClassicTable): string {
  const { title, rows, measuresCpu } = table
  const [baseline] = rows
  const baselineSeries = seriesOf(results, section, table, baseline)
  const otherBuilds = listServers(results, ['before'])
  const head = [
    title,
    'Connections/s',
    `Ratio to ${baseline.title}`,
    ...(measuresCpu ? [cpuColumn, 'CPU ratio'] : []),
    'Failed',
    ...otherBuilds.map(() => `${measuresCpu ? 'CPU ratio' : 'Ratio'} to the other build`),
  ]
  const cells = rows.map((row) => {
    const series = seriesOf(results, section, table, row)
    const perSecond = series.median('perSecond')
    const ratioTo = (other: Series, figure: string) =>
      row === baseline ? noFigure : formatQuartiles(series.ratiosTo(other, figure))
    const cpuCells = [formatNumber(series.median('cpuUs')), ratioTo(baselineSeries, 'cpuUs')]
    return [
      row.title,
      formatNumber(perSecond, perSecond < 10 ? 2 : 0),
      ratioTo(baselineSeries, 'perSecond'),
      ...(measuresCpu ? cpuCells : []),
      formatNumber(series.sum('failed')),
      ...otherBuilds.map((server) =>
        ratioTo(
          seriesOf(results, section, table, { ...row, server }),
          measuresCpu ? 'cpuUs' : 'perSecond',
        ),
      ),
    ]
  })
  return markdownTable(head, cells)
}
