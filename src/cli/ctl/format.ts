/** Formats tables, durations and sizes for ctl and top. Pure. */

import { alignColumns } from '../../common/columns.js'
import type { ServerReport } from '../../features/admin/report/report.js'

/** A table column. Set `right` to right-align it, e.g. for numbers. */
export interface Column<Row> {
  readonly title: string
  readonly text: (row: Row) => string
  readonly right?: boolean
}

/** Formats a table with aligned columns and no trailing spaces. */
export function formatTable<Row>(columns: readonly Column<Row>[], rows: readonly Row[]): string {
  const cells = [
    columns.map(({ title }) => title),
    ...rows.map((row) => columns.map(({ text }) => text(row))),
  ]
  return `${alignColumns(cells, (at) => columns[at]?.right === true).join('\n')}\n`
}

/** Formats a duration in the largest unit that fits: `12s`, `5m`, `3h`, `2d`. */
export function formatAge(milliseconds: number): string {
  const seconds = Math.max(0, Math.round(milliseconds / 1_000))
  if (seconds < 100) return `${seconds}s`
  if (seconds < 6_000) return `${Math.floor(seconds / 60)}m`
  if (seconds < 172_800) return `${Math.floor(seconds / 3_600)}h`
  return `${Math.floor(seconds / 86_400)}d`
}

/** Formats a short duration: `3.2 ms`, `48 ms`, `2.3 s`. */
export function formatDuration(milliseconds: number): string {
  if (milliseconds >= 1_000) return `${(milliseconds / 1_000).toFixed(1)} s`
  return `${milliseconds < 10 ? Math.round(milliseconds * 10) / 10 : Math.round(milliseconds)} ms`
}

/** Formats a byte count as `53M`. */
export function formatBytes(bytes: number): string {
  if (bytes === 0) return '-'
  const units = ['k', 'M', 'G', 'T']
  let value = bytes / 1_000
  while (value >= 1_000 && units.length > 1) {
    value /= 1_000
    units.shift()
  }
  return `${value < 10 ? value.toFixed(1) : Math.round(value)}${units[0]}`
}

/** Formats a fraction as `12%`. */
export function formatPercent(fraction: number): string {
  return `${Math.round(100 * fraction)}%`
}

/** `1 kid`, `2 kids`. */
export function pluralize(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** Formats a timestamp as local time, with the date if it is 12 hours away or more. */
export function formatTimestamp(at: number, now = Date.now()): string {
  const iso = new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString()
  const time = iso.slice(11, 19)
  return Math.abs(now - at) < 43_200_000 ? time : `${iso.slice(0, 10)} ${time}`
}

/** The note that `status` and `top` show while kids serve the newest request first. */
export const newestFirstNote = 'clients are giving up, so the newest requests are served first'

/** Counts the clients that wait in the backlogs and inside kids. */
export function countWaiting({ listeners, kids }: ServerReport): number {
  return [...listeners, ...kids].reduce((sum, { waiting }) => sum + waiting, 0)
}

/** Formats a rate with at most one decimal: `0.4`, `120`. */
export function formatRate(value: number): string {
  return value < 10 ? `${Math.round(value * 10) / 10}` : `${Math.round(value)}`
}

/** Formats a latency percentile, which is null without recent requests. */
export function formatLatency(milliseconds: number | null): string {
  return milliseconds === null ? '-' : formatDuration(milliseconds)
}

/** Counts kids by the state that people see: a kid whose event loop is stuck is `blocked`. */
export function countKidsByState({ kids, states }: ServerReport) {
  const counts = { ...states, blocked: 0 }
  for (const { state, blockedSince } of kids) {
    if (blockedSince === undefined) continue
    counts[state]--
    counts.blocked++
  }
  return counts
}
