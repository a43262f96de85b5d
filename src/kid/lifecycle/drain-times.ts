/** When each step of a drain must end. Pure. */

import type { KidSettings } from '../../protocol/kid-settings.js'

/** The app's listener has at least this long, or half of the timeout. */
const maxListenerReserveMs = 5_000
/** Teardown has at least this long, or a tenth of the timeout. */
const maxTeardownReserveMs = 500
/** How long work may delay an exit that is being waited for. `docker stop` allows 10 s in total. */
const hurriedWorkMs = 3_000
/** How long a replaced kid lets the long polls of sessions end by themselves. */
const longPollGraceMs = 5_000

export interface DrainFacts {
  readonly startedAt: number
  readonly lastResponseAt: number
  /** When the parent kills the kid, and the value of the option that sets it. */
  readonly deadline: number
  readonly timeoutMs: number
  /** Whether somebody waits for the exit: in a stop, and with `reloadStep: 0`. */
  readonly isHurried: boolean
  readonly waitForWork: KidSettings['waitForWork']
}

export interface DrainTimes {
  /** Pending work delays the signal to an app with a listener until then. */
  readonly workBy: number
  /** An app without a listener is kept running for the timers that are due by then. */
  readonly timersBy: number
  /** Long polls are not closed before then. */
  readonly longPollsBy: number
  /** The latest time for the signal, whatever is open, and for work without a listener. */
  readonly signalBy: number
  /** The end of the listener's time. */
  readonly exitBy: number
}

export function drainTimes(facts: DrainFacts): DrainTimes {
  const { startedAt, lastResponseAt, deadline, timeoutMs, isHurried, waitForWork } = facts
  const signalBy = deadline - listenerReserveMs(timeoutMs)
  const defaultWorkMs = isHurried ? hurriedWorkMs : timeoutMs / 2
  const workMs = typeof waitForWork === 'number' ? waitForWork : defaultWorkMs
  const workBy = Math.min(signalBy, lastResponseAt + workMs)
  return {
    workBy,
    timersBy: isHurried ? workBy : signalBy,
    longPollsBy: Math.min(signalBy, startedAt + (isHurried ? 0 : longPollGraceMs)),
    signalBy,
    exitBy: deadline - Math.min(maxTeardownReserveMs, timeoutMs / 10),
  }
}

/** The part of a timeout that is kept for the app's listener. */
export function listenerReserveMs(timeoutMs: number): number {
  return Math.min(maxListenerReserveMs, timeoutMs / 2)
}
