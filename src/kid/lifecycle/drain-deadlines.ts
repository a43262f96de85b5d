/** When each step of a drain must end. Pure. */

import type { KidSettings } from '../../protocol/kid-settings.js'

/** The app's listener has at least this long, or half of the timeout. */
const maxSignalListenerReserveMs = 5_000
/** Teardown has at least this long, or a tenth of the timeout. */
const maxTeardownReserveMs = 500
/** How long work may delay an exit that is being waited for. `docker stop` allows 10 s in total. */
const urgentWorkTimeoutMs = 3_000
/** Timers and threads from the startup get this long after the last client. */
export const backgroundGraceMs = 3_000
/** How long a replaced kid lets the long polls of sessions end by themselves. */
const longPollGraceMs = 5_000

export interface DrainInputs {
  readonly startedAt: number
  readonly lastResponseAt: number
  /** When the parent kills the kid, and the value of the option that sets it. */
  readonly killDeadline: number
  readonly timeoutMs: number
  /** Whether somebody waits for the exit: in a stop, and with `reloadStep: 0`. */
  readonly isExitUrgent: boolean
  readonly waitForWork: KidSettings['waitForWork']
}

export interface DrainDeadlines {
  /** Pending work delays the signal to an app with a listener until then. */
  readonly workDeadline: number
  /** An app without a listener is kept running for the timers that are due by then. */
  readonly timersDeadline: number
  /** Long polls are not closed before then. */
  readonly longPollsDeadline: number
  /** The latest time for the signal, whatever is open, and for work without a listener. */
  readonly signalDeadline: number
  /** The end of the listener's time. */
  readonly exitDeadline: number
}

export function computeDrainDeadlines(facts: DrainInputs): DrainDeadlines {
  const { startedAt, lastResponseAt, killDeadline, timeoutMs, isExitUrgent, waitForWork } = facts
  const signalDeadline = killDeadline - signalListenerReserveMs(timeoutMs)
  const defaultWorkMs = isExitUrgent ? urgentWorkTimeoutMs : timeoutMs / 2
  const workMs = typeof waitForWork === 'number' ? waitForWork : defaultWorkMs
  const workDeadline = Math.min(signalDeadline, lastResponseAt + workMs)
  return {
    workDeadline,
    timersDeadline: isExitUrgent ? workDeadline : signalDeadline,
    longPollsDeadline: Math.min(signalDeadline, startedAt + (isExitUrgent ? 0 : longPollGraceMs)),
    signalDeadline,
    exitDeadline: killDeadline - Math.min(maxTeardownReserveMs, timeoutMs / 10),
  }
}

/** The part of a timeout that is kept for the app's listener. */
export function signalListenerReserveMs(timeoutMs: number): number {
  return Math.min(maxSignalListenerReserveMs, timeoutMs / 2)
}
