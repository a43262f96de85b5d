/** Formats a scheduled job's runs for `status`, `list` and the status page. Pure. */

import { formatDuration, formatTimestamp } from '../../../common/format.js'
import type { RunResult, ScheduleReport } from '../../../parent/reporting/feature-stats.js'

/** `ok at 03:00:00`, `failed with exit code 2 at 03:00:00`, or `-`. */
export function lastRunText({ lastRun }: ScheduleReport, now: number): string {
  return lastRun ? `${outcomeText(lastRun)} at ${formatTimestamp(lastRun.startedAt, now)}` : '-'
}

function outcomeText({ outcome, code, signal }: RunResult): string {
  if (outcome !== 'failed') return outcome
  if (signal) return `failed by ${signal}`
  return code === null ? 'failed' : `failed with exit code ${code}`
}

/** `03:00:00 (in 4h)`, or `never`. */
export function nextRunText({ nextAt }: ScheduleReport, now: number): string {
  if (nextAt === undefined) return 'never'
  return `${formatTimestamp(nextAt, now)} (in ${formatDuration(nextAt - now, 'short')})`
}

/** The labeled lines of `status`; none for a server without a schedule. */
export function scheduleLines(
  schedule: ScheduleReport | undefined,
  now: number,
): [string, string][] {
  if (schedule === undefined) return []
  const { expression, timeZone, runningSince, lastRun } = schedule
  const lines: [string, string][] = [['schedule', `${expression} (${timeZone ?? 'local time'})`]]
  if (runningSince !== undefined)
    lines.push(['this run', `for ${formatDuration(now - runningSince, 'short')}`])
  const lastText =
    lastRun && `${lastRunText(schedule, now)}, took ${formatDuration(lastRun.durationMs)}`
  return [...lines, ['last run', lastText ?? 'none yet'], ['next run', nextRunText(schedule, now)]]
}
