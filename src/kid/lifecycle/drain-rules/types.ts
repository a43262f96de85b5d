/** The inputs and outputs of a drain's decisions: see `stepDrain` in state-machine.ts. */

import type { Status } from '../../../protocol/statuses.js'
import type { DrainFacts, PendingWorkScope } from './facts.js'
import type { PendingItem } from './pending-items.js'
import type { DrainState, DrainStep } from './state.js'

/** What all rules get. They update `state` in place, and add to `actions`. */
export interface Drain {
  readonly state: DrainState
  readonly facts: DrainFacts
  readonly now: number
  readonly actions: DrainAction[]
}

/** What a poll has waited for. */
export interface PollResult {
  /** Undefined if the poll had no scope. */
  readonly work?: readonly PendingItem[] | undefined
  /** Whether other kids would still send messages to this one. False unless the poll has asked. */
  readonly isNeededAsPrimary?: boolean | undefined
}

export type DrainEvent =
  /** The parent's command: see predrain.ts. */
  | { type: 'predrain'; timeoutMs: number }
  /** An order has arrived during that wait, and is carried out next. */
  | { type: 'order' }
  | { type: 'start' }
  /** `step` has asked for the poll. */
  | ({ type: 'polled'; step: DrainStep } & PollResult)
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
  | { type: 'sendStatus'; status: Status }
  /** Stop accepting, and report `start`. */
  | { type: 'startDrain' }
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
