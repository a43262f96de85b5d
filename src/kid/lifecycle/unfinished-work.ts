/** Logs what a step of a drain has left unfinished. */

import type { EventLogger } from '../../common/log-events.js'

export type DrainStep = 'finish requests' | 'wait for work' | 'signal the app'

/** Something that a draining kid waits for. */
export interface PendingItem {
  readonly description: string
  readonly count: number
  /** It cannot finish in time, so it is logged but not waited for. */
  readonly isDueAfterDeadline?: boolean
  /** It may not be the app's work at all, so it is waited for but not logged. */
  readonly isUncertain?: boolean
}

/** Describes `count` things of one kind. Empty if there are none. */
export function describePendingCount(count: number, one: string, many: string): PendingItem[] {
  return count === 0 ? [] : [{ description: count === 1 ? one : `${count} ${many}`, count }]
}

/** The parent finds these lines by their fields, for `preforkd stop` and `reload`. */
export function logUnfinishedWork(
  log: EventLogger,
  drainStep: DrainStep,
  pending: readonly PendingItem[],
  option: string,
): void {
  const cut = pending.reduce((sum, { count }) => sum + count, 0)
  const names = [...new Set(pending.map(({ description }) => description))].join(', ')
  const details = `step "${drainStep}" is over (${option} gives more time); pending: ${names}`
  if (drainStep === 'wait for work') {
    log.warn(
      { event: 'preforkd.shutdown.work_unfinished', cut, drainStep },
      `the program must end although it still works after its responses: the app has unfinished background work, and ${details}`,
    )
  } else
    log.warn(
      { event: 'preforkd.shutdown.timed_out', cut, drainStep },
      `the shutdown is out of time: ${details}`,
    )
}
