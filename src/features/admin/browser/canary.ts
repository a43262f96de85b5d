/** The page's section on a running canary. */

import { formatBytes, formatDuration, formatPercent } from '../../../common/format.js'
import type { Status } from './data.js'
import { $, formatNumber, renderTable, setAttribute, setText } from './dom.js'

/** Compares both releases. The 3 s reload check is not shown: it would only make the page jump. */
export function renderCanary({ canary, now }: Status): void {
  $('canary').hidden = !canary?.durationMs
  if (!canary?.durationMs) return
  const { since, durationMs } = canary
  const elapsedMs = since ? now - since : 0
  setText(
    $('canary-title'),
    `Canary: generation ${canary.new.generation} ${since ? `has run for ${formatDuration(elapsedMs, 'short')}, ${formatDuration(durationMs - elapsedMs, 'short')} left` : 'is starting'}`,
  )
  setAttribute($('canary-time'), 'value', Math.min(1, elapsedMs / durationMs).toFixed(3))
  const time = (value: number | null) => (value == null ? '\u2013' : formatDuration(value))
  const row = (name: string, each: typeof canary.new) => [
    `${name}, generation ${each.generation}`,
    each.kids,
    formatNumber(each.requests),
    each.requests ? formatPercent(each.errorRate, 2) : '\u2013',
    each.crashes,
    time(each.p50),
    time(each.p99),
    each.rssPerKid ? formatBytes(each.rssPerKid) : '\u2013',
  ]
  renderTable(
    'releases',
    [
      ['Release', 't'],
      ['Kids', 'n'],
      ['Requests', 'n'],
      ['Errors', 'n'],
      ['Crashes', 'n'],
      ['p50', 'n'],
      ['p99', 'n'],
      ['Memory per kid', 'n'],
    ],
    [row('New', canary.new), row('Old', canary.old)],
  )
  setText(
    $('canary-note'),
    'Since the canary began. Errors are responses with 500, 502 or 504, resets and timeouts. "preforkd promote" completes the reload now, "preforkd rollback" cancels it.',
  )
}
