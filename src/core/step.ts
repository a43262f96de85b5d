/**
 * The context of one step. `step` in state-machine.ts creates it and passes it to every handler.
 */

import type { Effect } from './events.js'
import { type PoolSnapshot, takePoolSnapshot } from './pool-snapshot.js'
import type { State } from './state.js'

/** The context for handling one event. */
export interface Step {
  readonly state: State
  /** The current time, in monotonic milliseconds. */
  readonly now: number
  /** The effects for the parent to perform, in order. */
  readonly effects: Effect[]
  /** When the next turn is needed for anything other than a kid's deadline. */
  nextTurnAt: number
  /** The cached census. Cleared when a kid is added, changes stage or gets an order. */
  cachedSnapshot: PoolSnapshot | undefined
  /** No kid is spawned in such a step, because only after it can the parent freeze the pool. */
  hasRejectedRelease: boolean
}

/** Creates an empty step. */
export function newStep(state: State, now: number): Step {
  return {
    state,
    now,
    effects: [],
    nextTurnAt: Number.POSITIVE_INFINITY,
    cachedSnapshot: undefined,
    hasRejectedRelease: false,
  }
}

/** Schedules a turn no later than `at`. The request must be repeated in every turn. */
export function scheduleTurn(step: Step, at: number): void {
  if (at < step.nextTurnAt) step.nextTurnAt = at
}

/** Whether `at` has passed. If not, schedules a turn for that time. */
export function isDueOrScheduleTurn(step: Step, at: number): boolean {
  if (step.now < at) scheduleTurn(step, at)
  return step.now >= at
}

/** The current counts of kids, orders and connections, cached within the step. */
export function poolSnapshot(step: Step): PoolSnapshot {
  step.cachedSnapshot ??= takePoolSnapshot(step.state)
  return step.cachedSnapshot
}
