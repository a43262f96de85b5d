/** Decides when a scheduled time has come, on a wall clock that may jump. Pure. */

import type { NextRunTimeFinder } from '../../../options/cron.js'

/** How far a schedule has been followed. Times are epoch milliseconds. */
export interface SchedulePosition {
  /** When the clock was last read. */
  readonly polledAt: number
  /** The last scheduled time that has come. */
  readonly lastDueAt: number | undefined
}

export interface Timetable extends SchedulePosition {
  /** Undefined if the schedule has no further time. */
  readonly nextAt: number | undefined
}

/** Continues from a position. A clock that was set back does not repeat the last time. */
export function planTimetableFrom(
  { polledAt, lastDueAt }: SchedulePosition,
  nextTime: NextRunTimeFinder,
): Timetable {
  const nextAt = nextTime(polledAt)
  const isRepeated = nextAt !== undefined && nextAt === lastDueAt
  return { polledAt, lastDueAt, nextAt: isRepeated ? nextTime(nextAt) : nextAt }
}

/** Moves on to `now`. However many times have passed since the last poll, one run is due. */
export function advanceTimetable(
  timetable: Timetable,
  now: number,
  nextTime: NextRunTimeFinder,
): { timetable: Timetable; isDue: boolean } {
  const { polledAt, lastDueAt, nextAt } = timetable
  const isDue = nextAt !== undefined && now >= nextAt
  if (!isDue && now >= polledAt) return { timetable: { ...timetable, polledAt: now }, isDue }
  const position = { polledAt: now, lastDueAt: isDue ? nextAt : lastDueAt }
  return { timetable: planTimetableFrom(position, nextTime), isDue }
}
