/** Describes the work that a drain waits for, or leaves unfinished. */

/** Something that a draining kid waits for. */
export interface PendingItem {
  readonly description: string
  readonly count: number
  /** The description of a single one, if the description depends on the count. */
  readonly kind?: string
  /** Tells it from later work of the same kind. */
  readonly id?: unknown
  /** It is a write that gets no response, or the next request of a loop from the startup. */
  readonly mayNeverEnd?: boolean
  /** That write may also be a slow call over a broker, because the app reads its connection. */
  readonly mayBeCall?: boolean
  /** It cannot finish in time, so it is logged but not waited for. */
  readonly isDueAfterDeadline?: boolean
  /** It belongs to no request. It keeps no stream open, and its end is no reason for a warning. */
  readonly isBackground?: boolean
  /** It may not be the app's work at all, so it is waited for but not logged. */
  readonly isUncertain?: boolean
  /** No option makes the kid wait longer for it, so its warning names none. */
  readonly hasFixedLimit?: boolean
  /** For a write that is no HTTP request, and so may get no response: how long ago it was sent. */
  readonly unansweredMs?: number
  /** That write went to a broker or a log collector, so a longer timeout would not help. */
  readonly mayBeOneWay?: boolean
  /** A timer that would be due in time, but is taken for a scheduler's. */
  readonly isDropped?: boolean
}

/** The same at each poll, for as long as the work lasts. */
export function identityOf({ id, kind, description }: PendingItem): unknown {
  return id ?? kind ?? description
}

export function canFinishInTime({ isDueAfterDeadline }: PendingItem): boolean {
  return isDueAfterDeadline !== true
}

/** Whether it may be the work of a request, and is waited for. */
export function isAwaitedWork(item: PendingItem): boolean {
  return canFinishInTime(item) && item.isBackground !== true
}

/** Whether its loss deserves a warning. */
export function isRequestWork({ isUncertain, isBackground }: PendingItem): boolean {
  return !isUncertain && !isBackground
}

/** Describes `count` things of one kind. Empty if there are none. */
export function describePendingCount(count: number, one: string, many: string): PendingItem[] {
  return count === 0
    ? []
    : [{ description: count === 1 ? one : `${count} ${many}`, count, kind: one }]
}
