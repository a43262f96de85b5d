/** Formats a canary for `status`, `top` and `reload`. Pure. */

import { type Column, formatTable } from '../../common/columns.js'
import { formatBytes, formatDuration, formatPercent } from '../../common/format.js'
import { maxCheckDurationMs } from '../../core/rollout/verdict.js'
import type { CanaryReport, ReleaseReport } from '../../features/admin/report/canary.js'
import { formatLatency } from './format.js'

/** One line with the generation under test and its remaining time. */
export function canaryHeadline(canary: CanaryReport, now: number): string {
  const { since, durationMs } = canary
  const subject = `generation ${canary.new.generation}`
  if (since === undefined) return `${subject} is starting`
  if (durationMs === 0 || now > since + durationMs) {
    const age = `${formatDuration(now - since, 'short')} of at most ${formatDuration(Math.max(durationMs, maxCheckDurationMs), 'short')}`
    return `${subject} is being checked on real traffic, for ${age}`
  }
  return `${subject} has run for ${formatDuration(now - since, 'short')}, ${formatDuration(since + durationMs - now, 'short')} left`
}

/** Compares the failures of both releases in one line. */
export function comparisonText({ new: fresh, old }: CanaryReport): string {
  const formatFailures = ({ errors, requests }: ReleaseReport) => `${errors} of ${requests}`
  const formatWaiting = ({ unanswered }: ReleaseReport) =>
    unanswered > 0 ? `, ${unanswered} still unanswered` : ''
  return `${formatFailures(fresh)} requests failed${formatWaiting(fresh)} (old release: ${formatFailures(old)}${formatWaiting(old)})`
}

/** Compares both releases as a table: a header line and one line per release. */
export function comparisonLines(canary: CanaryReport): string[] {
  const right = true
  const columns: Column<ReleaseReport>[] = [
    { title: '', text: (release) => (release === canary.new ? 'new' : 'old') },
    { title: 'gen', right, text: ({ generation }) => `${generation}` },
    { title: 'kids', right, text: ({ kids }) => `${kids}` },
    { title: 'requests', right, text: ({ requests }) => `${requests}` },
    { title: 'errors', right, text: errorRateText },
    { title: 'crashes', right, text: ({ crashes }) => `${crashes}` },
    { title: 'p50', right, text: ({ p50 }) => formatLatency(p50) },
    { title: 'p99', right, text: ({ p99 }) => formatLatency(p99) },
    { title: 'mem/kid', right, text: ({ rssPerKid }) => formatBytes(rssPerKid, 'short') },
  ]
  return formatTable(columns, [canary.new, canary.old]).trimEnd().split('\n')
}

function errorRateText({ requests, errorRate }: ReleaseReport): string {
  return requests === 0 ? '-' : formatPercent(errorRate, 2)
}
