/**
 * Maps each signal to an action, depending on the parent's state. Follows the conventions of
 * gunicorn and nginx.
 */

import type { RunState } from '../../parent/server/lifecycle.js'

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
 * One SIGTERM may be delivered several times: `npm start`, tini and systemd signal the whole
 * process group, and its members forward the signal. So a SIGTERM within this time of the first
 * counts as the same one.
 */
const duplicateTermWindowMs = 1_000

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
  doing: RunState
  /** A new parent has been started and is not up yet. */
  upgrading: boolean
  /**
   * A supervisor waits for this process: its exit would stop the container or start a second
   * server.
   */
  isAwaited: boolean
  /** The parent runs on a terminal, which sends SIGWINCH whenever its window is resized. */
  onTerminal: boolean
  /** Milliseconds since the first SIGTERM; undefined if there was none. */
  sinceTerm: number | undefined
  /**
   * Milliseconds since the parent's terminal closed; undefined if it is still open or there never
   * was one.
   */
  sinceTerminal: number | undefined
}

export type SignalAction =
  | 'stop'
  | 'quit'
  | 'reload'
  | 'reopenLog'
  | 'upgrade'
  | 'refuseUpgrade'
  | 'more'
  | 'fewer'
  | 'park'
  | 'later' // replayed once the server is up
  | 'nothing'

/** Decides what to do about a signal. */
export function actionForSignal(signal: Signal, context: SignalContext): SignalAction {
  const { doing, upgrading, isAwaited, onTerminal, sinceTerm = 0, sinceTerminal } = context
  const isServing = doing === 'running' || doing === 'parked'
  const isStarting = doing === 'starting'
  switch (signal) {
    case 'SIGTERM':
      if (doing === 'quitting') return 'nothing'
      if (doing !== 'draining') return 'stop'
      // If the stop began in another way, the first SIGTERM still counts as the first request.
      return sinceTerm < duplicateTermWindowMs ? 'nothing' : 'quit'
    case 'SIGINT':
    case 'SIGQUIT':
      return doing === 'quitting' ? 'nothing' : 'quit'
    case 'SIGHUP':
      // The terminal is gone, so nobody would see the server any more.
      if (isTerminalHangup(sinceTerminal) && (isStarting || isServing)) return 'stop'
      if (isStarting) return 'later'
      return isServing ? 'reload' : 'nothing'
    case 'SIGUSR1':
      return 'reopenLog'
    case 'SIGUSR2':
      if (isStarting) return 'later'
      if (!isServing || upgrading) return 'nothing'
      return isAwaited ? 'refuseUpgrade' : 'upgrade'
    case 'SIGTTIN':
    case 'SIGTTOU':
    case 'SIGWINCH':
      if (signal === 'SIGWINCH' && onTerminal) return 'nothing'
      if (isStarting) return 'later'
      return doing === 'running' ? poolActions[signal] : 'nothing'
  }
}

/** The signals that change the number of kids. */
const poolActions = { SIGTTIN: 'more', SIGTTOU: 'fewer', SIGWINCH: 'park' } as const
