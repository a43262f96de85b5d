/** Renders the two benchmarks that have a column for each size of the pool. Pure. */

import { markdownTable, wrapText } from '../../docs/markdown.js'
import { type Results, type Server, serverNames } from '../results.js'
import { herdServers, parentServers, poolScenario } from '../scenarios.js'
import { describeRun, formatNumber, formatQuartiles, listServers, Series } from './samples.js'

type Row = readonly [title: string, cellOf: (size: number) => string]

function sizeTable(title: string, sizes: readonly number[], rows: readonly Row[]): string {
  return markdownTable(
    [title, ...sizes.map((size) => formatNumber(size))],
    rows.map(([name, cellOf]) => [name, ...sizes.map(cellOf)]),
  )
}

export function renderHerd(results: Results): string[] {
  const { sizes, rounds, connections, pauseMs, minWarmUp, warmUpPerWorker } = results.plan.herd
  const seriesOf = (server: Server, size: number) =>
    new Series(results, 'herd', poolScenario(size), server)
  const medianRows = (figure: string, decimals: number) =>
    herdServers.map(
      (server): Row => [
        serverNames[server],
        (size) => formatNumber(seriesOf(server, size).median(figure), decimals),
      ],
    )
  const ratioRow: Row = [
    `preforkd / ${serverNames['cluster-none']}`,
    (size) =>
      formatQuartiles(seriesOf('preforkd', size).ratiosTo(seriesOf('cluster-none', size), 'cpuUs')),
  ]
  const caption = `${describeRun(results)} The warm-up is ${formatNumber(warmUpPerWorker)}
    connections per worker, and at least ${formatNumber(minWarmUp)}. Rounds: ${rounds}, of
    ${formatNumber(connections)} connections with pauses of ${pauseMs} ms.`
  return [
    wrapText(caption),
    sizeTable('Switches, by workers', sizes, medianRows('switches', 1)),
    sizeTable('CPU in us, by workers', sizes, [...medianRows('cpuUs', 0), ratioRow]),
  ]
}

export function renderParent(results: Results): string[] {
  const { sizes, warmUpRounds, rounds, connections } = results.plan.parent
  const minSize = Math.min(...sizes)
  const rows = listServers(results, parentServers).flatMap((server): Row[] => {
    const seriesOf = (size: number) => new Series(results, 'parent', poolScenario(size), server)
    const ratiosOf = (size: number) =>
      size === minSize ? [] : seriesOf(size).ratiosTo(seriesOf(minSize), 'cpuUs')
    return [
      [serverNames[server], (size) => formatNumber(seriesOf(size).median('cpuUs'))],
      [`Ratio to ${minSize} kids`, (size) => formatQuartiles(ratiosOf(size))],
    ]
  })
  const caption = `${describeRun(results)} Rounds: ${rounds}, of ${formatNumber(connections)}
    connections, after ${formatNumber(warmUpRounds * connections)} to warm up.`
  return [wrapText(caption), sizeTable('CPU in us, by kids', sizes, rows)]
}
