/** The context of one step. `step` in round.ts creates it and passes it to every handler. */

import { type Census, takeCensus } from './census.js'
import type { Effect } from './events.js'
import type { State } from './state.js'

/** The context for handling one event. */
export interface Step {
  readonly state: State
  /** The current time, in monotonic milliseconds. */
  readonly now: number
  /** The effects for the parent to perform, in order. */
  readonly effects: Effect[]
  /** When the next turn is needed for anything other than a kid's deadline. */
  wakeAt: number
  /** The cached census. Cleared when a kid is added, changes stage or gets an order. */
  census: Census | undefined
}

/** Creates an empty step. */
export function newStep(state: State, now: number): Step {
  return { state, now, effects: [], wakeAt: Number.POSITIVE_INFINITY, census: undefined }
}

/** Schedules a turn no later than `at`. The request must be repeated in every turn. */
export function scheduleTurn(step: Step, at: number): void {
  if (at < step.wakeAt) step.wakeAt = at
}

/** The current counts of kids, orders and connections, cached within the step. */
export function census(step: Step): Census {
  step.census ??= takeCensus(step.state)
  return step.census
}
