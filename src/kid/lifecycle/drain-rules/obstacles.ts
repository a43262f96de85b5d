/** Which connections, and which pending work, a drain waits for. */

import {
  backgroundGraceMs,
  deadlinesOf,
  hasShutdownCode,
  isPast,
  urgentRawTimeoutMs,
} from './deadlines.js'
import type { ConnectionFacts, DrainFacts, PendingWorkScope } from './facts.js'
import { hasReached, isExitUrgent, isInSignal } from './state.js'
import type { Drain } from './types.js'

/** Whether the app gets a signal, or a message within its unit, and so ends by itself. */
export function isAppHandlingShutdown(facts: DrainFacts): boolean {
  return facts.runsApp && (facts.signal.hasListeners || facts.isInClusterUnit)
}

export function hasHandlerShutdownCode(facts: DrainFacts): boolean {
  return !facts.runsApp && hasShutdownCode(facts)
}

/** A job has no responses, and takes new work until its signal. So nothing delays that. */
export function isSignalledAtOnce({ state, facts }: Drain): boolean {
  return !state.settings.hasClients && facts.signal.hasListeners
}

/** A handler may never finish with a connection that was cut, so that counts only for a while. */
export function hasConnections({ state, facts, now }: Drain): boolean {
  return facts.connectionCount > 0 && now < (state.cleanupDeadline ?? Infinity)
}

/**
 * Whether a connection is no reason to stay in the step `finishRequests`. One that is merely quiet
 * may still get a response, so it stays as long as possible if no listener is waiting.
 */
export function isFinished(drain: Drain, connection: ConnectionFacts): boolean {
  const { isOpen, isRaw } = connection
  if (!isAppHandlingShutdown(drain.facts))
    return isRaw ? isExitUrgent(drain.state) : isOpen && connection.isStream
  if (isOpen && connection.isIdle) return true
  if (!isRaw) return false
  // A raw connection that was open at the start of the predrain has its time there.
  const predrainAt = drain.state.predrain?.startedAt ?? Infinity
  const hasHadTime =
    connection.acceptedAt <= predrainAt && drain.now >= predrainAt + urgentRawTimeoutMs
  return hasHadTime || isPast(drain, 'raw')
}

/** Whether a connection would hold up a drain that somebody waits for. */
export function holdsDrain(drain: Drain, connection: ConnectionFacts): boolean {
  if (!connection.isOpen || connection.isSessionStream) return false
  if (!isFinished(drain, connection)) return true
  // Without a listener, nothing but silence ends it.
  return connection.isRaw && !connection.isQuiet && !isAppHandlingShutdown(drain.facts)
}

/** Libraries such as log4js write only in the primary, so that is the last kid to exit. */
export function mayWaitAsPrimary(drain: Drain): boolean {
  if (!hasShutdownCode(drain.facts)) return !isPast(drain, 'exit')
  return drain.state.settings.waitForWork !== 'off' && !isPast(drain, 'peers')
}

/** Costs a system call for each raw connection. */
export function findLastClientAt({ state, facts }: Drain): number {
  return Math.max(state.lastClientAt, facts.lastRawTrafficAt)
}

/** The work to wait for, if timers have until the deadline `limit`. */
export function workScopeUntil(
  drain: Drain,
  limit: 'work' | 'close' | 'exit',
  lastClientAt = findLastClientAt(drain),
): PendingWorkScope {
  const { state, facts } = drain
  const deadlines = deadlinesOf(drain)
  const timersDeadline = deadlines[limit]
  const graceMs = Math.min(backgroundGraceMs, timersDeadline - state.lastResponseAt)
  const hasFlushedEarly = state.isTeardownEarly && hasReached(state, 'teardown')
  const canFlush = (facts.signal.hasOwnListeners || facts.hasTeardown) && !hasFlushedEarly
  return {
    timersDeadline,
    // A client may be waiting for the result of such a write.
    oneWayDeadline: hasConnections(drain) ? Infinity : deadlines.work,
    lastClientAt,
    backgroundDeadline: lastClientAt + graceMs,
    // Shutdown code can flush its own data, and the wait would start a job that it cuts.
    flushGraceMs: canFlush ? 0 : graceMs,
    awaitsLongTimers: typeof state.settings.waitForWork === 'number',
    // A job that a request has begun during the predrain gets its full time.
    childrenStartedSince: Math.min(
      2 * state.startedAt - deadlines.signal,
      state.predrain?.startedAt ?? Infinity,
    ),
    includesBackground: facts.runsApp && isInSignal(state),
  }
}

/** The same without background work, even after the signal. */
export function requestScopeUntil(drain: Drain, limit: 'work' | 'close'): PendingWorkScope {
  return { ...workScopeUntil(drain, limit), includesBackground: false }
}
