/** Describes a server in the words that `preforkd status` and the status page both show. Pure. */

import {
  formatBytes,
  formatDuration,
  formatLatency,
  formatPercent,
  formatRounded,
  formatTimestamp,
  pluralize,
} from '../../../common/format.js'
import { maxCheckDurationMs } from '../../../core/rollout/verdict.js'
import { describeFreeze } from '../../../parent/loop/freeze-text.js'
import { describePredrain } from '../../../parent/server/predrain-text.js'
import type { ChannelTraffic } from '../../../protocol/messaging.js'
import type { CanaryReport } from './canary.js'
import { describeFailingKids } from './failing-kids.js'
import { countKidsByState, countWaitingClients, sumOverProcesses } from './figures.js'
import { isKidUp } from './health.js'
import { describeKillReason } from './kill-text.js'
import type { ShownKid, ShownReport } from './redact.js'
import { scheduleLines } from './schedule-text.js'
import { describeUpgrade } from './upgrade-text.js'

/** A line with a `notice` is in the page's banner, and also in a brief status. */
export type StatusLine = [label: string, text: string, notice?: 'bad' | 'warn' | 'info' | undefined]

/** A crash, a kill, a lost connection or the result of an upgrade has a notice for this long. */
export const recentMs = 600_000

/** A summary, and then the details. With `isBrief`, only those details that report a problem. */
export function describeStatus(report: ShownReport, isBrief = false): StatusLine[] {
  const { now, kids, findings, crashes } = report
  const inStates = Object.entries(countKidsByState(report))
    .filter(([, count]) => count > 0)
    .map(([state, count]) => `${count} ${state}`)
  const isProblem = ([label, , notice]: StatusLine) =>
    notice !== undefined || (label === 'crashes' && crashes.last !== undefined)
  return [
    ...findings.map(({ kind, text }): StatusLine => ['trouble', text, kind]),
    ...failingKidLines(kids),
    ...blockedKidLines(kids, now),
    ...scheduleLines(report.schedule, now).map((line): StatusLine => [...line, 'info']),
    ...upgradeLines(report),
    ...reloadLines(report),
    ...predrainLines(report),
    ...releaseLines(report),
    ...trafficLines(report),
    ['kids', `${describePoolSize(report)}: ${inStates.join(', ') || 'none'}`],
    ...oneCopyLines(report),
    ['memory', memoryText(report)],
    ...detailLines(report).filter((line) => !isBrief || isProblem(line)),
  ]
}

/** A pool exceeds its limit while a kid runs beside its successor, or after it was resized. */
export function describePoolSize({ kids, maxKids, programForks }: ShownReport): string {
  if (programForks) return `${kids.length} (the app forks, and decides their number)`
  return `${kids.length} ${kids.length > maxKids ? 'for now, normally' : 'of'} at most ${maxKids}`
}

/** In an overload, the hint is the remedy. */
function oneCopyLines({ oneCopyHint, overloadToldSince }: ShownReport): StatusLine[] {
  return oneCopyHint ? [['copies', oneCopyHint, overloadToldSince > 0 ? 'info' : undefined]] : []
}

function failingKidLines(kids: readonly ShownKid[]): StatusLine[] {
  const text = describeFailingKids(kids)
  return text === undefined ? [] : [['trouble', text, 'warn']]
}

function blockedKidLines(kids: readonly ShownKid[], now: number): StatusLine[] {
  const blocked = kids.filter(({ blockedSince }) => blockedSince !== undefined)
  if (blocked.length === 0) return []
  const since = Math.min(...blocked.map(({ blockedSince = now }) => blockedSince))
  const duration = formatDuration(now - since, 'short')
  const text =
    blocked.length === 1
      ? `Kid ${blocked[0]?.number} is blocked: its event loop has not run for ${duration}.`
      : `${blocked.length} kids are blocked, the longest for ${duration}.`
  return [['trouble', text, 'warn']]
}

function upgradeLines(report: ShownReport): StatusLine[] {
  const { upgrade, slowStart, now } = report
  if (upgrade === undefined) return []
  const isRunning = upgrade.state === 'running'
  const isProblem = isRunning ? slowStart !== undefined : upgrade.state === 'failed'
  const notice = isProblem ? 'warn' : 'info'
  const isCurrent = isRunning || now - upgrade.at < recentMs
  return [['upgrade', describeUpgrade(upgrade, report), isCurrent ? notice : undefined]]
}

function reloadLines(report: ShownReport): StatusLine[] {
  const { reloading, runningReload, slowStart } = report
  // The line of the failed upgrade says that its kids are starting again.
  if ((!reloading && !runningReload) || runningReload === 'restore') return []
  const progress = runningReload === 'rollback' ? 'a rollback is in progress' : 'in progress'
  // Before and after its rollout, a reload reads its options or waits for a port.
  const step = slowStart ?? (reloading ? describeReloadStep(report) : undefined)
  return [['reload', step ? `${progress}: ${step}` : progress, slowStart ? 'warn' : 'info']]
}

function predrainLines({ predrain }: ShownReport): StatusLine[] {
  return predrain ? [['old kid', describePredrain(predrain), 'info']] : []
}

function describeReloadStep({ canary, generation, kids, predrain }: ShownReport): string {
  const newGeneration = canary?.new.generation ?? generation
  const subject = `generation ${newGeneration}`
  if (canary?.since !== undefined) return `${subject} is being checked on real traffic`
  const newKids = kids.filter((kid) => kid.generation === newGeneration)
  const oldKids = kids.filter((kid) => kid.generation !== newGeneration)
  if (newKids.length === 0 && oldKids.length > 0 && (predrain || !oldKids.some(isKidUp)))
    return `${subject} is waiting for ${pluralize(oldKids.length, 'older kid')} to exit`
  const remainingCount = oldKids.filter(isKidUp).length
  return newKids.some(isKidUp) && remainingCount > 0
    ? `${subject} is replacing ${pluralize(remainingCount, 'older kid')}`
    : `${subject} is starting`
}

function releaseLines({ release, canary, now }: ShownReport): StatusLine[] {
  const { current, previous = 'none', next, rejected, frozen, thawsOnStart = false } = release ?? {}
  const lines: StatusLine[] = current ? [['release', `${current}; previous: ${previous}`]] : []
  if (canary)
    lines.push(['canary', `${formatCanaryHeadline(canary, now)}${next ? `; ${next}` : ''}`])
  else if (rejected) {
    const unfrozenText = next
      ? `the symlink points to ${next}, but kids start from the current one`
      : 'new kids start from it anyway'
    const consequence = frozen ? describeFreeze(thawsOnStart) : unfrozenText
    lines.push(['on disk', `the code on disk was rejected: ${consequence}`, 'warn'])
  } else if (next !== undefined)
    lines.push(['on disk', `${next}, which a reload will deploy`, 'info'])
  return lines
}

/** One line with the generation under test and its remaining time. */
export function formatCanaryHeadline(canary: CanaryReport, now: number): string {
  const { since, durationMs, movedClientsAt } = canary
  const subject = `generation ${canary.new.generation}`
  if (since === undefined) return `${subject} is not up yet`
  const formatAge = (beganAt: number, maxMs: number) =>
    `${formatDuration(now - beganAt, 'short')} of at most ${formatDuration(maxMs, 'short')}`
  if (movedClientsAt !== undefined)
    return `${subject} is being checked on the clients of a drained kid, for ${formatAge(movedClientsAt, maxCheckDurationMs)}`
  if (durationMs === 0 || now > since + durationMs) {
    const age = formatAge(since, Math.max(durationMs, maxCheckDurationMs))
    return `${subject} is being checked on real traffic, for ${age}`
  }
  return `${subject} has run for ${formatDuration(now - since, 'short')}, ${formatDuration(since + durationMs - now, 'short')} left`
}

/**
 * Keep-alive connections say nothing about the load, so requests are shown where they are known.
 */
function trafficLines({ requests, failedConnections, rates, url }: ShownReport): StatusLine[] {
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
    [
      'errors',
      `${formatRounded(100 * shareOf5xx)}% of responses are 5xx in the last 10 s; ${errors5xx} in total`,
    ],
    [
      'latency',
      p50 === null ? 'no recent requests' : `p50 ${formatLatency(p50)}, p99 ${formatLatency(p99)}`,
    ],
  ]
}

/** Memory is first sampled a second after the start. */
function memoryText(report: ShownReport): string {
  if (report.rss === 0) return 'not measured yet'
  const cpuText = formatPercent(sumOverProcesses(report, 'load'))
  return `${formatBytes(sumOverProcesses(report, 'rss'), 'short')} resident in parent and kids, ${cpuText} CPU`
}

function detailLines(report: ShownReport): StatusLine[] {
  const { counters, kids, rates, messages } = report
  const formatPeriodRate = (period: keyof typeof rates) => `${rates[period].accepted}/s`
  const lines: StatusLine[] = [
    generationLine(report),
    ...eventLoopLines(kids),
    ['held', pluralize(counters.held, 'connection')],
    ['waiting', pluralize(countWaitingClients(report), 'connection')],
    overloadLine(report),
    [
      'accepted',
      `${counters.accepted}; ${formatPeriodRate(1)} now, ${formatPeriodRate(10)} over 10 s, ${formatPeriodRate(60)} over 60 s`,
    ],
    lossLine(report),
    ['abandoned', `${pluralize(counters.gaveUp, 'request')} whose clients gave up`],
    ...lostLogLines(counters.logDropped),
    crashLine(report),
    killLine(report),
  ]
  if (messages !== undefined) lines.push(['messages', formatChannelTraffic(messages, 'kids')])
  return lines
}

function generationLine(report: ShownReport): StatusLine {
  const { now, generation } = report
  // A generation has no age until its reload has a result.
  if (report.runningReload === 'restore' || (report.runningReload && !report.reloading))
    return ['generation', `${generation}`]
  const isBesideCanary = report.canary?.old.generation === generation
  const age =
    report.reloading && !isBesideCanary
      ? `${generation} is replacing older kids`
      : `${generation} for ${formatDuration(now - report.generationSince, 'short')}`
  const [last] = report.reloads
  if (last === undefined) return ['generation', report.reloading ? age : `${age}; no reload yet`]
  const time = formatTimestamp(last.at, now)
  if (last.ok)
    return ['generation', `${age}; last ${last.isRollback ? 'rollback' : 'reload'} at ${time}`]
  const outcome = `${last.isCanceled ? 'was canceled' : 'failed'} at ${time}`
  const hasFailed = report.release?.failed === true
  const subject = hasFailed ? `${age}, which has failed and was not rolled back` : age
  const text = `${subject}; the last reload ${outcome}${formatReloadCause(last.reason)}`
  return ['generation', text, last.isCanceled && !hasFailed ? undefined : 'warn']
}

/** Why a reload has ended, after a colon. Omits who served then, which may no longer be true. */
export function formatReloadCause(reason: string | undefined): string {
  const servingPattern =
    /; (generation \d+ keeps serving|no kid is serving[^;]*|the old release, [^;]* started again)(?=;|$)/
  return reason ? `: ${reason.replace(/^reload failed: /, '').replace(servingPattern, '')}` : ''
}

/** The most kids that `status` lists. `ctl kids` lists all. */
const maxEventLoopLines = 8

/** One line per kid, or only for the busiest if there are many. */
function eventLoopLines(kids: readonly ShownKid[]): StatusLine[] {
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

function overloadLine(report: ShownReport): StatusLine {
  const { now, phase, overloadToldSince, overloadedFor } = report
  if (!(overloadToldSince > 0))
    return ['overloaded', `no; ${formatDuration(overloadedFor, 'short')} in total`]
  const duration = formatDuration(now - overloadToldSince, 'short')
  const notice = report.newestFirst || report.overloadedSince > 0 ? 'bad' : 'warn'
  const text = `yes, for ${duration}; ${describeOverloadCause(report)}`
  return ['overloaded', text, phase === 'running' ? notice : undefined]
}

/** What is happening during an overload. */
export function describeOverloadCause({ kids, newestFirst, overloadedSince }: ShownReport): string {
  if (!kids.some(isKidUp)) return 'no kid is up to take connections'
  if (newestFirst) return 'clients are giving up, so the newest requests are served first'
  return overloadedSince > 0
    ? 'all kids are busy and connections are waiting'
    : 'connections had to wait, but none is waiting now'
}

function warnIfRecent(at: number, now: number): StatusLine[2] {
  return now - at < recentMs ? 'warn' : undefined
}

function lossLine({ counters, lastLostAt = 0, lastShedAt = 0, now }: ShownReport): StatusLine {
  const parts = [`${counters.lost} lost, ${counters.shed} shed, ${counters.cut} cut`]
  if (lastLostAt > 0) parts.push(`last connection lost at ${formatTimestamp(lastLostAt, now)}`)
  if (lastShedAt > 0) parts.push(`last connection shed at ${formatTimestamp(lastShedAt, now)}`)
  return ['lost', parts.join('; '), warnIfRecent(Math.max(lastLostAt, lastShedAt), now)]
}

function lostLogLines(count: number): StatusLine[] {
  if (!(count > 0)) return []
  const text = `${pluralize(count, 'line')} lost to a full disk, a write error or a slow reader`
  return [['log', text, 'info']]
}

function crashLine({ crashes: { count, last }, now }: ShownReport): StatusLine {
  if (last === undefined) return ['crashes', 'none']
  const { at, kid, how, message } = last
  const cause = `${how ? ` ended ${how}` : ''}${message ? `: ${message}` : ''}`
  const text = `${count}; latest at ${formatTimestamp(at, now)}, kid ${kid}${cause}`
  return ['crashes', text, warnIfRecent(at, now)]
}

function killLine({ counters, lastKill, now }: ShownReport): StatusLine {
  const kills = Object.entries(counters.kills).map(
    ([reason, count]) => `${pluralize(count, 'kid')} ${describeKillReason(reason)}`,
  )
  const counts = kills.join(', ') || 'no kid'
  if (lastKill === undefined) return ['killed', counts]
  const { at, kid, reason } = lastKill
  const reasonSuffix = kills.length === 1 ? '' : ` ${describeKillReason(reason)}`
  const text = `${counts}; latest at ${formatTimestamp(at, now)}, kid ${kid}${reasonSuffix}`
  return ['killed', text, warnIfRecent(at, now)]
}

/** `peer` names the other end of the parent's channel. */
export function formatChannelTraffic(
  { received, sent, waiting, dropped }: ChannelTraffic,
  peer: string,
): string {
  const formatTraffic = ({ messages, bytes }: typeof sent) =>
    `${messages} (${pluralize(bytes, 'byte')})`
  const state = `${pluralize(waiting, 'byte')} waiting, ${dropped} lost`
  return `${formatTraffic(received)} from ${peer}, ${formatTraffic(sent)} to ${peer}, ${state}`
}
