/** What the decisions of a drain know about their kid. */

import type { PendingItem } from './pending-items.js'

/** The kid as it is now. Many members visit every connection, so a rule reads only what it needs. */
export interface DrainFacts {
  readonly runsApp: boolean
  /** Whether this is the primary of an app that has forked, or one of its workers. */
  readonly isInClusterUnit: boolean
  readonly hasTeardown: boolean
  /** Whether a handler has an HTTP server, or an app behind it, to close. */
  readonly hasAppToClose: boolean
  readonly signal: SignalFacts
  /** What shows that the SIGTERM listeners still run, apart from pending work. */
  readonly listenerItems: readonly PendingItem[]

  /** Includes the detached ones, and those whose sockets linger. */
  readonly connectionCount: number
  readonly detachedCount: number
  /** Omits the detached ones. */
  readonly connections: readonly ConnectionFacts[]
  /** When a raw connection last carried data. -Infinity without one. */
  readonly lastRawTrafficAt: number
  /** Whether each WebSocket's client has stalled, or has had all its output at some poll. */
  readonly haveWebSocketsCaughtUp: boolean
  /** Whether clients wait in the backlog, because no slot is free. */
  readonly isFull: boolean
  /** When the queue of an overload last became shorter. */
  readonly queueShrankAt: number

  /** Whether the kid can see pending work. */
  readonly tracksWork: boolean
  /** Lists the pending work without a pause, and so without computations. */
  peekWork(scope: PendingWorkScope): readonly PendingItem[]
}

/** `ShutdownSignal` documents the members. */
export interface SignalFacts {
  readonly hasListeners: boolean
  readonly hasOwnListeners: boolean
  readonly receivedAt: number | undefined
  readonly isDone: boolean
}

/** `DrainingConnection` documents the members. */
export interface ConnectionFacts {
  readonly isOpen: boolean
  readonly isRaw: boolean
  readonly isStream: boolean
  readonly isEventResponse: boolean
  readonly isIdle: boolean
  readonly isActive: boolean
  readonly isInUse: boolean
  readonly isAwaitedResponse: boolean
  readonly isQuiet: boolean
  readonly isSessionStream: boolean
  readonly isAwaitingRequest: boolean
  readonly idleSince: number | undefined
  readonly isAbandonedRead: boolean
  readonly streams: readonly object[] | undefined
  readonly acceptedAt: number
  readonly responseStallMs: number
  readonly hasSeenNoWorkEnd: boolean
}

/** Which work a step of the drain waits for. Times are those of `performance.now()`. */
export interface PendingWorkScope {
  /** A timer that is due later is too late. */
  readonly timersDeadline: number
  /** From then on, a write on a one-way connection is not waited for. */
  readonly oneWayDeadline?: number
  /** When the kid last served a client, also before the drain. -Infinity if it never did. */
  readonly lastClientAt: number
  /** A thread from the startup is waited for until then: a client may have given it data. */
  readonly backgroundDeadline: number
  /** How long an interval or a loop may take to flush such data. */
  readonly flushGraceMs: number
  /** Whether a long timer from the startup may be a debounce: `waitForWork` is a duration. */
  readonly awaitsLongTimers: boolean
  /** A child process that was started earlier is a long-lived helper. */
  readonly childrenStartedSince: number
  /** A child process or timer that was started after this time is not from the startup. */
  readonly startupEndedAt?: number
  /** Whether the work that began before the first client counts too. */
  readonly includesBackground: boolean
}
