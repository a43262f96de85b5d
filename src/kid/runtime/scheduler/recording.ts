/**
 * Decides which changes a kid may record in its journal: those for which the parent does not wait.
 * A recorded change counts as reported.
 */

import type { ConnectionRecord, RecordedResume, Scheduler } from './types.js'

/** With these to spare, no record makes the kid full or ends that, which the parent must act on. */
const minFreeSlots = 2

/** Whether the work that a parked connection has just started may be recorded. */
export function canRecordResume(scheduler: Scheduler, connection: ConnectionRecord): boolean {
  return connection.reportedState === 'parked' && canRecord(scheduler, connection)
}

/** Whether the end of a connection's work may be recorded, provided that its start was. */
export function canRecordPark(scheduler: Scheduler, connection: ConnectionRecord): boolean {
  return connection.reportedState === 'slot' && canRecord(scheduler, connection)
}

function canRecord(scheduler: Scheduler, connection: ConnectionRecord): boolean {
  const usedSlots = Math.max(scheduler.activeConnectionCount, scheduler.reportedActiveCount)
  return (
    connection.runningWork === 1 &&
    !connection.hasReportedLabel &&
    !connection.isInChangedList &&
    scheduler.takesOrders &&
    scheduler.standingOrder === undefined &&
    scheduler.queue.length === 0 &&
    !scheduler.isNewestFirst &&
    scheduler.rules.slots - usedSlots >= minFreeSlots
  )
}

/** Counts a connection's slot as known to the parent. */
export function markResumeRecorded(
  scheduler: Scheduler,
  connection: ConnectionRecord,
  resume: RecordedResume,
): void {
  connection.reportedState = 'slot'
  connection.hasStartedNewWork = false
  connection.recordedResume = resume
  scheduler.reportedActiveCount++
}

/** Frees a connection's slot, and counts that as known to the parent. */
export function markParkRecorded(scheduler: Scheduler, connection: ConnectionRecord): void {
  connection.runningWork = 0
  connection.reportedState = 'parked'
  connection.recordedResume = undefined
  scheduler.activeConnectionCount--
  scheduler.reportedActiveCount--
  scheduler.parkedCount++
}
