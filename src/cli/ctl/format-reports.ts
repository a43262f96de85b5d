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
import type { ListMemberReport } from '../../features/admin/list-report.js'
import {
  countServed,
  getShownState,
  sumOverProcesses,
} from '../../features/admin/report/figures.js'
import { assessHealth } from '../../features/admin/report/health.js'
import type { MachineReport } from '../../features/admin/report/machine.js'
import type {
  KidDetails,
  KidReport,
  KidWithClients,
  OptionReport,
} from '../../features/admin/report/report.js'
import { lastRunText, nextRunText } from '../../features/admin/report/schedule-text.js'
import {
  describeStatus,
  formatChannelTraffic,
  type StatusLine,
} from '../../features/admin/report/status-lines.js'
import type { RequestRecord, RequestRecords } from '../../parent/reporting/feature-stats.js'
import { formatComparisonTable } from './canary-text.js'
import { phaseByState } from './member-states.js'
import type { StatusResponse } from './status-response.js'

/** One event from the /events stream. */
export interface EventReport {
  readonly id: number
  readonly kind: string
  readonly at: number
  readonly [name: string]: unknown
}

/**
 * The output of `ctl status`: a summary for people, and then the details, unless `isBrief`. Scripts
 * find lines by their labels, so those stay.
 */
export function formatServerStatus(report: StatusResponse, isBrief = false): string {
  const { name, pid, now, canary } = report
  const { phase, title } = assessHealth(report)
  const startedText = `started ${formatDuration(now - report.startedAt, 'short')} ago`
  const healthLines: StatusLine[] = isBrief
    ? [['health', `${title}; ${startedText}`]]
    : [
        ['phase', `${phase}, ${startedText}`],
        ['health', title],
      ]
  const canaryTable = canary
    ? formatComparisonTable(canary).map((row): StatusLine => ['', row])
    : []
  const lines: StatusLine[] = [
    ['server', `${name && `${name}, `}${formatServerAddress(report)}, pid ${pid}`],
    ...healthLines,
    ...describeStatus(report, isBrief).flatMap((line) =>
      line[0] === 'canary' ? [line, ...canaryTable] : [line],
    ),
    ...(isBrief ? [] : hostLines(report)),
  ]
  return lines.map(([label, text]) => `${label.padEnd(12)}${text}\n`).join('')
}

/** An app that has not come up may yet listen. */
function formatServerAddress(report: StatusResponse): string {
  return report.url || (assessHealth(report).phase === 'running' ? 'no clients' : 'no address')
}

function hostLines({ rss, load, version, node, options, machine }: StatusResponse): StatusLine[] {
  const lines: StatusLine[] = [
    ['parent', `${formatBytes(rss, 'short')} resident, ${formatPercent(load)} CPU`],
    ['versions', `preforkd ${version}, Node.js ${node}`],
  ]
  // Only a path is quoted.
  const [, logFile] =
    /^"(.*)"$/.exec(options.find(({ name }) => name === 'logFile')?.value ?? '') ?? []
  if (logFile !== undefined) lines.push(['log file', logFile])
  if (machine !== undefined) lines.push(['machine', formatMachineUsage(machine)])
  return lines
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
export interface StackReport {
  readonly stack: readonly string[]
  /** The system call that the kid was in; empty if unknown. */
  readonly call: string
  /** Why the kid could not be asked for its stack; empty if it was asked. */
  readonly whyClosed: string
}

/** One stack frame per line, innermost first. */
export function formatStackReport({ stack, call, whyClosed }: StackReport): string {
  if (stack.length > 0) return stack.map((frame) => `${frame}\n`).join('')
  if (call !== '') return `not running JavaScript: it was ${call}\n`
  return whyClosed === '' ? 'not running JavaScript\n' : `no stack available: ${whyClosed}\n`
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
