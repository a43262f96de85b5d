/**
 * The status in the formats of PHP-FPM and Apache httpd, so that their monitoring tools work with
 * preforkd.
 */

import type { Options } from '../../../options/registry.js'
import type { DisplayedKidState } from '../../../parent/server/status.js'
import type { KidReport, ServerReport } from './report.js'
import type { SampleHistory } from './samples.js'

/**
 * Each kid state as a PHP-FPM state and as an Apache scoreboard letter (starting, waiting, sending,
 * finishing gracefully, cleanup).
 */
const stateNames: Readonly<Record<DisplayedKidState, readonly [fpm: string, apache: string]>> = {
  pending: ['Creating', 'S'],
  idle: ['Idle', '_'],
  ordered: ['Running', 'W'],
  late: ['Running', 'W'],
  busy: ['Running', 'W'],
  leaving: ['Finishing', 'G'],
  killed: ['Ending', 'I'],
}

type StatusFields = Record<string, string | number | object>

/**
 * The status with PHP-FPM's field names and units: seconds, except microseconds for the request
 * duration.
 */
export function fpmStatus(
  report: ServerReport,
  { fixed, minSpare }: Options,
  peaks: SampleHistory['peakValues'],
  full: boolean,
): StatusFields {
  const { kids, counters, listeners, startedAt, now } = report
  const activeCount = kids.filter(({ state }) => state !== 'idle' && state !== 'pending').length
  const limits = listeners.flatMap(({ limit }) => limit ?? [])
  return {
    pool: report.name === '' ? 'preforkd' : report.name,
    'process manager': fixed ? 'static' : minSpare === 0 ? 'ondemand' : 'dynamic',
    'start time': Math.floor(startedAt / 1_000),
    'start since': Math.floor((now - startedAt) / 1_000),
    'accepted conn': counters.accepted,
    'listen queue': listeners.reduce((sum, { waiting }) => sum + waiting, 0),
    'max listen queue': peaks.waiting,
    'listen queue len': limits.reduce((sum, limit) => sum + limit, 0),
    'idle processes': kids.length - activeCount,
    'active processes': activeCount,
    'total processes': kids.length,
    'max active processes': Math.max(peaks.active, activeCount),
    // FPM counts how often it needed more children than allowed, which matches our overload.
    'max children reached': report.overloads,
    'slow requests': counters.cut + (counters.kills['connection timeout'] ?? 0),
    ...(full ? { processes: kids.map((kid) => fpmProcess(kid, now)) } : {}),
  }
}

function fpmProcess(kid: KidReport, now: number): StatusFields {
  const { pid = 0, state, bornAt, served, oldest, label, load, rss } = kid
  return {
    pid,
    state: stateNames[state][0],
    'start time': Math.floor(bornAt / 1_000),
    'start since': Math.floor((now - bornAt) / 1_000),
    requests: served,
    'request duration': oldest === 0 ? 0 : (now - oldest) * 1_000,
    'request method': '-',
    'request uri': label === '' ? '-' : label,
    'content length': 0,
    user: '-',
    script: '-',
    'last request cpu': (100 * load).toFixed(2),
    'last request memory': rss,
  }
}

/**
 * Formats the status as JSON. FPM writes 0.00 rather than 0, and some collectors treat those as
 * different types.
 */
export function fpmJson(status: StatusFields): string {
  const text = JSON.stringify(status)
  return `${text.replace(/("last request cpu":)"([\d.]+)"/g, '$1$2')}\n`
}

/**
 * Formats the status in FPM's text format: one field per line, and a row of asterisks before each
 * process.
 */
export function fpmText({ processes, ...pool }: StatusFields): string {
  const lines = (fields: StatusFields) =>
    Object.entries(fields)
      .map(([name, value]) => {
        const text = name === 'start time' ? apacheTime(Number(value)) : value
        const label = name === 'request uri' ? 'request URI' : name
        return `${`${label}:`.padEnd(22)}${text}\n`
      })
      .join('')
  const stars = `\n${'*'.repeat(24)}\n`
  return [pool, ...((processes as StatusFields[] | undefined) ?? [])].map(lines).join(stars)
}

/** Formats a time in the common log format: 18/Dec/2026:04:30:00 +0000. */
function apacheTime(seconds: number): string {
  const [, day, month, year, time] = new Date(seconds * 1_000).toUTCString().split(' ')
  return `${day}/${month}/${year}:${time} +0000`
}

/**
 * Apache httpd's machine-readable status (`server-status?auto`). Each letter is a kid; each dot is
 * room for another.
 */
export function apacheStatus(report: ServerReport): string {
  const { kids, counters, startedAt, now, maxKids } = report
  const letters = kids.map(({ state }) => stateNames[state][1])
  const uptimeSeconds = Math.max(1, Math.floor((now - startedAt) / 1_000))
  const idleCount = letters.filter((letter) => letter === '_').length
  return [
    ['ServerUptimeSeconds', uptimeSeconds],
    ['Total Accesses', counters.accepted],
    ['Uptime', uptimeSeconds],
    ['ReqPerSec', (counters.accepted / uptimeSeconds).toFixed(4)],
    ['BusyWorkers', letters.filter((letter) => 'WG'.includes(letter)).length],
    ['IdleWorkers', idleCount],
    ['Scoreboard', letters.join('') + '.'.repeat(Math.max(0, maxKids - kids.length))],
  ]
    .map(([name, value]) => `${name}: ${value}\n`)
    .join('')
}
