/** The page's banner, with current and recent problems. */

import { formatDuration, formatTimestamp, pluralize } from '../../../common/format.js'
import {
  countWaiting,
  isOverloaded,
  lastIncreaseAt,
  recentIncrease,
  recentMs,
  type Status,
} from './data.js'
import { $, el, formatNumber, pairChildren, setText } from './dom.js'
import { failureCause, recentKillTimes } from './events.js'

interface Alert {
  readonly kind: 'bad' | 'warn'
  readonly text: string
}

/** Returns current and recent problems, most severe first. */
export function collectAlerts(status: Status): Alert[] {
  const alerts: Alert[] = []
  const add = (kind: Alert['kind'], text: string) => alerts.push({ kind, text })
  alerts.push(...status.findings)
  if (isOverloaded(status)) {
    const time = formatDuration(status.now - status.overloadToldSince, 'short')
    if (status.newestFirst)
      add(
        'bad',
        `Overloaded for ${time}: clients are giving up, so the newest requests are served first. ${formatNumber(countWaiting(status))} waiting now.`,
      )
    else if (status.overloadedSince !== 0)
      add(
        'bad',
        `Connections have been waiting for ${time} because all kids are busy. ${formatNumber(countWaiting(status))} waiting now.`,
      )
    else add('warn', `Connections had to wait during the last ${time}. None are waiting now.`)
  }
  const blocked = status.kids.filter(({ blockedSince }) => blockedSince)
  if (blocked.length > 0) {
    const longest = formatDuration(
      status.now - Math.min(...blocked.map(({ blockedSince = 0 }) => blockedSince)),
      'short',
    )
    add(
      'warn',
      blocked.length === 1
        ? `Kid ${blocked[0]?.number} is blocked: its event loop has not run for ${longest}.`
        : `${blocked.length} kids are blocked, the longest for ${longest}.`,
    )
  }
  const shed = describeRecent(recentIncrease('shed'), 'shed connection', lastIncreaseAt('shed'))
  for (const text of [shed, describeDeaths(status)]) if (text) add('warn', text)
  const [last] = status.reloads
  if (last && !last.ok)
    add(
      'warn',
      `The last reload failed at ${formatTimestamp(last.at)}, and generation ${status.generation} is still serving${last.reason ? `: ${failureCause(last.reason)}` : '.'}`,
    )
  return alerts.sort((one, other) => Number(other.kind === 'bad') - Number(one.kind === 'bad'))
}

const describeRecent = (number: number, what: string, last: number) =>
  number > 0
    ? `${pluralize(number, what)}, ${number === 1 ? '' : 'most recently '}at ${formatTimestamp(last)}.`
    : ''

/** Recent kills and crashes share one alert with the connections that they have lost. */
function describeDeaths(status: Status): string {
  const killTimes = recentKillTimes(status.now)
  const kills = describeRecent(killTimes.length, 'killed kid', Math.max(...killTimes))
  const crashes = hasRecentCrash(status) ? describeCrashes(status) : ''
  const lost = recentIncrease('lost')
  if (!kills && !crashes) return describeRecent(lost, 'lost connection', lastIncreaseAt('lost'))
  return [lost > 0 && `${pluralize(lost, 'lost connection')}.`, kills, crashes]
    .filter(Boolean)
    .join(' ')
}

export const hasRecentCrash = ({ now, crashes }: Status) => now - (crashes.last?.at ?? 0) < recentMs

/** Summarizes crashes. The error message is reported only with `statusFull`. */
export function describeCrashes({ crashes, now }: Status): string {
  if (!crashes.last) return ''
  const { count: number, last } = crashes
  const all =
    number === 1
      ? '1 crash since startup, at'
      : `${formatNumber(number)} crashes since startup, most recently at`
  const { at, kid, how, message } = last
  const cause = how ? `. Kid ${kid} ended ${how}` : ''
  return `${all} ${formatTimestamp(at, now)}${cause}${message ? `: ${message}` : '.'}`
}

export function renderBanner(kind: string, text: string, alerts: readonly Alert[]): void {
  $('head').className = kind
  setText($('phase'), text)
  for (const [item, alert] of pairChildren($('troubles'), alerts, () => el('li'))) {
    item.className = alert.kind
    setText(item, alert.text)
  }
}
