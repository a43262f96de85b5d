/** When each step of a drain must end. */

import type { DrainProgress } from '../../runtime/contract.js'
import type { DrainFacts } from './facts.js'
import { type DrainState, isBlockingClients, isExitUrgent, timeoutMsOf } from './state.js'
import type { Drain } from './types.js'

/** The app's listener has at least this long, or half of the timeout. */
const maxSignalListenerReserveMs = 5_000
/** Teardown has at least this long, or a tenth of the timeout. */
const maxTeardownReserveMs = 500
/** Shutdown code that waits for the last connection has this long, or a quarter of the timeout. */
const maxCleanupReserveMs = 3_000
/** Without such code, the exit itself has this long, or a tenth of the timeout. */
const maxExitReserveMs = 1_000
/** How long raw connections, WebSockets and other kids may delay the signal of an urgent exit. */
export const urgentRawTimeoutMs = 5_000
/** How long work may delay an exit that is being waited for. `docker stop` allows 10 s in total. */
const urgentWorkTimeoutMs = 3_000
/** Timers and threads from the startup get this long after the last client. */
export const backgroundGraceMs = 3_000
/** How long a replaced kid lets the long polls of sessions end by themselves. */
const longPollGraceMs = 5_000
/** How long a WebSocket's output may keep new clients waiting. A response lingers as long. */
const blockingFlushMs = 2_000
const shortCloseSpreadMs = 1_000

export interface DrainDeadlines {
  /**
   * Pending work delays shutdown code until then. Without such code, the kid keeps running for the
   * timers that are due by then.
   */
  readonly work: number
  /** Long polls are not closed before then. */
  readonly longPolls: number
  /** Raw connections, and the work that follows them, delay the signal until then. */
  readonly raw: number
  /** A socket whose output has stalled is not closed before then. */
  readonly stall: number
  /** The latest time for the signal, whatever is open, and for work without a listener. */
  readonly signal: number
  /** Whatever is still open is closed. */
  readonly close: number
  /** The end of the listener's time. */
  readonly exit: number
  /** From then on, no socket lingers beyond its first 2 s, even if its output still moves. */
  readonly linger: number
  /** `drainGrace` ends then at the latest, because an app gets its signal only afterwards. */
  readonly grace: number
  /**
   * Until then, output keeps a WebSocket open, and such clients and other kids delay the signal.
   * The rest of the time is for the work that a close starts.
   */
  readonly peers: number
}

/** Whether there is a SIGTERM listener, a `teardown`, an app to close or a unit to stop. */
export function hasShutdownCode(facts: DrainFacts): boolean {
  const { hasTeardown, hasAppToClose, isInClusterUnit } = facts
  return hasTeardown || hasAppToClose || isInClusterUnit || facts.signal.hasListeners
}

/** They move, so compute them at each poll. */
export function deadlinesOf({ state, facts }: Pick<Drain, 'state' | 'facts'>): DrainDeadlines {
  const { startedAt, killDeadline, settings } = state
  const timeoutMs = timeoutMsOf(state)
  const isUrgent = isExitUrgent(state)
  const hasCode = hasShutdownCode(facts)
  const signal = killDeadline - signalListenerReserveMs(timeoutMs)
  const raw = isUrgent ? Math.min(signal, startedAt + urgentRawTimeoutMs) : signal
  const closeReserveMs = hasCode
    ? Math.min(maxCleanupReserveMs, timeoutMs / 4)
    : Math.min(maxExitReserveMs, timeoutMs / 10)
  const close = killDeadline - closeReserveMs
  const halfTimeAt = killDeadline - timeoutMs / 2
  const { slow, stalled } = findOutputDeadlines(state, hasCode, halfTimeAt, close)
  const workMs = workTimeoutMsOf(state)
  const responseWorkEndsAt = Math.min(signal, state.lastResponseAt + workMs)
  const rawWorkEndsAt = Math.min(signal, state.lastRawActivityAt + workMs)
  const lastWorkEndsAt = isUrgent ? Math.max(responseWorkEndsAt, rawWorkEndsAt) : signal
  const hasAppDrainGrace = facts.runsApp && settings.policies.waitsFullDrainGrace
  const flush = isBlockingClients(state) ? startedAt + blockingFlushMs : slow
  return {
    work: hasCode ? Math.max(responseWorkEndsAt, Math.min(raw, rawWorkEndsAt)) : lastWorkEndsAt,
    longPolls: Math.min(signal, startedAt + (isUrgent ? 0 : longPollGraceMs)),
    raw,
    stall: Math.min(signal, stalled),
    signal,
    close,
    exit: killDeadline - Math.min(maxTeardownReserveMs, timeoutMs / 10),
    linger: slow,
    grace: hasAppDrainGrace ? halfTimeAt : close,
    peers: Math.min(flush, halfTimeAt, hasCode ? raw : signal),
  }
}

export function isPast(drain: Omit<Drain, 'actions'>, limit: keyof DrainDeadlines): boolean {
  return drain.now >= deadlinesOf(drain)[limit]
}

/** How long after the last response pending work may delay shutdown code. */
function workTimeoutMsOf(state: DrainState): number {
  const { waitForWork } = state.settings
  if (typeof waitForWork === 'number') return waitForWork
  return isExitUrgent(state) ? urgentWorkTimeoutMs : timeoutMsOf(state) / 2
}

/**
 * Until when output waits for a slow client, and for a stalled one: the table "Stalled responses" of
 * docs/dev/rules.md. Shutdown code runs after the last socket, and must not lose all its time to
 * one client. `SocketConnection` grants the table's 2 s and 5 s beyond these deadlines, and the
 * deadline `signal` limits `stalled`.
 */
function findOutputDeadlines(
  state: DrainState,
  hasCode: boolean,
  halfTimeAt: number,
  closeAt: number,
) {
  const { startedAt } = state
  if (isBlockingClients(state)) return { slow: startedAt, stalled: startedAt }
  const slow = hasCode ? halfTimeAt : closeAt
  if (isExitUrgent(state)) return { slow, stalled: startedAt }
  return { slow, stalled: startedAt + timeoutMsOf(state) / (hasCode ? 2 : 1) }
}

/** The part of a timeout that is kept for the app's listener. */
export function signalListenerReserveMs(timeoutMs: number): number {
  return Math.min(maxSignalListenerReserveMs, timeoutMs / 2)
}

/** The time over which streams are closed. Clients that cannot reconnect yet gain nothing by it. */
export function closeSpreadMs(state: DrainState, now: number): number {
  const halfOfTimeLeftMs = (state.killDeadline - now) / 2
  return Math.min(halfOfTimeLeftMs, isBlockingClients(state) ? 0 : Infinity)
}

/** The same for raw connections, which may have used most of Docker's 10 s to become quiet. */
export function rawCloseSpreadMs(state: DrainState, now: number): number {
  return Math.min(closeSpreadMs(state, now), isExitUrgent(state) ? shortCloseSpreadMs : Infinity)
}

/** For the protocols, which close their idle connections and sockets themselves. */
export function measureProgress(drain: Omit<Drain, 'actions'>): DrainProgress {
  const { state, now } = drain
  const { stall, linger, grace, signal } = deadlinesOf(drain)
  const isGraceShortened = isExitUrgent(state) && !state.settings.policies.waitsFullDrainGrace
  const isSignalled = Number.isFinite(state.closeStreamsAt)
  return {
    isPastStallDeadline: now >= stall,
    isPastLingerDeadline: now >= linger,
    // Under Node.js, `server.close()` would wait for that input, and a bare SIGTERM would lose it.
    isPastInputDeadline: now >= (hasShutdownCode(drain.facts) ? linger : stall),
    isPastGraceDeadline: state.hasHadGrace || now >= grace,
    hasNoTimeForRequests: isGraceShortened || isSignalled || now >= signal,
  }
}
