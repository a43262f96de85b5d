/** Renders the results of each benchmark as Markdown. Pure. */

import { markdownTable, wrapText } from '../../docs-generator/markdown.js'
import { floodScenario, lineKinds, pinoHttpLines } from '../line-kinds.js'
import {
  measuredServers,
  type Results,
  type SectionName,
  type Server,
  serverNames,
} from '../results.js'
import {
  allLatencyRoutes,
  baseline,
  deployServers,
  freshServers,
  memoryServers,
  ordinaryRates,
  ordinaryServers,
  overloadRoutes,
  poolClientCount,
  poolLoads,
  rateScenario,
  releases,
  restartRate,
  restartScenes,
  restartServers,
  roundsScenario,
  spikeScenario,
  throughputServers,
} from '../scenarios.js'
import { traffics } from '../traffic.js'
import { renderClassic, renderClients, renderDistant, renderPerClient } from './classic.js'
import { renderFeatures } from './features.js'
import { renderHarm } from './harm.js'
import { renderHerd, renderParent } from './pool-sizes.js'
import {
  formatMeasure,
  formatNumber,
  formatPercent,
  formatQuartiles,
  formatRange,
  listServers,
  noFigure,
  Series,
} from './samples.js'

/** These columns usually have the same count in every row. */
const countColumns: readonly string[] = ['Failed requests', 'Rounds']

/** A table with a row for each server. A count that all rows share is stated once, below it. */
function serverTable(
  head: readonly string[],
  servers: readonly Server[],
  cellsOf: (server: Server) => readonly string[],
): string {
  const rows = servers.map((server) => [serverNames[server], ...cellsOf(server)])
  const sharedCounts = head.map((title, at) => {
    const [count, ...others] = new Set(rows.map((row) => row[at]))
    return countColumns.includes(title) && others.length === 0 ? `${title}: ${count}.` : undefined
  })
  const otherCells = (row: readonly string[]) =>
    row.filter((_, at) => sharedCounts[at] === undefined)
  const table = markdownTable(otherCells(head), rows.map(otherCells))
  const note = sharedCounts.filter(Boolean).join(' ')
  return note === '' ? table : `${table}\n${wrapText(note)}`
}

function renderOverload(results: Results): string[] {
  const { rounds, loads, seconds, settleSeconds, recoverySeconds } = results.plan.overload
  const capacity = new Series(results, 'overload', 'capacity', 'cluster-rr').median('perSecond')
  const maxLoad = Math.max(...loads)
  const formatSpike = (spike: Series) => {
    const goodput = formatPercent(spike.median('goodput'))
    const p50Ms = spike.median('p50Ms')
    return Number.isNaN(p50Ms) ? goodput : `${goodput}, ${formatNumber(p50Ms)} ms`
  }
  const formatRecovery = (spike: Series) => {
    if (spike.rounds === 0) return noFigure
    const recoveryMs = spike.median('recoveryMs')
    if (Number.isNaN(recoveryMs)) return `over ${recoverySeconds - 1} s`
    return `${formatNumber(recoveryMs / 1_000, 1)} s`
  }
  const tables = Object.values(overloadRoutes).map((route) =>
    serverTable(
      [route.title, ...loads.map((load) => `${load}x`), `Recovery from ${maxLoad}x`],
      listServers(results, route.servers),
      (server) => {
        const spikeAt = (load: number) =>
          new Series(results, 'overload', spikeScenario(route, load), server)
        return [...loads.map(spikeAt).map(formatSpike), formatRecovery(spikeAt(maxLoad))]
      },
    ),
  )
  const caption = `The capacity is ${formatMeasure(capacity)} requests/s. Each load lasts
    ${seconds} s, of which the first ${settleSeconds} s do not count. Rounds: ${rounds} at ${maxLoad}x,
    and 1 at each other load. The tables show the goodput,
    and the median latency of the requests that were served.`
  return [wrapText(caption), ...tables]
}

function renderLatency(results: Results): string[] {
  const { seconds, settleSeconds } = results.plan.latency
  const head = ['p50 in ms', 'p90', 'p99', 'Delayed', 'p90 of a round', 'Failed requests', 'Rounds']
  const tables = allLatencyRoutes.map((route) =>
    serverTable([route.title, ...head], listServers(results, route.servers), (server) => {
      const all = new Series(results, 'latency', route.title, server)
      const byRound = new Series(results, 'latency', roundsScenario(route), server)
      const p90s = byRound.values('p90Ms')
      return [
        ...['p50Ms', 'p90Ms', 'p99Ms'].map((name) => formatMeasure(all.median(name))),
        formatPercent(all.median('delayedShare')),
        p90s.length === 0
          ? noFigure
          : [Math.min(...p90s), Math.max(...p90s)].map(formatMeasure).join('-'),
        formatNumber(all.sum('failed')),
        formatNumber(byRound.rounds),
      ]
    }),
  )
  const caption = `After ${settleSeconds} s of load to settle, the servers
    take turns in rounds of ${seconds} s. The percentiles are those of all rounds together.`
  return [wrapText(caption), ...tables]
}

/** What the clients of a deploy got in its last second. */
function describeEndState(deploy: Series): string {
  const states = {
    lastOldShare: 'old release',
    lastNewShare: 'new release',
    lastFailedShare: 'errors',
  }
  return Object.entries(states)
    .flatMap(([figure, state]) => (deploy.median(figure) > 0 ? state : []))
    .join(' and ')
}

function renderDeploys(results: Results): string[] {
  const { seconds } = results.plan.deploys
  const titles = Object.values(releases).map(({ title }) => title)
  const table = serverTable(['Failed requests', ...titles], deployServers, (server) =>
    titles.map((title) => {
      const deploy = new Series(results, 'deploys', title, server)
      if (deploy.rounds === 0) return noFigure
      const [failed, sent] = ['failed', 'sent'].map((figure) => formatNumber(deploy.median(figure)))
      return `${failed} of ${sent} (${describeEndState(deploy)})`
    }),
  )
  const caption = `The release that answers 500 gets
    ${results.plan.deploys.rounds} rounds, and the others one. The table covers the first ${seconds} s of each deploy. The parentheses say what
    clients got in the last of those seconds, so "errors" means that the count was still rising.`
  return [wrapText(caption), table]
}

function renderRestarts(results: Results): string[] {
  const { rounds, slowSeconds } = results.plan.restarts
  const head = ['Refused', 'Cut', 'Longest wait in ms', 'Restart in s']
  const tables = Object.values(restartScenes).map(({ title }) =>
    serverTable([title, ...head], listServers(results, restartServers), (server) => {
      const series = new Series(results, 'restarts', title, server)
      return [
        ...['refused', 'cut'].map((figure) => formatNumber(Math.max(...series.values(figure)))),
        formatNumber(series.median('maxWaitMs')),
        formatNumber(series.median('restartMs') / 1_000, 1),
      ]
    }),
  )
  const caption = `The app gets ${restartRate} requests/s, each on a new connection. In the second
    table, a request that takes ${slowSeconds} s has just begun, and
    ${restartScenes.slow.idleClients} keep-alive clients are idle. Rounds: ${rounds}, of one restart
    each. The counts are from the worst round, and the times are medians.`
  return [...tables, wrapText(caption)]
}

function renderOrdinary(results: Results): string[] {
  const { warmUpSeconds, rounds, seconds } = results.plan.ordinary
  const ratio = `Ratio to ${serverNames['cluster-rr']}`
  const head = ['CPU per request, us', ratio, 'Supervisor, us', 'Its wakeups', 'p50 in ms', 'p99']
  const tables = [ordinaryRates.low, ordinaryRates.high].map(rateScenario).map((scenario) => {
    const seriesOf = (server: Server) => new Series(results, 'ordinary', scenario, server)
    return serverTable([scenario, ...head], listServers(results, ordinaryServers), (server) => {
      const series = seriesOf(server)
      return [
        formatNumber(series.median('cpuUs')),
        formatQuartiles(
          server === 'cluster-rr' ? [] : series.ratiosTo(seriesOf('cluster-rr'), 'cpuUs'),
        ),
        formatNumber(series.median('supervisorUs')),
        formatNumber(series.median('wakeups'), 2),
        ...['p50Ms', 'p99Ms'].map((figure) => formatMeasure(series.median(figure))),
      ]
    })
  })
  const caption = `Each server warms up for ${warmUpSeconds} s at each rate, the higher one first.
    Rounds: ${rounds}, of ${seconds} s, each after 1 s in which nginx reconnects.`
  return [wrapText(caption), ...tables]
}

function renderLogLines(results: Results): string[] {
  const { warmUpLines, rounds, lines, floodLines } = results.plan.logLines
  const others = listServers(results, ['pm2', 'before'])
  const head = [
    'CPU per line, us',
    'Parent',
    "pm2's daemon",
    ...others.map((server) => `Ratio to ${serverNames[server]}`),
    'With workers, preforkd / pm2',
  ]
  const rows = lineKinds.map(({ title }) => {
    const seriesOf = (server: Server) => new Series(results, 'log-lines', title, server)
    const ours = seriesOf('preforkd')
    const formatBoth = (figure: string) =>
      [ours, seriesOf('pm2')].map((series) => formatMeasure(series.median(figure)))
    return [
      title,
      ...formatBoth('supervisorUs'),
      ...others.map((server) => formatQuartiles(ours.ratiosTo(seriesOf(server), 'supervisorUs'))),
      formatBoth('cpuUs').join(' / '),
    ]
  })
  const caption = `Rounds: ${rounds}, of ${formatNumber(lines)} lines or of 1 s at the given rate,
    after at least ${formatNumber(warmUpLines)} lines to warm up.`
  const flood = new Series(results, 'log-lines', floodScenario, 'preforkd')
  const verdict = `In one further run, all ${formatNumber(floodLines)} lines of ${pinoHttpLines.title}
    arrived, each kid's in order, at ${formatNumber(flood.median('perSecond'))} lines/s.`
  return [
    wrapText(caption),
    markdownTable(head, rows),
    ...(flood.rounds > 0 ? [wrapText(verdict)] : []),
  ]
}

function throughputTable(
  results: Results,
  section: SectionName,
  title: string,
  scenario: string,
  servers: readonly Server[],
): string {
  const seriesOf = (server: Server) => new Series(results, section, scenario, server)
  const ratio = `Ratio to ${serverNames[baseline]}`
  const otherBuilds = listServers(results, ['before'])
  const head = [
    title,
    'Requests/s',
    ratio,
    'CPU per request, us',
    'Failed requests',
    'Rounds',
    'CPU ratio',
    ...otherBuilds.map(() => 'Ratio to the other build'),
  ]
  return serverTable(head, listServers(results, servers), (server) => {
    const series = seriesOf(server)
    const ratiosOf = (figure: string) =>
      server === baseline ? [] : series.ratiosTo(seriesOf(baseline), figure)
    return [
      formatNumber(series.median('perSecond')),
      formatQuartiles(ratiosOf('perSecond')),
      formatMeasure(series.median('cpuUs')),
      formatNumber(series.sum('failed')),
      formatNumber(series.rounds),
      formatQuartiles(ratiosOf('cpuUs')),
      ...otherBuilds.map((other) => formatQuartiles(series.ratiosTo(seriesOf(other), 'perSecond'))),
    ]
  })
}

function renderThroughput(results: Results): string[] {
  const { slices, sliceMs, warmUpRequests } = results.plan.throughput
  const caption = `After a warm-up of at least
    ${formatNumber(warmUpRequests['keep-alive'])} requests, or ${formatNumber(warmUpRequests.new)}
    on new connections, each server gets ${slices} turns of ${sliceMs} ms in a round.`
  const tables = Object.values(traffics).map((traffic) =>
    throughputTable(
      results,
      'throughput',
      traffic.title,
      traffic.title,
      throughputServers(traffic),
    ),
  )
  const [fastifyUs, expressUs] = [traffics.fastify, traffics.express].map(({ title }) => {
    const cpuUsOf = (server: Server) =>
      new Series(results, 'throughput', title, server).median('cpuUs')
    return formatNumber(cpuUsOf('default') - cpuUsOf(baseline))
  })
  const cost = `Compared with ${serverNames[baseline]}, autoscaling adds ${fastifyUs} us of CPU
    time to a keep-alive request with Fastify, and ${expressUs} us with Express.`
  return [wrapText(caption), ...tables, wrapText(cost)]
}

function renderPool(results: Results): string[] {
  const { rounds, seconds } = results.plan.pool
  const head = [
    'Load',
    'Kids, auto / fixed',
    'Throughput ratio',
    'Memory ratio',
    'Failed, auto / fixed',
  ]
  const rows = poolLoads.map(({ title }) => {
    const pool = new Series(results, 'pool', title, 'default')
    const fixed = new Series(results, 'pool', title, 'preforkd')
    return [
      title,
      [pool, fixed].map((series) => formatNumber(series.median('kids'))).join(' / '),
      ...['perSecond', 'totalMb'].map((figure) => formatQuartiles(pool.ratiosTo(fixed, figure))),
      [pool, fixed].map((series) => formatNumber(series.sum('failed'))).join(' / '),
    ]
  })
  const caption = `Rounds: ${rounds}, of ${seconds} s with ${poolClientCount} clients.`
  return [wrapText(caption), markdownTable(head, rows)]
}

function renderFirstSeconds(results: Results): string[] {
  const title = `First ${results.plan.fresh.seconds} s`
  return [throughputTable(results, 'fresh', title, 'hello', freshServers)]
}

function renderMemory(results: Results): string[] {
  const { rounds, requests, settleSeconds } = results.plan.memory
  const seriesOf = (server: Server) => new Series(results, 'memory', 'express', server)
  const servers = listServers(results, memoryServers)
  const totals = ['startMb', 'peakMb', 'totalMb']
  const titles = ['At start', 'Peak', 'Settled']
  const sizes = serverTable(
    ['PSS in MB', ...titles, 'Of that, supervisor', 'Each worker', 'Workers', 'Failed requests'],
    servers,
    (server) => [
      ...[...totals, 'supervisorMb', 'workerMb', 'workerCount'].map((figure) =>
        formatNumber(seriesOf(server).median(figure)),
      ),
      formatNumber(seriesOf(server).sum('failed')),
    ],
  )
  const head = [
    'Settled, in MB',
    'Range of the total',
    'Young generations',
    'Their range',
    'The rest',
  ]
  const parts = serverTable(head, servers, (server) => {
    const series = seriesOf(server)
    return [
      formatRange(series.values('totalMb')),
      formatNumber(series.median('youngMb')),
      formatRange(series.values('youngMb')),
      formatNumber(series.median('restMb')),
    ]
  })
  const caption = `Rounds: ${rounds}. In each, a new server gets ${formatNumber(requests)} requests
    from wrk, and the settled figure is read ${settleSeconds} s later.`
  return [wrapText(caption), sizes, parts]
}

function renderStart(results: Results): string[] {
  const head = [
    'Server',
    'Start time in s',
    'Supervisor: CPU in ms',
    'Memory in MB',
    'Each worker: CPU in ms',
    'Memory in MB',
    'Time, ratio to pm2',
  ]
  const pm2 = new Series(results, 'start', 'hello', 'pm2')
  const table = serverTable(head, listServers(results, measuredServers), (server) => {
    const series = new Series(results, 'start', 'hello', server)
    return [
      formatQuartiles(series.values('startMs').map((ms) => ms / 1_000)),
      ...['supervisor', 'worker'].flatMap((role) => [
        formatNumber(series.median(`${role}CpuMs`)),
        formatNumber(series.median(`${role}Mb`), 1),
      ]),
      formatQuartiles(server === 'pm2' ? [] : series.ratiosTo(pm2, 'startMs')),
    ]
  })
  return [describeRounds(results.plan.start.rounds), table]
}

function renderLightLoad(results: Results): string[] {
  const ratio = `Ratio to ${serverNames['cluster-rr']}`
  const head = [
    'Light load',
    'CPU per request, us',
    'Of that, supervisor',
    ratio,
    'Median latency, ms',
  ]
  const seriesOf = (server: Server) => new Series(results, 'light-load', 'hello', server)
  const table = serverTable(head, listServers(results, measuredServers), (server) => {
    const series = seriesOf(server)
    return [
      formatMeasure(series.median('cpuUs')),
      formatNumber(series.median('supervisorUs')),
      formatQuartiles(
        server === 'cluster-rr' ? [] : series.ratiosTo(seriesOf('cluster-rr'), 'cpuUs'),
      ),
      formatMeasure(series.median('p50Ms')),
    ]
  })
  return [describeRounds(results.plan.lightLoad.rounds), table]
}

function describeRounds(rounds: number): string {
  return wrapText(`Rounds: ${rounds}.`)
}

/** Each returns the paragraphs and tables of its section. */
export const sectionRenderers: Readonly<Record<SectionName, (results: Results) => string[]>> = {
  overload: renderOverload,
  harm: renderHarm,
  latency: renderLatency,
  deploys: renderDeploys,
  restarts: renderRestarts,
  ordinary: renderOrdinary,
  'log-lines': renderLogLines,
  throughput: renderThroughput,
  pool: renderPool,
  fresh: renderFirstSeconds,
  classic: renderClassic,
  clients: renderClients,
  distant: renderDistant,
  'per-client': renderPerClient,
  features: renderFeatures,
  memory: renderMemory,
  start: renderStart,
  herd: renderHerd,
  parent: renderParent,
  'light-load': renderLightLoad,
}
