/** Formats a canary for `status`, `top` and `reload`. Pure. */

import type { CanaryReport, ReleaseReport } from '../report/canary.js'
import { age, type Column, size, table, time } from './ctl-tables.js'

/** One line with the generation under test and its remaining time. */
export function canaryHeadline(canary: CanaryReport, now: number): string {
  const { since, durationMs } = canary
  const who = `generation ${canary.new.generation}`
  if (since === undefined) return `${who} is starting`
  if (durationMs === 0) return `${who} is being checked on real traffic`
  return `${who} has run for ${age(now - since)}, ${age(since + durationMs - now)} left`
}

/** Compares the failures of both releases in one line. */
export function comparisonText({ new: fresh, old }: CanaryReport): string {
  const failed = ({ errors, requests }: ReleaseReport) => `${errors} of ${requests}`
  return `${failed(fresh)} requests failed (old release: ${failed(old)})`
}

/** Compares both releases as a table: a header line and one line per release. */
export function comparisonLines(canary: CanaryReport): string[] {
  const right = true
  const took = (value: number | null) => (value === null ? '-' : time(value))
  const columns: Column<ReleaseReport>[] = [
    { title: '', text: (release) => (release === canary.new ? 'new' : 'old') },
    { title: 'gen', right, text: ({ generation }) => `${generation}` },
    { title: 'kids', right, text: ({ kids }) => `${kids}` },
    { title: 'requests', right, text: ({ requests }) => `${requests}` },
    { title: 'errors', right, text: errorRateText },
    { title: 'crashes', right, text: ({ crashes }) => `${crashes}` },
    { title: 'p50', right, text: ({ p50 }) => took(p50) },
    { title: 'p99', right, text: ({ p99 }) => took(p99) },
    { title: 'mem/kid', right, text: ({ rssPerKid }) => size(rssPerKid) },
  ]
  return table(columns, [canary.new, canary.old]).trimEnd().split('\n')
}

function errorRateText({ requests, errorRate }: ReleaseReport): string {
  return requests === 0 ? '-' : `${Number((100 * errorRate).toPrecision(2))}%`
}
