/** Puts a state into the middle of a rollout, for tests that do not run the steps before it. */

import { type Canary, newCanary } from '../../../src/core/rollout/canary-record.js'
import { newRollout, type Rollout } from '../../../src/core/rollout/rollout-record.js'
import { emptyReleaseStats, type ResponseCounts } from '../../../src/core/rollout/verdict.js'
import type { State } from '../../../src/core/state.js'

/** By default, the rollout is that of the current generation, and has no check. */
export function setRollout(state: State, changes: Partial<Rollout> = {}): void {
  const { settings, generations } = state
  const previousGeneration = { generation: 1, settings }
  const plan = {
    generation: generations.current,
    settings,
    previousGeneration,
    canary: undefined,
    checkResult: { skipReason: 'notRequested' } as const,
  }
  state.rollout = { ...newRollout({ ...plan, drainsFirst: false }), ...changes }
}

/** Begins a check of generation 2. */
export function setCanary(state: State, durationMs = 0, changes: Partial<Rollout> = {}): Canary {
  const canary = newCanary(durationMs, 0)
  setRollout(state, { generation: 2, phase: 'checking', canary, ...changes })
  return canary
}

/** The counts of a release that has answered `requests` requests, `failed` of them badly. */
export function responseCounts(
  requests: number,
  failed = 0,
  changes: Partial<ResponseCounts> = {},
): ResponseCounts {
  const { crashes: _, ...none } = emptyReleaseStats
  return { ...none, requests, succeeded: requests - failed, failed, ...changes }
}
