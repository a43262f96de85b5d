/** The header of the `preforkd top` screen: server-wide figures, most important first. Pure. */

import { sparklineBarFor } from '../../common/columns.js'
import {
  formatBytes,
  formatDuration,
  formatLatency,
  formatPercent,
  formatRounded,
  pluralize,
} from '../../common/format.js'
import {
  countKidsByState,
  countWaitingClients,
  type ShownState,
} from '../../features/admin/report/figures.js'
import { assessHealth } from '../../features/admin/report/health.js'
import type { StatusSample } from '../../features/admin/report/samples.js'
import {
  describeOverloadCause,
  formatCanaryHeadline,
} from '../../features/admin/report/status-lines.js'
import { formatComparisonTable } from './canary-text.js'
import type { StatusResponse } from './status-response.js'
import { type TextSpan, type TextStyle, wrapParagraph, wrapSpans } from './top-style.js'
import type { ViewState } from './top-view.js'

/** The time span of the sparklines. */
const sparklineSeconds = 120

/** The colour of each kid state, and its symbol for when there is no room for a table row. */
export const stateStyles: Readonly<Record<ShownState, { style?: TextStyle; symbol: string }>> = {
  blocked: { style: 'late', symbol: '!' },
  late: { style: 'late', symbol: '!' },
  killed: { style: 'lost', symbol: 'x' },
  busy: { style: 'busy', symbol: '#' },
  ordered: { style: 'busy', symbol: '#' },
  serving: { style: 'busy', symbol: 'o' },
  idle: { symbol: '.' },
  pending: { symbol: '+' },
  leaving: { style: 'dim', symbol: '-' },
}

const healthStyles = { good: 'good', warn: 'late', bad: 'lost' } as const

/** Draws a sparkline of the last `width` values, scaled to their maximum. */
export function drawSparkline(values: readonly number[], width: number): string {
  const shownValues = values.slice(-width)
  const max = Math.max(1, ...shownValues)
  return shownValues.map((value) => sparklineBarFor(value / max)).join('')
}

/** Builds the header lines. */
export function headerLines(
  report: StatusResponse,
  samples: readonly StatusSample[],
  columns: number,
  { isPaused, isServerGone }: Pick<ViewState, 'isPaused' | 'isServerGone'>,
) {
  const { counters, now, findings } = report
  const waitingCount = countWaitingClients(report)
  const overloadSince = report.overloadToldSince
  const isOverloaded = overloadSince > 0
  const overloadText = `overloaded for ${formatDuration(now - overloadSince, 'short')}: ${describeOverloadCause(report)}`
  const health = assessHealth(report)
  const title: TextSpan[] = [
    { text: `preforkd${report.name === '' ? '' : ` ${report.name}`}`, style: 'bold' },
    ...(isServerGone ? [{ text: 'DISCONNECTED', style: 'lost' as const }] : []),
    ...(isPaused ? [{ text: 'PAUSED', style: 'late' as const }] : []),
    { text: health.title, style: healthStyles[health.kind] },
    `up ${formatDuration(now - report.startedAt, 'short')}`,
    `generation ${report.generation}`,
    `pid ${report.pid}`,
    report.url,
  ]
  const traffic = [
    `${formatRounded(report.rates[10].accepted)} connections/s`,
    { text: `${waitingCount} waiting`, style: isOverloaded ? ('lost' as const) : undefined },
    `${counters.held} held`,
    ...failedConnectionSpans(report),
  ]
  return [
    ...wrapSpans(title, columns),
    ...(isOverloaded ? wrapParagraph(overloadText, 'lost', columns) : []),
    ...findings.flatMap(({ kind, text }) =>
      wrapParagraph(text, kind === 'bad' ? 'lost' : 'late', columns),
    ),
    ...[requestSpans(report), traffic, kidSpans(report), failureSpans(report, samples)].flatMap(
      (parts) => wrapSpans(parts, columns),
    ),
    ...canaryLines(report, columns),
    ...sparklineRows(samples, columns),
  ]
}

function canaryLines({ canary, now }: StatusResponse, columns: number): TextSpan[][] {
  if (!canary) return []
  return [
    ...wrapParagraph(`canary: ${formatCanaryHeadline(canary, now)}`, 'bold', columns),
    ...formatComparisonTable(canary).map((line) => [line]),
  ]
}

function requestSpans(report: StatusResponse): TextSpan[] {
  const { requests } = report
  if (requests === undefined) return []
  const { perSecond, p50, p99, shareOf5xx } = requests
  return [
    { text: `${formatRounded(perSecond)} requests/s`, style: 'bold' },
    { text: `p50 ${formatLatency(p50)}`, style: 'bold' },
    { text: `p99 ${formatLatency(p99)}`, style: 'bold' },
    { text: `${formatRounded(100 * shareOf5xx)}% errors (5xx)`, style: errorRateStyle(shareOf5xx) },
  ]
}

function failedConnectionSpans({ failedConnections }: StatusResponse): TextSpan[] {
  if (!failedConnections) return []
  const { share } = failedConnections
  return [{ text: `${formatRounded(100 * share)}% failed`, style: errorRateStyle(share) }]
}

function errorRateStyle(share: number): TextStyle | undefined {
  return share >= 0.05 ? 'lost' : share >= 0.01 ? 'late' : undefined
}

function kidSpans(report: StatusResponse): TextSpan[] {
  const { kids, maxKids } = report
  const states = countKidsByState(report)
  const names = Object.keys(stateStyles) as ShownState[]
  const presentStates = names.filter((state) => states[state] > 0)
  return [
    `${pluralize(kids.length, 'kid')}${report.programForks ? '' : ` of ${maxKids}`}`,
    ...presentStates.map((state) => ({
      text: `${states[state]} ${state}`,
      style: stateStyles[state].style,
    })),
  ]
}

/** Failure counters. Each is coloured if it has grown in the last 10 minutes. */
function failureSpans(
  { counters, crashes, rss, load }: StatusResponse,
  samples: readonly StatusSample[],
): TextSpan[] {
  const hasGrown = (name: 'lost' | 'shed' | 'gaveUp') =>
    (samples.at(-1)?.[name] ?? 0) > (samples[0]?.[name] ?? 0)
  const killCount = Object.values(counters.kills).reduce((a, b) => a + b, 0)
  return [
    { text: `${counters.lost} lost`, style: hasGrown('lost') ? 'lost' : undefined },
    { text: `${counters.shed} shed`, style: hasGrown('shed') ? 'late' : undefined },
    { text: `${counters.gaveUp} abandoned`, style: hasGrown('gaveUp') ? 'late' : undefined },
    `${counters.cut} cut`,
    pluralize(killCount, 'kill'),
    ...(crashes.count ? [`${crashes.count} crashed`] : []),
    `parent ${formatBytes(rss, 'short')}, ${formatPercent(load)}`,
  ]
}

function sparklineRows(samples: readonly StatusSample[], columns: number): TextSpan[][] {
  const width = Math.max(10, Math.min(sparklineSeconds, columns - 22))
  const recentSamples = samples.slice(-width - 1)
  const acceptedSeries = recentSamples
    .slice(1)
    .map((sample, at) => sample.accepted - (recentSamples[at]?.accepted ?? 0))
  const queue = recentSamples.slice(1).map((sample) => sample.waiting)
  const sparklineRow = (name: string, values: readonly number[]): TextSpan[] => [
    name.padEnd(11),
    { text: drawSparkline(values, width), style: 'busy' },
    ` max ${Math.max(0, ...values)}`,
  ]
  return [sparklineRow('accepted/s', acceptedSeries), sparklineRow('waiting', queue)]
}
