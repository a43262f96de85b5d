/** Presents the result of `herd test`, as one screen of text or as a page with plots. Pure. */

import { formatPercent } from '../../../common/format.js'
import {
  paragraph,
  renderFacts,
  renderPage,
  renderPlots,
  renderSummaryTable,
} from '../show/page.js'
import type { NamedPlot } from '../show/plots/plot.js'
import { formatMicroseconds } from '../show/plots/scales.js'
import { escapeXml, renderElement } from '../show/plots/svg.js'
import { formatSummaryTable, wrapText } from '../show/terminal.js'
import type { HerdTestResult } from './result.js'

/** The cost of a herd is given as a share of one CPU core at this many connections per second. */
const referenceRate = 1_000
const maxNegligibleShare = 0.05

/** Formats the result in 80 columns. */
export function formatResult(result: HerdTestResult): string {
  const { verdict, address, program, warnings, advice } = result
  const sections = [
    [verdict, ...describeCost(result)].map(wrapText).join('\n'),
    [program === '' ? address : `${address} (${program})`, describeSample(result)]
      .map(wrapText)
      .join('\n'),
    formatSummaryTable(buildFigures(result)),
    wrapText(describeBurst(result)),
    warnings.map(wrapText).join('\n'),
    advice.map(wrapText).join('\n'),
  ]
  return sections.filter(Boolean).join('\n\n')
}

/** Renders report.html. */
export function renderResult(result: HerdTestResult, plots: readonly NamedPlot[]): string {
  const title = `Thundering herd test of ${result.address}`
  return renderPage(title, [
    renderElement('h1', {}, escapeXml(title)),
    renderFacts([
      ['server', result.program],
      ['worker pids', result.workerPids.join(', ')],
    ]),
    paragraph(result.verdict, { class: 'verdict' }),
    ...[...describeCost(result), ...result.advice].map((text) => paragraph(text)),
    renderSummaryTable(buildFigures(result)),
    paragraph(describeSample(result), { class: 'soft' }),
    ...result.warnings.map((warning) => paragraph(warning, { class: 'care' })),
    renderElement('h2', {}, 'Who woke when'),
    paragraph(
      'Each connection is followed by an idle interval of the same length. A mark is a worker or thread that woke, according to its voluntary context switches in /proc. A herd fills the columns of the first plot, but not those of the second.',
    ),
    renderPlots(plots.filter(([file]) => file.startsWith('timeline'))),
    renderElement('h2', {}, 'Burst and latency'),
    paragraph(describeBurst(result)),
    renderPlots(plots.filter(([file]) => !file.startsWith('timeline'))),
  ])
}

function describeCost({ needlessCpuUsPerConnection: us }: HerdTestResult): string[] {
  if (us === null) return []
  const share = (us * referenceRate) / 1e6
  const cost = `The needless wakeups cost ${formatMicroseconds(Math.round(us))} of CPU time per connection, or ${formatPercent(share)} of a core at ${referenceRate.toLocaleString('en-US')} connections/s.`
  return [share < maxNegligibleShare ? `${cost} That is negligible.` : cost]
}

function describeSample({ connections, idleWakeupsPerSecond }: HerdTestResult): string {
  if (idleWakeupsPerSecond === null) return 'No connection could be measured.'
  return `${connections} connections, one at a time. Idle wakeups (${Math.round(idleWakeupsPerSecond)}/s) are subtracted.`
}

function buildFigures(result: HerdTestResult): string[][] {
  const count = (value: number | null) => value?.toFixed(1) ?? '-'
  const time = (us: number | null = null) =>
    us === null ? '-' : formatMicroseconds(Math.round(us))
  const rows = [
    ['per connection', 'total', "parent's part"],
    ['wakeups', count(result.wakeupsPerConnection), count(result.parentWakeupsPerConnection)],
    ['CPU', time(result.cpuUsPerConnection), time(result.parentCpuUsPerConnection)],
    ['latency p50', time(result.latencyUs?.p50), ''],
    ['latency p99', time(result.latencyUs?.p99), ''],
  ]
  return result.parentPids.length > 0 ? rows : rows.map((row) => row.slice(0, -1))
}

function describeBurst({ burst, workers }: HerdTestResult): string {
  if (workers === 1) return ''
  if (burst === null)
    return 'The spread of a burst is unknown, because no worker was seen with an open connection.'
  const { size, perWorker } = burst
  const rest = perWorker.reduce((left, count) => left - count, size)
  const spread = `Of a burst of ${size} connections, the workers took ${perWorker.join(' ')}.`
  return rest > 0 ? `${spread} The other ${rest} were still waiting, or already closed.` : spread
}
