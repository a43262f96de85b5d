/** When each step of a drain must end. Pure. */

import type { KidSettings } from '../../protocol/kid-settings.js'

/** The app's listener has at least this long, or half of the timeout. */
const maxSignalListenerReserveMs = 5_000
/** Teardown has at least this long, or a tenth of the timeout. */
const maxTeardownReserveMs = 500
/** Shutdown code that waits for the last connection has this long, or a quarter of the timeout. */
const maxCleanupReserveMs = 3_000
/** Without such code, the exit itself has this long, or a tenth of the timeout. */
const maxExitReserveMs = 1_000
/** How long raw connections, WebSockets and other kids may delay the signal of an urgent exit. */
const urgentRawTimeoutMs = 5_000
/** How long work may delay an exit that is being waited for. `docker stop` allows 10 s in total. */
const urgentWorkTimeoutMs = 3_000
/** Timers and threads from the startup get this long after the last client. */
export const backgroundGraceMs = 3_000
/** How long a replaced kid lets the long polls of sessions end by themselves. */
const longPollGraceMs = 5_000

export interface DrainInputs {
  readonly startedAt: number
  readonly lastResponseAt: number
  /** When a raw connection was last active, or has closed. */
  readonly lastRawActivityAt: number
  /** When the parent kills the kid, and the value of the option that sets it. */
  readonly killDeadline: number
  readonly timeoutMs: number
  /** Whether somebody waits for the exit: in a stop, and with `reloadStep: 0`. */
  readonly isExitUrgent: boolean
  /** Whether nobody serves new clients until the exit. */
  readonly isBlockingClients: boolean
  /** Whether there is a SIGTERM listener, a `teardown` or an app to close. */
  readonly hasShutdownCode: boolean
  /** Whether the kid runs an app, and the user has set `drainGrace`. */
  readonly hasAppDrainGrace: boolean
  readonly waitForWork: KidSettings['waitForWork']
}

export interface DrainDeadlines {
  /** Pending work delays the signal to an app with a listener until then. */
  readonly workDeadline: number
  /** An app without a listener is kept running for the timers that are due by then. */
  readonly timersDeadline: number
  /** Long polls are not closed before then. */
  readonly longPollsDeadline: number
  /** Raw connections, and the work that follows them, delay the signal until then. */
  readonly rawDeadline: number
  /** A socket whose output has stalled is not closed before then. */
  readonly stallDeadline: number
  /** The latest time for the signal, whatever is open, and for work without a listener. */
  readonly signalDeadline: number
  /** Whatever is still open is closed. */
  readonly closeDeadline: number
  /** The end of the listener's time. */
  readonly exitDeadline: number
  /** From then on, no socket lingers beyond its first 2 s, even if its output still moves. */
  readonly lingerDeadline: number
  /** `drainGrace` ends then at the latest, because an app gets its signal only afterwards. */
  readonly graceDeadline: number
  /** Output keeps a WebSocket open until then. The rest is for the work that its close starts. */
  readonly flushDeadline: number
  /** The same for an app with a listener, whose signal also waits for that output until then. */
  readonly catchUpDeadline: number
  /** A primary stays until then for the messages of other kids. */
  readonly primaryDeadline: number
}

export function computeDrainDeadlines(facts: DrainInputs): DrainDeadlines {
  const { startedAt, lastResponseAt, killDeadline, timeoutMs, isExitUrgent, waitForWork } = facts
  const signalDeadline = killDeadline - signalListenerReserveMs(timeoutMs)
  const defaultWorkMs = isExitUrgent ? urgentWorkTimeoutMs : timeoutMs / 2
  const workMs = typeof waitForWork === 'number' ? waitForWork : defaultWorkMs
  const rawDeadline = isExitUrgent
    ? Math.min(signalDeadline, startedAt + urgentRawTimeoutMs)
    : signalDeadline
  const responseWorkEndsAt = Math.min(signalDeadline, lastResponseAt + workMs)
  const rawWorkEndsAt = Math.min(signalDeadline, facts.lastRawActivityAt + workMs)
  const closeReserveMs = facts.hasShutdownCode
    ? Math.min(maxCleanupReserveMs, timeoutMs / 4)
    : Math.min(maxExitReserveMs, timeoutMs / 10)
  const closeDeadline = killDeadline - closeReserveMs
  const halfTimeAt = killDeadline - timeoutMs / 2
  const exitDeadline = killDeadline - Math.min(maxTeardownReserveMs, timeoutMs / 10)
  const { slow, stalled } = findOutputDeadlines(facts, halfTimeAt, closeDeadline)
  // The primary's shutdown code runs after that of the others, which doubles a pause for clients.
  const mayWait = !facts.isBlockingClients && waitForWork !== 'off'
  const primaryWaitMs = mayWait ? Math.min(halfTimeAt, rawDeadline) - startedAt : 0
  return {
    workDeadline: Math.max(responseWorkEndsAt, Math.min(rawDeadline, rawWorkEndsAt)),
    timersDeadline: isExitUrgent ? Math.max(responseWorkEndsAt, rawWorkEndsAt) : signalDeadline,
    longPollsDeadline: Math.min(signalDeadline, startedAt + (isExitUrgent ? 0 : longPollGraceMs)),
    rawDeadline,
    stallDeadline: Math.min(signalDeadline, stalled),
    signalDeadline,
    closeDeadline,
    exitDeadline,
    lingerDeadline: slow,
    graceDeadline: facts.hasAppDrainGrace ? halfTimeAt : closeDeadline,
    flushDeadline: Math.min(slow, halfTimeAt),
    catchUpDeadline: Math.min(slow, halfTimeAt, rawDeadline),
    primaryDeadline: facts.hasShutdownCode ? startedAt + primaryWaitMs : exitDeadline,
  }
}

/**
 * Until when output waits for a slow client, and for a stalled one: the table "Stalled responses" of
 * docs/dev/rules.md. Shutdown code runs after the last socket, and must not lose all its time to
 * one client. `SocketConnection` grants the table's 2 s and 5 s beyond these deadlines, and
 * `signalDeadline` limits `stalled`.
 */
function findOutputDeadlines(facts: DrainInputs, halfTimeAt: number, closeDeadline: number) {
  const { startedAt, timeoutMs, isBlockingClients, isExitUrgent, hasShutdownCode } = facts
  if (isBlockingClients) return { slow: startedAt, stalled: startedAt }
  if (isExitUrgent && hasShutdownCode) return { slow: halfTimeAt, stalled: startedAt }
  if (isExitUrgent) return { slow: closeDeadline, stalled: startedAt }
  if (hasShutdownCode) return { slow: halfTimeAt, stalled: startedAt + timeoutMs / 2 }
  return { slow: closeDeadline, stalled: startedAt + timeoutMs }
}

/** The part of a timeout that is kept for the app's listener. */
export function signalListenerReserveMs(timeoutMs: number): number {
  return Math.min(maxSignalListenerReserveMs, timeoutMs / 2)
}
