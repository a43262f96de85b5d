/** The header of the `preforkd top` screen: server-wide figures, most important first. Pure. */

import { barOf } from '../../../columns.js'
import type { KidReport, ServerReport } from '../report/report.js'
import type { Sample } from '../report/samples.js'
import { canaryHeadline, comparisonLines } from './canary-text.js'
import {
  age,
  counted,
  countKidsByState,
  countWaiting,
  givingUp,
  overloadToldSince,
  percent,
  size,
  time,
} from './ctl-tables.js'
import { type Part, paragraph, type Style, wrapped } from './top-style.js'
import type { View } from './top-view.js'

/** The time span of the sparklines. */
const period = 120

/** The colour of each kid state, and its symbol for when there is no room for a table row. */
export const looks: Readonly<Record<KidReport['state'], { style?: Style; sign: string }>> = {
  late: { style: 'late', sign: '!' },
  killed: { style: 'lost', sign: 'x' },
  busy: { style: 'busy', sign: '#' },
  ordered: { style: 'busy', sign: '#' },
  idle: { sign: '.' },
  pending: { sign: '+' },
  leaving: { style: 'dim', sign: '-' },
}

/** Draws a sparkline of the last `width` values, scaled to their maximum. */
export function spark(values: readonly number[], width: number): string {
  const shown = values.slice(-width)
  const most = Math.max(1, ...shown)
  return shown.map((value) => barOf(value / most)).join('')
}

/** Builds the header lines. */
export function headOf(
  report: ServerReport,
  samples: readonly Sample[],
  columns: number,
  { isPaused, hasGone }: Pick<View, 'isPaused' | 'hasGone'>,
) {
  const { counters, now, phase } = report
  const waiting = countWaiting(report)
  const toldSince = overloadToldSince(report)
  const isOver = toldSince > 0
  const why = report.newestFirst ? givingUp : 'all slots are in use and connections are waiting'
  const overload = `overloaded for ${age(now - toldSince)}: ${why}`
  const { findings = [] } = report
  const titles = findings.filter(({ title }) => title !== '')
  // Findings such as a busy machine explain an overload, so they take precedence.
  const wrong =
    titles.find(({ about }) => about !== 'requests')?.title ??
    (isOver ? 'overloaded' : titles[0]?.title)
  const said = phase === 'running' && wrong !== undefined ? wrong : phase
  const style = said !== phase ? 'lost' : phase === 'running' ? 'good' : 'late'
  const title: Part[] = [
    { text: `preforkd${report.name === '' ? '' : ` ${report.name}`}`, style: 'bold' },
    ...(hasGone ? [{ text: 'DISCONNECTED', style: 'lost' as const }] : []),
    ...(isPaused ? [{ text: 'PAUSED', style: 'late' as const }] : []),
    { text: said, style },
    `up ${age(now - report.startedAt)}`,
    `generation ${report.generation}`,
    `pid ${report.pid}`,
    report.url,
  ]
  const traffic = [
    `${rateOf(report.rates[10].accepted)} connections/s`,
    { text: `${waiting} waiting`, style: isOver ? ('lost' as const) : undefined },
    `${counters.held} held`,
  ]
  return [
    ...wrapped(title, columns),
    ...(isOver ? paragraph(overload, 'lost', columns) : []),
    ...findings.flatMap(({ kind, text }) =>
      paragraph(text, kind === 'bad' ? 'lost' : 'late', columns),
    ),
    ...[requestParts(report), traffic, kidParts(report), harmParts(report, samples)].flatMap(
      (parts) => wrapped(parts, columns),
    ),
    ...canaryLines(report, columns),
    ...pictures(samples, columns),
  ]
}

function canaryLines({ canary, now }: ServerReport, columns: number): Part[][] {
  if (!canary) return []
  return [
    ...paragraph(`canary: ${canaryHeadline(canary, now)}`, 'bold', columns),
    ...comparisonLines(canary).map((line) => [line]),
  ]
}

function requestParts(report: ServerReport): Part[] {
  const { requests } = report
  if (requests === undefined) return []
  const { perSecond, p50, p99, shareOf5xx } = requests
  const took = (value: number | null) => (value === null ? '-' : time(value))
  const errors = shareOf5xx >= 0.05 ? 'lost' : shareOf5xx >= 0.01 ? 'late' : undefined
  return [
    { text: `${rateOf(perSecond)} requests/s`, style: 'bold' },
    { text: `p50 ${took(p50)}`, style: 'bold' },
    { text: `p99 ${took(p99)}`, style: 'bold' },
    { text: `${rateOf(100 * shareOf5xx)}% errors (5xx)`, style: errors },
  ]
}

function kidParts(report: ServerReport): Part[] {
  const { kids, maxKids } = report
  const states = countKidsByState(report)
  const names = Object.keys(looks) as KidReport['state'][]
  const some = names.filter((state) => states[state] > 0)
  return [
    `${counted(kids.length, 'kid')} of ${maxKids}`,
    ...(states.blocked > 0 ? [{ text: `${states.blocked} blocked`, style: looks.late.style }] : []),
    ...some.map((state) => ({ text: `${states[state]} ${state}`, style: looks[state].style })),
  ]
}

/** Failure counters. Each is coloured if it has grown in the last 10 minutes. */
function harmParts(
  { counters, crashes, rss, load }: ServerReport,
  samples: readonly Sample[],
): Part[] {
  const grew = (name: 'lost' | 'shed' | 'gaveUp') =>
    (samples.at(-1)?.[name] ?? 0) > (samples[0]?.[name] ?? 0)
  const killed = Object.values(counters.kills).reduce((a, b) => a + b, 0)
  return [
    { text: `${counters.lost} lost`, style: grew('lost') ? 'lost' : undefined },
    { text: `${counters.shed} shed`, style: grew('shed') ? 'late' : undefined },
    { text: `${counters.gaveUp ?? 0} abandoned`, style: grew('gaveUp') ? 'late' : undefined },
    `${counters.cut} cut`,
    counted(killed, 'kill'),
    ...(crashes?.count ? [`${crashes.count} crashed`] : []),
    `parent ${size(rss)}, ${percent(load)}`,
  ]
}

function pictures(samples: readonly Sample[], columns: number): Part[][] {
  const width = Math.max(10, Math.min(period, columns - 22))
  const recent = samples.slice(-width - 1)
  const accepted = recent
    .slice(1)
    .map((sample, at) => sample.accepted - (recent[at]?.accepted ?? 0))
  const queue = recent.slice(1).map((sample) => sample.waiting)
  const picture = (name: string, values: readonly number[]): Part[] => [
    name.padEnd(11),
    { text: spark(values, width), style: 'busy' },
    ` max ${Math.max(0, ...values)}`,
  ]
  return [picture('accepted/s', accepted), picture('waiting', queue)]
}

function rateOf(value: number): string {
  return value < 10 ? `${Math.round(value * 10) / 10}` : `${Math.round(value)}`
}
