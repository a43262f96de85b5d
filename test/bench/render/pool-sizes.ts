/** Renders the two benchmarks that have a column for each size of the pool. Pure. */

import { percentile } from '../../../src/tools/herd/statistics/statistics.js'
import { markdownTable, wrapText } from '../../docs-generator/markdown.js'
import { type Results, type Server, serverNames } from '../results.js'
import { herdServers, parentServers, poolScenario } from '../scenarios.js'
import { formatNumber, formatQuartiles, listServers, Series } from './samples.js'

type Row = readonly [title: string, cellOf: (size: number) => string]

function sizeTable(title: string, sizes: readonly number[], rows: readonly Row[]): string {
  return markdownTable(
    [title, ...sizes.map((size) => formatNumber(size))],
    rows.map(([name, cellOf]) => [name, ...sizes.map(cellOf)]),
  )
}

export function renderHerd(results: Results): string[] {
  const { sizes, warmUpRounds, rounds, connections, pauseMs, minWarmUp, warmUpPerWorker } =
    results.plan.herd
  const seriesOf = (server: Server, size: number) =>
    new Series(results, 'herd', poolScenario(size), server)
  const medianRows = (figure: string, decimals: number) =>
    listServers(results, herdServers).map(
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
  const caption = `The warm-up is ${formatNumber(warmUpPerWorker)}
    connections per worker (at least ${formatNumber(minWarmUp)}), then
    ${formatNumber(warmUpRounds * connections)} from one client. Rounds: ${rounds}, of
    ${formatNumber(connections)} connections with pauses of ${pauseMs} ms.`
  return [
    wrapText(caption),
    sizeTable('Switches, by workers', sizes, medianRows('switches', 2)),
    sizeTable('CPU in us, by workers', sizes, [...medianRows('cpuUs', 0), ratioRow]),
    wrapText(describeBreakEven(results)),
  ]
}

/** The README's summary of the largest pool. */
export function renderHerdHeadline(results: Results): string {
  const size = Math.max(...results.plan.herd.sizes)
  const mediansOf = (figure: string) =>
    herdServers.map((server) =>
      new Series(results, 'herd', poolScenario(size), server).median(figure),
    )
  // Rounded as in the table first, so that the two agree.
  const [order, roundRobin, herd] = mediansOf('switches').map((count) =>
    formatNumber(Number(count.toFixed(2))),
  )
  const [orderMs, roundRobinMs, herdMs] = mediansOf('cpuUs').map((us) =>
    formatNumber(us / 1_000, 2),
  )
  return [
    `With ${size} idle kids, a connection costs`,
    `**${order} context switches with preforkd, and ${herd} in a herd**.`,
    wrapText(`Round-robin has no herd either, and needs ${roundRobin}. The CPU time is ${orderMs} ms
      with preforkd, ${herdMs} in the herd and ${roundRobinMs} with round-robin.
      ${describeBreakEven(results)}`),
  ].join('\n')
}

/**
 * Names the smallest pool from which preforkd always needs less CPU time than the herd, or else no
 * more. Quartiles on both sides of 1 are a tie.
 */
function describeBreakEven(results: Results): string {
  const { sizes } = results.plan.herd
  const ratiosOf = (size: number) => {
    const seriesOf = (server: Server) => new Series(results, 'herd', poolScenario(size), server)
    return seriesOf('preforkd').ratiosTo(seriesOf('cluster-none'), 'cpuUs')
  }
  const [cheaperFrom, tiedFrom] = [0.75, 0.25].map((quartile) =>
    sizes.find((_, index) =>
      sizes.slice(index).every((size) => percentile(ratiosOf(size), quartile) < 1),
    ),
  )
  if (cheaperFrom !== undefined)
    return `An order needs less CPU time than the herd only from ${cheaperFrom} kids on.`
  if (tiedFrom !== undefined)
    return `In CPU time, an order only breaks even with the herd at ${tiedFrom} kids.`
  return `Even with ${sizes.at(-1)} kids, an order saves no CPU time over the herd.`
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
  const caption = `Rounds: ${rounds}, of ${formatNumber(connections)}
    connections, after ${formatNumber(warmUpRounds * connections)} to warm up.`
  return [wrapText(caption), sizeTable('CPU in us, by kids', sizes, rows)]
}
