/** Logs what a step of a drain has left unfinished. */

import { pluralize } from '../../common/format.js'
import type { EventLogger } from '../../common/log-events.js'

export type DrainStep = 'finish requests' | 'wait for work' | 'signal the app'

/** Something that a draining kid waits for. */
export interface PendingItem {
  readonly description: string
  readonly count: number
  /** The description of a single one, if the description depends on the count. */
  readonly kind?: string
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

/** A shorter delay of the signal is not what has cost the listener its time. */
const minNotableDelayMs = 1_000

/** The options, besides the timeout, that would help a listener that has run out of time. */
export function adviseOnCutListener(facts: {
  readonly signalDelayMs: number
  readonly leavesChildProcesses: boolean
}): string[] {
  const advice: string[] = []
  if (facts.signalDelayMs >= minNotableDelayMs) {
    const seconds = Math.round(facts.signalDelayMs / 1_000)
    advice.push(`with waitForWork 'off' the signal would have come ${seconds} s sooner`)
  }
  if (facts.leavesChildProcesses)
    advice.push('child processes keep running unless you set killChildren')
  return advice
}

/** The parent finds these lines by their fields, for `preforkd stop` and `reload`. */
export function logUnfinishedWork(
  log: EventLogger,
  drainStep: DrainStep,
  pending: readonly PendingItem[],
  advice: string | undefined,
): void {
  const cut = pending.reduce((sum, { count }) => sum + count, 0)
  const hint = advice === undefined ? '' : ` (${advice})`
  const details = `step "${drainStep}" is over${hint}; pending: ${listNames(pending)}`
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

/** Logs the intervals, loops and child processes that would have kept plain `node` running. */
export function logBackgroundWork(log: EventLogger, pending: readonly PendingItem[]): void {
  const hint = pending.some(({ isDropped }) => isDropped)
    ? ' (to wait for long timers, set waitForWork to a duration)'
    : ''
  log.info(
    { event: 'preforkd.shutdown.background_ended' },
    `background work ends with the kid: ${listNames(pending)}${hint}`,
  )
}

/** Logs what holds a kid whose replacement cannot start beside it. */
export function logBlockedReplacement(log: EventLogger, pending: readonly PendingItem[]): void {
  log.info(
    { event: 'preforkd.shutdown.clients_waiting' },
    `new clients wait until this kid has exited; it is held by: ${listNames(pending)}`,
  )
}

/** The advice for a connection that may be one-way. */
export const oneWayAdvice =
  'a publish or a log line gets no response, so close such a connection in a SIGTERM listener'

/** Explains a long wait for the responses to these writes. */
export function logUnansweredWrites(log: EventLogger, pending: readonly PendingItem[]): void {
  log.info(
    { event: 'preforkd.shutdown.awaiting_response' },
    `the drain still waits for ${listNames(pending)}; ${oneWayAdvice}`,
  )
}

/** This is no warning, because such responses usually arrive. The kid cannot see whether they do. */
export function logResponsesLeftToKernel(log: EventLogger, responses: number): void {
  log.info(
    { event: 'preforkd.shutdown.left_to_kernel', responses },
    `left to the kernel: ${pluralize(responses, 'finished response')} for slow clients; a client gets the rest unless it sends more data, or this container ends`,
  )
}

function listNames(pending: readonly PendingItem[]): string {
  return [...new Set(pending.map(({ description }) => description))].join(', ')
}
