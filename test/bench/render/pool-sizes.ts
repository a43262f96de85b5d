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
    wrapText(compareCpuTimes(results)),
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
  const [orderMs, roundRobinMs, herdMs] = mediansOf('cpuUs').map(formatMs)
  return [
    `With ${size} idle kids, a connection costs`,
    `**${order} context switches with preforkd, and ${herd} in a herd**.`,
    wrapText(`Round-robin has no herd either, and needs ${roundRobin}. The CPU time is ${orderMs} ms
      with preforkd, ${herdMs} in the herd and ${roundRobinMs} with round-robin.
      ${compareCpuTimes(results)}`),
  ].join('\n')
}

/**
 * Compares the CPU time of preforkd and the herd. The medians of the largest pool decide, as the
 * README rounds them, because the sentence stands beside those. Quartiles on both sides of 1 only
 * add a doubt.
 */
function compareCpuTimes(results: Results): string {
  const { sizes } = results.plan.herd
  const maxSize = Math.max(...sizes)
  const seriesOf = (server: Server, size: number) =>
    new Series(results, 'herd', poolScenario(size), server)
  const ratioAt = (size: number, quartile: number) =>
    percentile(
      seriesOf('preforkd', size).ratiosTo(seriesOf('cluster-none', size), 'cpuUs'),
      quartile,
    )
  const orderUs = seriesOf('preforkd', maxSize).median('cpuUs')
  const herdUs = seriesOf('cluster-none', maxSize).median('cpuUs')
  const doubt = ', but the rounds vary too much to be sure'

  if (!Number.isFinite(orderUs - herdUs)) return `The CPU times for ${maxSize} kids are incomplete.`
  if (formatMs(orderUs) === formatMs(herdUs))
    return `In CPU time, an order only breaks even with the herd at ${maxSize} kids.`
  if (orderUs > herdUs) {
    const ending = ratioAt(maxSize, 0.25) > 1 ? '' : doubt
    return `Even with ${maxSize} kids, an order needs more CPU time than the herd${ending}.`
  }
  const cheaperFrom = sizes.find((_, index) =>
    sizes.slice(index).every((size) => ratioAt(size, 0.75) < 1),
  )
  return cheaperFrom === undefined
    ? `With ${maxSize} kids, an order needs less CPU time than the herd${doubt}.`
    : `An order needs less CPU time than the herd only from ${cheaperFrom} kids on.`
}

function formatMs(us: number): string {
  return formatNumber(us / 1_000, 2)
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
