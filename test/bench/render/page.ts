/** Renders everything that a run writes into the manual and the README. Pure. */

import { markdownTable, wrapText } from '../../docs-generator/markdown.js'
import {
  mainServers,
  type Results,
  type SectionName,
  type Server,
  sectionNames,
  serverNames,
} from '../results.js'
import {
  autoscalingPools,
  busyScenario,
  latencyPercentiles,
  latencyRoutes,
  ordinaryRates,
  overloadRoutes,
  rateScenario,
  releases,
  spikeScenario,
} from '../scenarios.js'
import { traffics } from '../traffic.js'
import { renderClassicHeadline, renderPerClientHeadline } from './classic.js'
import { isUnresolved, renderControl, renderNoiseBounds, renderNoiseWarning } from './noise.js'
import { drawPlot } from './plot.js'
import { renderHerdHeadline } from './pool-sizes.js'
import {
  formatMeasure,
  formatNumber,
  formatPercent,
  listServers,
  noFigure,
  Series,
} from './samples.js'
import { sectionRenderers } from './sections.js'

/**
 * Markdown by the name of its block: `method`, `headlines`, a section or its headline. A row of
 * `headlines` that was not measured keeps its figures from `readme`.
 */
export function renderBlocks(results: Results, readme = ''): Record<string, string> {
  const headline = (name: SectionName, render: (results: Results) => string) =>
    [...renderNoiseWarning(results.sections[name]), render(results)].join('\n')
  const blocks: Record<string, string> = {
    method: renderMethod(results),
    'herd-headline': headline('herd', renderHerdHeadline),
    'classic-headline': headline('classic', renderClassicHeadline),
    'per-client-headline': headline('per-client', renderPerClientHeadline),
    headlines: [renderHeadlineTable(results, readme), ...renderWarnings(results)].join('\n'),
  }
  for (const name of sectionNames) {
    const control = renderControl(results.sections[name])
    blocks[name] = [...control, ...sectionRenderers[name](results)].join('\n')
  }
  return blocks
}

/** For a run of single sections, which the page's `method` does not describe. */
export function renderDatedBlocks(results: Results): Record<string, string> {
  const { startedAt, versions } = results.environment
  const warning = results.plan.isQuick ? ', in rounds that are too short to compare servers' : ''
  const note = `Measured separately, on ${startedAt.slice(0, 10)} with preforkd ${versions.preforkd} and Node.js ${versions['Node.js']}${warning}.`
  const blocks = renderBlocks(results)
  for (const name of sectionNames) blocks[name] = `${wrapText(note)}\n${blocks[name]}`
  return blocks
}

const blockPattern =
  /^(<!-- Made by npm run bench: (\S+)\. Do not edit\. -->\n).*?^<!-- end -->$/gms

/**
 * Replaces the generated blocks of a page, or `only` some, and keeps the hand-written rest.
 * @throws Error if the page has an unknown block
 */
export function replaceBlocks(
  page: string,
  blocks: Readonly<Record<string, string>>,
  only?: readonly string[],
): string {
  return page.replaceAll(blockPattern, (block, marker: string, name: string) => {
    if (!Object.hasOwn(blocks, name)) throw new Error(`no benchmark writes the block ${name}`)
    // A section's headline is renewed along with the section.
    if (only?.includes(name.replace(/-headline$/, '')) === false) return block
    return `${marker}\n${blocks[name]}\n<!-- end -->`
  })
}

function renderMethod(results: Results): string {
  const { startedAt, cpuCount, cpuModel, versions } = results.environment
  const seconds = Object.values(results.sections).reduce((sum, each) => sum + each.seconds, 0)
  const programs = Object.entries(versions).map(([name, version]) => `${name} ${version}`)
  const text = `The run was on ${startedAt.slice(0, 10)} and took ${Math.round(seconds / 60)} min,
    on a machine with ${cpuCount} CPU cores (${cpuModel.replaceAll(/[^ -~]/g, '')}). It used
    ${programs.join(', ')}. Clients connect over loopback, and share those cores with the servers.
    Where there are several rounds, the servers take turns in changing order, and a figure is the
    median, with the quartiles in parentheses. A ratio is computed within each round.`
  return [wrapText(text), renderNoiseBounds(), ...renderWarnings(results)].join('\n')
}

/** Says what makes the figures of a run unreliable or incomplete. */
function renderWarnings({ plan, sections }: Results): string[] {
  const gaps = sectionNames.flatMap((name) => {
    const failures = sections[name]?.failures ?? [{ server: undefined }]
    const culprits = failures.map(({ server }) => (server ? ` (${serverNames[server]})` : ''))
    return [...new Set(culprits)].map((culprit) => name + culprit)
  })
  const warnings = [
    plan.isQuick && 'This was a quick run, whose rounds are too short to compare servers.',
    gaps.length > 0 && `Some measurements failed or are missing: ${gaps.join(', ')}.`,
  ].filter(Boolean)
  return warnings.length === 0 ? [] : [wrapText(`**Warning:** ${warnings.join(' ')}`)]
}

const headlineHead = ['Benchmark', ...mainServers.map((server) => serverNames[server])]

const headlineTablePattern = /(?<=bench: headlines\..*\n\n)(\|.*\n)+/

function renderHeadlineTable(results: Results, readme: string): string {
  const oldRows = headlineTablePattern.exec(readme)?.[0].trimEnd().split('\n').slice(2) ?? []
  const rows = headlineRows(results).map((row, index) => {
    const isMeasured = row.slice(1).some((cell) => cell !== noFigure)
    const oldCells = oldRows[index]?.split('|').slice(1, -1)
    return isMeasured || oldCells === undefined ? row : oldCells.map((cell) => cell.trim())
  })
  return markdownTable(headlineHead, rows)
}

/** Replaces the rows of the README's table for which `results` has figures, and keeps the others. */
export function updateHeadlines(readme: string, results: Results): string {
  return readme.replace(headlineTablePattern, () => renderHeadlineTable(results, readme))
}

/**
 * Each cell repeats one figure of its section's tables. A row in which preforkd gains is followed
 * by one in which it gains little or nothing.
 */
function headlineRows(results: Results): string[][] {
  const maxLoad = Math.max(...results.plan.overload.loads)
  const row = (
    title: string,
    section: SectionName,
    scenario: string,
    format: (series: Series) => string,
    preforkd: Server = 'preforkd',
  ) => [
    isUnresolved(results.sections[section]) ? `${title} **unresolved**` : title,
    ...mainServers
      .map((server) => (server === 'preforkd' ? preforkd : server))
      .map((server) => format(new Series(results, section, scenario, server))),
  ]
  const percent = (figure: string) => (series: Series) => formatPercent(series.median(figure))
  const number = (figure: string) => (series: Series) => formatNumber(series.median(figure))
  return [
    row(
      'Requests delayed by blocking ones, behind nginx (lower is better)',
      'latency',
      latencyRoutes.fourWorkers.title,
      percent('delayedShare'),
    ),
    row(
      'The same on a busy machine',
      'latency',
      busyScenario(latencyRoutes.fourWorkers),
      percent('delayedShare'),
    ),
    row(
      `Share of capacity served in time at ${maxLoad}x overload (higher is better)`,
      'overload',
      spikeScenario(overloadRoutes.direct, maxLoad),
      percent('goodput'),
    ),
    row(
      'The same behind nginx',
      'overload',
      spikeScenario(overloadRoutes.nginx, maxLoad),
      percent('goodput'),
    ),
    row(
      `Requests lost in ${results.plan.deploys.seconds} s to a release that answers 500`,
      'deploys',
      releases.errors.title,
      number('failed'),
    ),
    row('The same if it crashes at start', 'deploys', releases.crash.title, number('failed')),
    row(
      'CPU microseconds per new connection, Express at full load',
      'throughput',
      traffics['express-new'].title,
      (series) => formatMeasure(series.median('cpuUs')),
    ),
    row(
      'CPU microseconds per request of an ordinary app',
      'ordinary',
      rateScenario(ordinaryRates.low),
      number('cpuUs'),
    ),
    row(
      'The same with `--kid-output inherit`',
      'ordinary',
      rateScenario(ordinaryRates.low),
      number('cpuUs'),
      'inherit',
    ),
    row('Settled memory in MB, with 4 Express workers', 'memory', 'express', number('totalMb')),
    row('Peak memory in MB', 'memory', 'express', (series) => {
      const failed = series.sum('failed')
      const note = failed > 0 ? ` (failed requests: ${formatNumber(failed)})` : ''
      return formatNumber(series.median('peakMb')) + note
    }),
  ]
}

/** SVG by the name of its section. */
export function renderPlots(results: Results): Record<string, string> {
  return { overload: plotOverload(results), latency: plotLatency(results) }
}

function plotOverload(results: Results): string {
  const { loads } = results.plan.overload
  return drawPlot({
    title: 'Goodput against offered load',
    x: {
      title: 'offered load, as a multiple of the capacity',
      ticks: loads.map((load) => [load, `${load}x`]),
    },
    y: {
      title: 'goodput, share of the capacity',
      ticks: [0, 0.25, 0.5, 0.75, 1].map((share) => [share, formatPercent(share)]),
    },
    ideal: [
      [0, 0],
      [1, 1],
      [Math.max(...loads), 1],
    ],
    panels: Object.values(overloadRoutes).map((route) => ({
      title: route.title,
      // The autoscaling pools grow, and so are off the scale.
      lines: listServers(results, route.servers)
        .filter((server) => !autoscalingPools.includes(server))
        .map((server) => ({
          server,
          points: loads.map((load) => [
            load,
            new Series(results, 'overload', spikeScenario(route, load), server).median('goodput'),
          ]),
        })),
    })),
  })
}

function plotLatency(results: Results): string {
  const panels = [latencyRoutes.oneWorker, latencyRoutes.fourWorkers].map(({ title, servers }) => ({
    title,
    lines: listServers(results, servers).map((server) => {
      const series = new Series(results, 'latency', title, server)
      const points = latencyPercentiles.map(
        (p, at) => [at + 0.3, series.median(`p${p}Ms`)] as const,
      )
      return { server, points }
    }),
  }))
  const latencies = panels.flatMap(({ lines }) =>
    lines.flatMap(({ points }) => points.map(([, ms]) => ms)),
  )
  const stepMs = 5 * Math.ceil(Math.max(1, ...latencies.filter(Number.isFinite)) / 20)
  return drawPlot({
    title: 'Latency of fast requests behind nginx',
    x: { title: 'percentile', ticks: latencyPercentiles.map((p, at) => [at + 0.3, `p${p}`]) },
    y: {
      title: 'latency in ms',
      ticks: [0, 1, 2, 3, 4].map((step) => [step * stepMs, formatNumber(step * stepMs)]),
    },
    panels,
  })
}
