/** The inputs and outputs of a drain's decisions: see `stepDrain` in state-machine.ts. */

import type { PendingItem } from './pending-items.js'
import type { DrainState, DrainStep } from './state.js'

/** What all rules get. They update `state` in place, and add to `actions`. */
export interface Drain {
  readonly state: DrainState
  readonly facts: DrainFacts
  readonly now: number
  readonly actions: DrainAction[]
}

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
}

/** What a poll has waited for. */
export interface PollResult {
  /** Undefined if the poll had no scope. */
  readonly work?: readonly PendingItem[] | undefined
  /** Whether other kids would still send messages to this one. False unless the poll has asked. */
  readonly isNeededAsPrimary?: boolean | undefined
}

export type DrainEvent =
  | { type: 'start' }
  | ({ type: 'polled' } & PollResult)
  /** The user's code that this step has called has settled. */
  | { type: 'callEnded'; step: DrainStep }
  /** The primary of this worker is about to call its SIGTERM listeners. */
  | { type: 'primarySignalled' }
  /** Another kid's message may start work, as a response does. */
  | { type: 'primaryMessage' }
  | { type: 'quit' }
  /** The process exits, perhaps because the app has called `process.exit()`. */
  | { type: 'exit' }

/** The names of the steps in the log. */
export type LoggedStep = 'finish requests' | 'wait for work' | 'signal the app'

export type DrainAction =
  /** Report `polled`, after a pause or at once. Measure the work of `scope` during that pause. */
  | {
      type: 'poll'
      pauses: boolean
      asksIfNeededAsPrimary: boolean
      scope?: PendingWorkScope | undefined
    }
  /** End the pause of the running poll. */
  | { type: 'pollNow' }
  /** Close these gradually. Output keeps a WebSocket open until `flushDeadline`, if that is given. */
  | {
      type: 'closeStreams'
      streams: StreamSelection
      flushDeadline: number | undefined
      withinMs: number
    }
  /** The same for the raw connections that are quiet. Without `areIncluded`, none is due now. */
  | { type: 'closeQuiet'; areIncluded: boolean; withinMs: number }
  | { type: 'cutConnections' }
  /** Nobody accepts new clients until this kid has exited. */
  | { type: 'blockClients' }
  /** The timers that exist now were not set by shutdown code. */
  | { type: 'markTimers' }
  /** These three report `callEnded`. */
  | { type: 'stopUnit' }
  | { type: 'closeApp' }
  | { type: 'tearDown' }
  | { type: 'callListeners' }
  | { type: 'stopWaitingForListeners' }
  | { type: 'exit' }
  /** `isWorkLimit`: only `waitForWork` would have given it more time. */
  | {
      type: 'logUnfinished'
      step: LoggedStep
      items: readonly PendingItem[]
      isWorkLimit?: boolean
    }
  | { type: 'logBackground'; items: readonly PendingItem[] }
  | { type: 'logCutResponses' }
  /** Log the work that was pending before the shutdown code ran, and still is. */
  | { type: 'logLeftovers'; scope: PendingWorkScope; isWorkLimit: boolean }

/**
 * - `streams`: the connections that only wait for events.
 * - `endless`: also the idle upgrades, for which an app's `server.close()` would wait forever.
 */
export type StreamSelection =
  | 'none'
  | 'streams'
  | 'streams but long polls'
  | 'endless'
  | 'endless but event responses'

/** Which work a step of the drain waits for. Times are those of `performance.now()`. */
export interface PendingWorkScope {
  /** A timer that is due later is too late. */
  readonly timersDeadline: number
  /** From then on, a write on a one-way connection is not waited for. */
  readonly oneWayDeadline?: number
  /** Whether nobody serves new clients until this kid has exited. */
  readonly isBlockingClients?: boolean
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
