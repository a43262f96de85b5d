/**
 * Computes the status lines that bring the parent up to date: the difference between the reported
 * state and the actual one.
 */

import { PARKED_SEQ } from '../../../protocol/limits.js'
import type { Status } from '../../../protocol/statuses.js'
import type { ConnectionRecord, Scheduler } from './types.js'

type ConnectionCountStatus = Extract<Status, { type: 'done' | 'cut' | 'skip' | 'park' | 'resume' }>

/** Lines that free slots are sent before those that take them. */
const statusLineOrder = ['done', 'cut', 'skip', 'park', 'resume'] as const

/** Marks a connection whose state may differ from what was last reported. */
export function markChanged(scheduler: Scheduler, connection: ConnectionRecord): void {
  if (connection.isInChangedList) return
  connection.isInChangedList = true
  scheduler.changedConnections.push(connection)
}

/** Whether there is anything to report. Discards changes that have cancelled out. */
export function hasUnreportedChanges(scheduler: Scheduler): boolean {
  if (
    scheduler.unreportedEnds.length > 0 ||
    waitingCountToReport(scheduler) !== undefined ||
    scheduler.changedConnections.some(isUnreported)
  )
    return true
  for (const connection of scheduler.changedConnections) connection.isInChangedList = false
  scheduler.changedConnections = []
  return false
}

/** Returns all unreported changes, and marks them as reported. */
export function takeUnreportedChanges(scheduler: Scheduler): Status[] {
  const lines: ConnectionCountStatus[] = scheduler.unreportedEnds
  scheduler.unreportedEnds = []
  for (const connection of scheduler.changedConnections) {
    connection.isInChangedList = false
    if (!isUnreported(connection)) continue
    const { seq } = connection
    if (connection.reportedState === 'slot') lines.push({ type: 'park', seq, count: 1 })
    if (connection.runningWork > 0) lines.push({ type: 'resume', seq, count: 1 })
    connection.reportedState = connection.runningWork > 0 ? 'slot' : 'parked'
    connection.hasStartedNewWork = false
    connection.recordedResume = undefined
  }
  scheduler.changedConnections = []
  for (const { type, seq } of lines) {
    if (type === 'resume') scheduler.reportedActiveCount++
    else if (seq !== PARKED_SEQ) scheduler.reportedActiveCount--
  }
  const statuses: Status[] = lines.length > 1 ? mergeLines(lines) : lines
  const isAnyWaiting = scheduler.waitingCount > 0 || scheduler.reportedWaitingCount > 0
  const count = isAnyWaiting ? waitingCountToReport(scheduler) : undefined
  if (count === undefined) return statuses
  scheduler.reportedWaitingCount = count
  return [...statuses, { type: 'waiting', count }]
}

/**
 * Sorts lines by type, and merges neighbors with the same order number. The connections of an order
 * mostly change one after another, so a `Map` would cost more than the few lines that it saves.
 */
function mergeLines(lines: readonly ConnectionCountStatus[]): ConnectionCountStatus[] {
  const mergedLines: ConnectionCountStatus[] = []
  for (const type of statusLineOrder) {
    let previous: ConnectionCountStatus | undefined
    for (const line of lines) {
      if (line.type !== type) continue
      if (previous?.seq === line.seq) previous.count += line.count
      else {
        previous = line
        mergedLines.push(line)
      }
    }
  }
  return mergedLines
}

/**
 * Whether the connection's state differs from the reported one, or it has started new work since.
 */
function isUnreported({
  reportedState,
  runningWork,
  hasStartedNewWork,
}: ConnectionRecord): boolean {
  if (reportedState === undefined) return false
  return reportedState === 'slot' ? runningWork === 0 || hasStartedNewWork : runningWork > 0
}

/**
 * The number of waiting requests, if it has changed from or to zero, doubled or halved; otherwise
 * undefined. The parent needs only a rough figure, and each line costs time.
 */
function waitingCountToReport(scheduler: Scheduler): number | undefined {
  // In newest-first mode, the status `queued` reports them instead.
  const current = scheduler.isNewestFirst ? 0 : scheduler.waitingCount
  const reported = scheduler.reportedWaitingCount
  const isSignificant =
    (reported === 0) !== (current === 0) || current > reported * 2 || current * 2 < reported
  return isSignificant ? current : undefined
}
