/** Formats a canary for `status`, `top` and `reload`. Pure. */

import { type Column, formatTable } from '../../common/columns.js'
import { formatBytes, formatDuration, formatPercent } from '../../common/format.js'
import { maxCheckDurationMs } from '../../core/rollout/verdict.js'
import type { CanaryReport, ReleaseReport } from '../../features/admin/report/canary.js'
import { formatLatency } from './format.js'

/** One line with the generation under test and its remaining time. */
export function formatCanaryHeadline(canary: CanaryReport, now: number): string {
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
export function formatFailureComparison({ new: candidate, old }: CanaryReport): string {
  const formatFailures = ({ errors, requests }: ReleaseReport) => `${errors} of ${requests}`
  const formatWaiting = ({ unanswered }: ReleaseReport) =>
    unanswered > 0 ? `, ${unanswered} still unanswered` : ''
  return `${formatFailures(candidate)} requests failed${formatWaiting(candidate)} (old release: ${formatFailures(old)}${formatWaiting(old)})`
}

/** Compares both releases as a table: a header line and one line per release. */
export function formatComparisonTable(canary: CanaryReport): string[] {
  const isRightAligned = true
  const columns: Column<ReleaseReport>[] = [
    { title: '', text: (release) => (release === canary.new ? 'new' : 'old') },
    { title: 'gen', isRightAligned, text: ({ generation }) => `${generation}` },
    { title: 'kids', isRightAligned, text: ({ kids }) => `${kids}` },
    { title: 'requests', isRightAligned, text: ({ requests }) => `${requests}` },
    { title: 'errors', isRightAligned, text: errorRateText },
    { title: 'crashes', isRightAligned, text: ({ crashes }) => `${crashes}` },
    { title: 'p50', isRightAligned, text: ({ p50 }) => formatLatency(p50) },
    { title: 'p99', isRightAligned, text: ({ p99 }) => formatLatency(p99) },
    { title: 'mem/kid', isRightAligned, text: ({ rssPerKid }) => formatBytes(rssPerKid, 'short') },
  ]
  return formatTable(columns, [canary.new, canary.old]).trimEnd().split('\n')
}

function errorRateText({ requests, errorRate }: ReleaseReport): string {
  return requests === 0 ? '-' : formatPercent(errorRate, 2)
}
