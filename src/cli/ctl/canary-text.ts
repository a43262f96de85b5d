/** Formats a canary for `status`, `top` and `reload`. Pure. */

import { type Column, formatTable } from '../../common/columns.js'
import { formatBytes, formatLatency, formatPercent } from '../../common/format.js'
import type { CanaryReport, ReleaseReport } from '../../features/admin/report/canary.js'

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
