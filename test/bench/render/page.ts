/** Renders everything that a run writes into the manual and the README. Pure. */

import { wrapText } from '../../docs-generator/markdown.js'
import {
  type Environment,
  type Results,
  type SectionName,
  sectionNames,
  serverNames,
} from '../results.js'
import {
  autoscalingPools,
  latencyPercentiles,
  latencyRoutes,
  overloadRoutes,
  spikeScenario,
} from '../scenarios.js'
import { renderClassicHeadline, renderPerClientHeadline } from './classic.js'
import { renderControl, renderNoiseBounds, renderNoiseWarning } from './noise.js'
import { drawPlot } from './plot.js'
import { renderHerdHeadline } from './pool-sizes.js'
import { formatNumber, formatPercent, listServers, Series } from './samples.js'
import { sectionRenderers } from './sections.js'

/** Markdown by the name of its block: `method`, a section or its headline. */
export function renderBlocks(results: Results): Record<string, string> {
  const headline = (name: SectionName, render: (results: Results) => string) =>
    [...renderNoiseWarning(results.sections[name]), render(results)].join('\n')
  const blocks: Record<string, string> = {
    method: renderMethod(results),
    'herd-headline': headline('herd', renderHerdHeadline),
    'classic-headline': headline('classic', renderClassicHeadline),
    'per-client-headline': headline('per-client', renderPerClientHeadline),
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
  const note = `Measured separately, on ${startedAt.slice(0, 10)} with preforkd ${versions.preforkd}
    and Node.js ${versions['Node.js']}, on ${describeCpus(results.environment)}${warning}.`
  const blocks = renderBlocks(results)
  for (const name of sectionNames) blocks[name] = `${wrapText(note)}\n${blocks[name]}`
  return blocks
}

const blockPattern =
  /^(<!-- Made by npm run bench: (\S+)\. Do not edit\. -->\n).*?^<!-- end -->$/gms

/**
 * Replaces the generated blocks of a page, or `only` some, and keeps the hand-written rest.
 * @throws Error if a block to replace is unknown
 */
export function replaceBlocks(
  page: string,
  blocks: Readonly<Record<string, string>>,
  only?: readonly string[],
): string {
  return page.replaceAll(blockPattern, (block, marker: string, name: string) => {
    // A section's headline is renewed along with the section.
    if (only?.includes(name.replace(/-headline$/, '')) === false) return block
    if (!Object.hasOwn(blocks, name)) throw new Error(`no benchmark writes the block ${name}`)
    return `${marker}\n${blocks[name]}\n<!-- end -->`
  })
}

function describeCpus({ cpuCount, cpuModel }: Environment): string {
  return `${cpuCount} CPU cores (${cpuModel.replaceAll(/[^ -~]/g, '')})`
}

function renderMethod(results: Results): string {
  const { startedAt, versions } = results.environment
  const seconds = Object.values(results.sections).reduce((sum, each) => sum + each.seconds, 0)
  const programs = Object.entries(versions).map(([name, version]) => `${name} ${version}`)
  const text = `The run was on ${startedAt.slice(0, 10)} and took ${Math.round(seconds / 60)} min,
    on a machine with ${describeCpus(results.environment)}. It used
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
