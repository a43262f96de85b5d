/**
 * Formats the text output of `preforkd ctl` for a server, its kids, its listeners and its events.
 * Pure.
 */

import { type Column, formatTable } from '../../common/columns.js'
import {
  formatBytes,
  formatDuration,
  formatPercent,
  formatRounded,
  formatTimestamp,
  pluralize,
} from '../../common/format.js'
import type { KidInspection } from '../../features/admin/inputs.js'
import type { ListMemberReport } from '../../features/admin/list-report.js'
import { assessHealth } from '../../features/admin/report/health.js'
import type { MachineReport } from '../../features/admin/report/machine.js'
import type {
  KidDetails,
  KidReport,
  KidWithClients,
  OptionReport,
} from '../../features/admin/report/report.js'
import { describeFreeze } from '../../parent/loop/releases.js'
import type { RequestRecord, RequestRecords } from '../../parent/reporting/feature-stats.js'
import type { ChannelTraffic } from '../../protocol/messaging.js'
import { formatCanaryHeadline, formatComparisonTable } from './canary-text.js'
import {
  countKidsByState,
  countServed,
  countWaitingClients,
  formatLatency,
  getShownState,
  newestFirstExplanation,
} from './format.js'
import { phaseByState } from './member-states.js'
import { lastRunText, nextRunText, scheduleLines } from './schedule-text.js'
import type { StatusResponse } from './status-response.js'

/** One event from the /events stream. */
export interface EventReport {
  readonly id: number
  readonly kind: string
  readonly at: number
  readonly [name: string]: unknown
}

type StatusLine = [label: string, text: string]

/**
 * The output of `ctl status`: a summary for people, and then the details, unless `isBrief`. Scripts
 * find lines by their labels, so those stay.
 */
export function formatServerStatus(report: StatusResponse, isBrief = false): string {
  const { name, pid, now, kids, findings } = report
  const { phase, title } = assessHealth(report)
  const startedText = `started ${formatDuration(now - report.startedAt, 'short')} ago`
  const inStates = Object.entries(countKidsByState(report))
    .filter(([, count]) => count > 0)
    .map(([state, count]) => `${count} ${state}`)
  const healthLines: StatusLine[] = isBrief
    ? [['health', `${title}; ${startedText}`]]
    : [
        ['phase', `${phase}, ${startedText}`],
        ['health', title],
      ]
  const limitText = report.programForks
    ? ' (the app forks, and decides their number)'
    : ` of at most ${report.maxKids}`
  const lines: StatusLine[] = [
    ['server', `${name && `${name}, `}${formatServerAddress(report)}, pid ${pid}`],
    ...healthLines,
    ...findings.map(({ text }): StatusLine => ['trouble', text]),
    ...scheduleLines(report.schedule, now),
    ...releaseLines(report.release, Boolean(report.canary)),
    ...canaryLines(report),
    ...trafficLines(report),
    ['kids', `${kids.length}${limitText}: ${inStates.join(', ') || 'none'}`],
    ['memory', memoryText(report)],
    ...(isBrief ? pastFailureLines(report) : detailLines(report)),
  ]
  return lines.map(([label, text]) => `${label.padEnd(12)}${text}\n`).join('')
}

/** An app that has not come up may yet listen. */
function formatServerAddress(report: StatusResponse): string {
  return report.url || (assessHealth(report).phase === 'running' ? 'no clients' : 'no address')
}

/** The details that even a brief status must not hide. */
function pastFailureLines(report: StatusResponse): StatusLine[] {
  const { reloads, crashes, counters } = report
  return [
    ...(reloads[0]?.ok === false ? [generationLine(report)] : []),
    ...(crashes.last === undefined ? [] : crashLines(report)),
    ...lostLogLines(counters.logDropped),
  ]
}

function generationLine(report: StatusResponse): StatusLine {
  const { now, reloads } = report
  const [last] = reloads
  const reloadText =
    last === undefined
      ? 'no reload yet'
      : last.ok
        ? `last reload at ${formatTimestamp(last.at, now)}`
        : `the last reload failed at ${formatTimestamp(last.at, now)}: ${last.reason.replace(/^reload failed: /, '')}`
  const isBesideCanary = report.canary?.old.generation === report.generation
  const since =
    report.reloading && !isBesideCanary
      ? 'is replacing older kids'
      : `for ${formatDuration(now - report.generationSince, 'short')}`
  return ['generation', `${report.generation} ${since}; ${reloadText}`]
}

function detailLines(report: StatusResponse): StatusLine[] {
  const { counters, now, kids, rates, machine, options } = report
  const formatPeriodRate = (period: keyof typeof rates) => `${rates[period].accepted}/s`
  const kills = Object.entries(counters.kills).map(([reason, count]) => `${count} ${reason}`)
  const overloadSince = report.overloadToldSince
  const overloadText =
    overloadSince > 0
      ? `yes, for ${formatDuration(now - overloadSince, 'short')}`
      : `no; ${formatDuration(report.overloadedFor, 'short')} in total`
  const lines: StatusLine[] = [
    generationLine(report),
    ...eventLoopLines(kids),
    ['held', pluralize(counters.held, 'connection')],
    ['waiting', pluralize(countWaitingClients(report), 'connection')],
    [
      'overloaded',
      report.newestFirst ? `${overloadText}; ${newestFirstExplanation}` : overloadText,
    ],
    [
      'accepted',
      `${counters.accepted}; ${formatPeriodRate(1)} now, ${formatPeriodRate(10)} over 10 s, ${formatPeriodRate(60)} over 60 s`,
    ],
    ['lost', `${counters.lost} lost, ${counters.shed} shed, ${counters.cut} cut`],
    ['abandoned', `${pluralize(counters.gaveUp, 'request')} whose clients gave up`],
    ...lostLogLines(counters.logDropped),
    ...crashLines(report),
    ['killed', kills.join(', ') || 'no kid'],
    ['parent', `${formatBytes(report.rss, 'short')} resident, ${formatPercent(report.load)} CPU`],
    ['versions', `preforkd ${report.version}, Node.js ${report.node}`],
  ]
  // Only a path is quoted.
  const [, logFile] =
    /^"(.*)"$/.exec(options.find(({ name }) => name === 'logFile')?.value ?? '') ?? []
  if (logFile !== undefined) lines.push(['log file', logFile])
  if (machine !== undefined) lines.push(['machine', formatMachineUsage(machine)])
  if (report.messages !== undefined)
    lines.push(['messages', formatChannelTraffic(report.messages, 'kids')])
  return lines
}

function lostLogLines(count: number): StatusLine[] {
  if (!(count > 0)) return []
  return [
    ['log', `${pluralize(count, 'line')} lost to a full disk, a write error or a slow reader`],
  ]
}

function releaseLines(release: StatusResponse['release'], hasCanary: boolean): StatusLine[] {
  if (release === undefined) return []
  const { current, previous = 'none', next, rejected, frozen, thawsOnStart } = release
  const lines: StatusLine[] = [['release', `${current}; previous: ${previous}`]]
  if (hasCanary) return lines
  if (rejected) {
    const consequence = frozen ? describeFreeze(thawsOnStart) : (next ?? current)
    lines.push(['on disk', `the code on disk was rejected: ${consequence}`])
  } else if (next !== undefined) lines.push(['on disk', `${next}, which a reload will deploy`])
  return lines
}

/**
 * Keep-alive connections say nothing about the load, so requests are shown where they are known.
 */
function trafficLines({ requests, failedConnections, rates, url }: StatusResponse): StatusLine[] {
  if (requests === undefined) {
    if (url === '') return []
    const trafficLine: StatusLine = [
      'traffic',
      `${formatRounded(rates[10].accepted)} connections/s`,
    ]
    if (!failedConnections?.total) return [trafficLine]
    const { share, total } = failedConnections
    return [
      trafficLine,
      ['errors', `${formatRounded(100 * share)}% of connections fail; ${total} in total`],
    ]
  }
  const { perSecond, total, shareOf5xx, errors5xx, p50, p99 } = requests
  return [
    ['requests', `${formatRounded(perSecond)}/s; ${total} in total`],
    ['errors', `${formatRounded(100 * shareOf5xx)}% of responses are 5xx; ${errors5xx} in total`],
    [
      'latency',
      p50 === null ? 'no recent requests' : `p50 ${formatLatency(p50)}, p99 ${formatLatency(p99)}`,
    ],
  ]
}

function sumOverProcesses(report: StatusResponse, figure: 'load' | 'rss'): number {
  return report.kids.reduce((sum, kid) => sum + kid[figure], report[figure])
}

/** Memory is first sampled a second after the start. */
function memoryText(report: StatusResponse): string {
  if (report.rss === 0) return 'not measured yet'
  const cpuText = formatPercent(sumOverProcesses(report, 'load'))
  return `${formatBytes(sumOverProcesses(report, 'rss'), 'short')} resident in parent and kids, ${cpuText} CPU`
}

function crashLines({ crashes, now }: StatusResponse): StatusLine[] {
  const { count, last } = crashes
  if (last === undefined) return [['crashes', 'none']]
  const { message } = last
  const error = message ? `: ${message}` : ''
  const latestText = `latest at ${formatTimestamp(last.at, now)}`
  return [['crashes', `${count}; ${latestText}, kid ${last.kid} ended ${last.how}${error}`]]
}

/** The longest error text that `list` shows. `status` shows it in full. */
const maxListedErrorLength = 60

function lastCrashText({ crashes, now }: StatusResponse): string {
  const lastCrash = crashes.last
  if (lastCrash === undefined) return '-'
  const error = lastCrash.message || `ended ${lastCrash.how}`
  const shortError =
    error.length > maxListedErrorLength ? `${error.slice(0, maxListedErrorLength)}...` : error
  return `${formatTimestamp(lastCrash.at, now)} ${shortError}`
}

/** The most kids that `status` lists. `ctl kids` lists all. */
const maxEventLoopLines = 8

/** One line per kid, or only for the busiest if there are many. */
function eventLoopLines(kids: readonly KidReport[]): StatusLine[] {
  const eventLoops = kids.flatMap(({ number, eventLoop }) =>
    eventLoop ? { number, ...eventLoop } : [],
  )
  if (eventLoops.length > maxEventLoopLines)
    eventLoops.sort((a, b) => b.utilization - a.utilization)
  const texts = eventLoops
    .slice(0, maxEventLoopLines)
    .map(
      ({ number, utilization, delay }) =>
        `kid ${number}: utilization ${formatPercent(utilization)}, delay ${formatDuration(delay)}`,
    )
  const omittedCount = eventLoops.length - texts.length
  if (omittedCount > 0)
    texts.push(`${omittedCount} more, none busier than these: see preforkd ctl kids`)
  return texts.map((text, at) => [at === 0 ? 'event loop' : '', text])
}

function canaryLines({ canary, release, now }: StatusResponse): StatusLine[] {
  if (!canary) return []
  const nextReleaseText = release?.next === undefined ? '' : `; ${release.next}`
  return [
    ['canary', `${formatCanaryHeadline(canary, now)}${nextReleaseText}`],
    ...formatComparisonTable(canary).map((line): StatusLine => ['', line]),
  ]
}

function formatMachineUsage({ used, missed, cores, loadAverage, memory }: MachineReport): string {
  const cpuText = `using ${used} of ${cores} CPU cores, waiting for ${missed} more, load average ${loadAverage}`
  if (memory === undefined) return cpuText
  return `${cpuText}; ${formatBytes(memory.limit - memory.used, 'short')} of ${formatBytes(memory.limit, 'short')} memory free`
}

const isRightAligned = true

/** The table columns for kids, in `ctl kids` and `top`. */
export function kidColumns(now: number, kids: readonly KidReport[]): Column<KidReport>[] {
  return [
    { title: 'kid', isRightAligned, text: ({ number }) => `${number}` },
    { title: 'pid', isRightAligned, text: ({ pid }) => `${pid ?? '-'}` },
    { title: 'gen', isRightAligned, text: ({ generation }) => `${generation}` },
    { title: 'state', text: (kid) => formatKidState(kid, now) },
    { title: 'for', isRightAligned, text: ({ since }) => formatDuration(now - since, 'short') },
    kids.some(({ hasSlotLimit }) => hasSlotLimit === false)
      ? { title: 'held', isRightAligned, text: ({ held }) => `${held}` }
      : { title: 'slots', isRightAligned, text: ({ held, slots }) => `${held}/${slots}` },
    { title: 'served', isRightAligned, text: (kid) => `${countServed(kid)}` },
    { title: 'parked', isRightAligned, text: ({ parked }) => `${parked}` },
    { title: 'memory', isRightAligned, text: ({ rss }) => formatBytes(rss, 'short') },
    { title: 'cpu', isRightAligned, text: ({ load }) => formatPercent(load) },
    {
      title: 'elu',
      isRightAligned,
      text: ({ eventLoop }) => (eventLoop ? formatPercent(eventLoop.utilization) : '-'),
    },
    {
      title: 'delay',
      isRightAligned,
      text: ({ eventLoop }) => (eventLoop ? formatDuration(eventLoop.delay) : '-'),
    },
    {
      title: 'oldest',
      isRightAligned,
      text: ({ oldest }) => (oldest === 0 ? '-' : formatDuration(now - oldest, 'short')),
    },
    // After the other figures, because scripts may read those by position.
    ...(kids.some(({ failed }) => failed !== undefined)
      ? [{ title: 'failed', isRightAligned, text: ({ failed }: KidReport) => `${failed ?? '-'}` }]
      : []),
    ...(kids.some(formatClients) ? [{ title: 'clients', text: formatClients }] : []),
    { title: 'label', text: ({ label }) => label },
  ]
}

/** Only the response to `ctl kids` has them. */
function formatClients({ clients = [] }: KidReport & Partial<KidWithClients>): string {
  return clients
    .map(({ address, count }) => (count === 1 ? address : `${address} (${count})`))
    .join(', ')
}

function formatKidState(kid: KidReport, now: number): string {
  return kid.blockedSince === undefined
    ? getShownState(kid)
    : `blocked for ${formatDuration(now - kid.blockedSince, 'short')}`
}

/** The output of `ctl kid`: the kid's row, then one line per group of connections. */
export function formatKidDetails(kid: KidDetails, now = Date.now()): string {
  const { blockedSince, ownMemory, connections, detachedConnections, messages } = kid
  const blockedText =
    blockedSince &&
    `its event loop has been blocked for ${formatDuration(now - blockedSince, 'short')}\n`
  return [
    formatTable(kidColumns(now, [kid]), [kid]),
    blockedText ?? '',
    ownMemory ? `private memory: ${formatBytes(ownMemory, 'short')}\n` : '',
    ...connections.map(({ count, since, label, clients }) => {
      const clientList = clients.length === 0 ? '' : ` from ${clients.join(', ')}`
      return `${pluralize(count, 'connection')} for ${formatDuration(now - since, 'short')}${clientList}${label && `: ${label}`}\n`
    }),
    ...detachedConnections.map(({ id, status }) => `detached ${id}: ${status}\n`),
    messages === undefined ? '' : `messages: ${formatChannelTraffic(messages, 'the kid')}\n`,
  ].join('')
}

/** The server's response to `ctl stack`. */
export type StackReport = NonNullable<KidInspection['lastResult']> &
  Pick<KidInspection, 'whyClosed'>

/** One stack frame per line, innermost first. */
export function formatStackReport({ stack, call, whyClosed }: StackReport): string {
  if (stack.length > 0) return stack.map((frame) => `${frame}\n`).join('')
  if (call !== '') return `not running JavaScript: it was ${call}\n`
  return whyClosed === ''
    ? 'not running JavaScript\n'
    : `no stack available, because its inspector did not open: ${whyClosed}\n`
}

/** `peer` names the other end of the parent's channel. */
function formatChannelTraffic(
  { received, sent, waiting, dropped }: ChannelTraffic,
  peer: string,
): string {
  const formatTraffic = ({ messages, bytes }: typeof sent) =>
    `${messages} (${pluralize(bytes, 'byte')})`
  const state = `${pluralize(waiting, 'byte')} waiting, ${dropped} lost`
  return `${formatTraffic(received)} from ${peer}, ${formatTraffic(sent)} to ${peer}, ${state}`
}

export function listenersText(listeners: StatusResponse['listeners']): string {
  const valueOrDash = (value: number | undefined) => (value === undefined ? '-' : `${value}`)
  return formatTable(
    [
      { title: 'listener', text: ({ name }) => name },
      { title: 'address', text: ({ address }) => address },
      { title: 'waiting', isRightAligned, text: ({ waiting }) => `${waiting}` },
      { title: 'limit', isRightAligned, text: ({ limit }) => valueOrDash(limit) },
      { title: 'overflows', isRightAligned, text: ({ overflows }) => valueOrDash(overflows) },
      { title: 'accepted', isRightAligned, text: ({ accepted }) => `${accepted}` },
    ],
    listeners,
  )
}

/** The output of `ctl requests`: failed requests, then slow ones. */
export function formatNotableRequests({ failed, slow }: RequestRecords, now = Date.now()): string {
  const columns: Column<RequestRecord>[] = [
    { title: 'status', isRightAligned, text: ({ status }) => `${status || '-'}` },
    { title: 'since', text: ({ since }) => formatTimestamp(since, now) },
    { title: 'at', text: ({ at }) => formatTimestamp(at, now) },
    { title: 'took', isRightAligned, text: ({ lasted }) => formatDuration(lasted) },
    { title: 'kid', isRightAligned, text: ({ kid }) => `${kid}` },
    { title: 'request', text: ({ text }) => text },
  ]
  const count = { title: 'count', isRightAligned, text: ({ count }: RequestRecord) => `${count}` }
  const failures =
    failed.length === 0 ? 'no failed requests\n' : formatTable([count, ...columns], failed)
  return slow.length === 0
    ? failures
    : `${failures}\nslowest requests\n${formatTable(columns, slow)}`
}

export function optionsText(options: readonly OptionReport[]): string {
  return formatTable(
    [
      { title: 'option', text: ({ name }) => name },
      { title: 'value', text: ({ value }) => value },
      { title: 'from', text: ({ origin }) => origin },
    ],
    options,
  )
}

/**
 * How often the app was started again: by a successful reload, after a kid that was up has crashed
 * or finished, or by the supervisor that reports these members.
 */
export function countRestarts(
  report: StatusResponse,
  members: readonly ListMemberReport[],
): number {
  const member = members.find(({ pid }) => pid === report.pid)
  const { afterStart = 0, finished = 0 } = report.crashes
  const replacedCount = report.schedule === undefined ? afterStart + finished : 0
  return report.reloadsDone + replacedCount + (member?.restarts ?? 0)
}

/**
 * The output of `list`. Members that are not running get a row too. Scripts count the columns, so
 * new ones go last.
 */
export function formatServerList(
  reports: readonly StatusResponse[],
  members: readonly ListMemberReport[] = [],
): string {
  type Row = StatusResponse | ListMemberReport
  const ifRunning = (text: (report: StatusResponse) => string) => (row: Row) =>
    'phase' in row ? text(row) : '-'
  const ifScheduled = (text: typeof lastRunText) =>
    ifRunning(({ schedule, now }) => (schedule === undefined ? '-' : text(schedule, now)))
  const scheduleColumns = [
    { title: 'last run', text: ifScheduled(lastRunText) },
    { title: 'next run', text: ifScheduled(nextRunText) },
  ]
  return formatTable<Row>(
    [
      { title: 'pid', isRightAligned, text: ifRunning(({ pid }) => `${pid}`) },
      { title: 'name', text: ({ name }) => (name === '' ? '-' : name) },
      {
        title: 'phase',
        text: (row) => ('phase' in row ? assessHealth(row).phase : phaseByState[row.state]),
      },
      {
        title: 'up',
        isRightAligned,
        text: ifRunning(({ now, startedAt }) => formatDuration(now - startedAt, 'short')),
      },
      { title: 'kids', isRightAligned, text: ifRunning(({ kids }) => `${kids.length}`) },
      { title: 'conn/s', isRightAligned, text: ifRunning(({ rates }) => `${rates[10].accepted}`) },
      { title: 'address', text: ifRunning(formatServerAddress) },
      {
        title: 'crashes',
        isRightAligned,
        text: ifRunning(({ crashes }) => `${crashes.count}`),
      },
      { title: 'last crash', text: ifRunning(lastCrashText) },
      {
        title: 'restarts',
        isRightAligned,
        text: (row) => `${'phase' in row ? countRestarts(row, members) : row.restarts}`,
      },
      {
        title: 'cpu',
        isRightAligned,
        text: ifRunning((row) => formatPercent(sumOverProcesses(row, 'load'))),
      },
      {
        title: 'memory',
        isRightAligned,
        text: ifRunning((row) => formatBytes(sumOverProcesses(row, 'rss'), 'short')),
      },
      {
        title: 'req/s',
        isRightAligned,
        text: ifRunning(({ requests }) => (requests ? formatRounded(requests.perSecond) : '-')),
      },
      { title: 'health', text: ifRunning((row) => assessHealth(row).title) },
      ...(reports.some(({ schedule }) => schedule !== undefined) ? scheduleColumns : []),
    ],
    [...reports, ...members.filter(({ pid }) => pid === undefined)],
  )
}

/** Formats an event as one line. */
export function formatEventLine({ id: _, kind, at, ...fields }: EventReport): string {
  const pairs = Object.entries(fields)
    .filter(([, value]) => value !== null && String(value) !== '')
    .map(([name, value]) => `${name} ${value}`)
  return `${formatTimestamp(at)} ${kind.padEnd(12)} ${pairs.join(', ')}`.trimEnd()
}
