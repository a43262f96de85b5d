/** The page's section on a running canary. */

import { formatBytes, formatLatency, formatPercent } from '../../../common/format.js'
import { formatCanaryHeadline } from '../report/status-lines.js'
import type { Status } from './data.js'
import { $, formatNumber, renderTable, setAttribute, setText } from './dom.js'

/** Compares both releases. The 3 s reload check is not shown: it would only make the page jump. */
export function renderCanary({ canary, now }: Status): void {
  $('canary').hidden = !canary?.durationMs
  if (!canary?.durationMs) return
  const { since, durationMs } = canary
  const elapsedMs = since ? now - since : 0
  setText($('canary-title'), `Canary: ${formatCanaryHeadline(canary, now)}`)
  setAttribute($('canary-time'), 'value', Math.min(1, elapsedMs / durationMs).toFixed(3))
  const row = (name: string, each: typeof canary.new) => [
    `${name}, generation ${each.generation}`,
    each.kids,
    formatNumber(each.requests),
    each.requests ? formatPercent(each.errorRate, 2) : '-',
    each.crashes,
    formatLatency(each.p50),
    formatLatency(each.p99),
    each.rssPerKid ? formatBytes(each.rssPerKid) : '-',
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
