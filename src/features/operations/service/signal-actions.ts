/**
 * Maps each signal to an action, depending on the parent's state. Follows the conventions of
 * gunicorn and nginx.
 */

import {
  isStopping,
  isStoppingGracefully,
  outcomeOf,
  type ServerState,
} from '../../../parent/server/states.js'

/** The signals that a service handles. */
export const handledSignals = [
  'SIGTERM',
  'SIGINT',
  'SIGQUIT',
  'SIGHUP',
  'SIGUSR1',
  'SIGUSR2',
  'SIGTTIN',
  'SIGTTOU',
  'SIGWINCH',
] as const
export type Signal = (typeof handledSignals)[number]

/**
 * One SIGTERM or SIGINT may be delivered several times: a terminal, tini and systemd signal the
 * whole process group, and members such as `npm start` forward the signal. So another within this
 * time of the first counts as the same one.
 */
export const duplicateSignalWindowMs = 1_000

/**
 * When a terminal closes, the kernel and the shell send SIGHUP to everything started on it, and
 * some shells do so a moment earlier. Both events happen within this time.
 */
const hangupWindowMs = 2_000

/**
 * Whether a SIGHUP came from a terminal hangup. `gapMs` is the time between the signal and the
 * terminal's closing; undefined if it is still open.
 */
export function isTerminalHangup(gapMs: number | undefined): boolean {
  return gapMs !== undefined && gapMs < hangupWindowMs
}

/** The parent's state when a signal arrives. */
export interface SignalContext {
  state: ServerState
  /** An upgrade is in progress, or waits for a reload. */
  isUpgrading: boolean
  /** The first start has failed and is being retried, so the server may never be up. */
  isRetryingStart?: boolean
  /** The parent runs on a terminal, which sends SIGWINCH whenever its window is resized. */
  isOnTerminal: boolean
  /** The option `container` is on. `docker run` forwards SIGWINCH even without a terminal. */
  isInContainer?: boolean
  /** Milliseconds since the first SIGTERM or SIGINT; undefined if there was none. */
  msSinceStopSignal: number | undefined
  /**
   * Milliseconds since the parent's terminal closed; undefined if it is still open or there never
   * was one.
   */
  msSinceTerminalClosed: number | undefined
}

export type SignalAction =
  | 'stop'
  | 'quit'
  | 'reload'
  | 'reopenLog'
  | 'upgrade'
  | 'more'
  | 'fewer'
  | 'park'
  | 'later' // replayed once the server is up
  | 'nothing'

/** Decides what to do about a signal: the table in states.ts, and its exceptions. */
export function actionForSignal(signal: Signal, context: SignalContext): SignalAction {
  const { state, isUpgrading, isOnTerminal, msSinceStopSignal = 0, msSinceTerminalClosed } = context
  // Only a second signal makes a stop quick, even if the stop began before the first one.
  if (msSinceStopSignal >= duplicateSignalWindowMs) {
    if (signal === 'SIGTERM' && state === 'draining') return 'quit'
    if (signal === 'SIGINT' && isStoppingGracefully(state)) return 'quit'
  }
  // The terminal is gone, so nobody would see the server any more.
  if (signal === 'SIGHUP' && isTerminalHangup(msSinceTerminalClosed) && !isStopping(state))
    return 'stop'
  // The reload may bring the fix.
  if (signal === 'SIGHUP' && state === 'starting' && context.isRetryingStart) return 'reload'
  if (signal === 'SIGWINCH' && (isOnTerminal || context.isInContainer)) return 'nothing'
  const outcome = outcomeOf(signal, state)
  if (outcome === 'defer') return 'later'
  if (outcome === 'ignore' || (signal === 'SIGUSR2' && isUpgrading)) return 'nothing'
  return actionBySignal[signal]
}

const actionBySignal: Readonly<Record<Signal, SignalAction>> = {
  SIGTERM: 'stop',
  SIGINT: 'stop',
  SIGQUIT: 'quit',
  SIGHUP: 'reload',
  SIGUSR1: 'reopenLog',
  SIGUSR2: 'upgrade',
  SIGTTIN: 'more',
  SIGTTOU: 'fewer',
  SIGWINCH: 'park',
}
