/**
 * The pool of a server with `schedule`. It is empty between runs, and a run is one kid that is
 * never replaced. The wall clock is not the core's concern: features/operations/schedule sends
 * `run`.
 */

import { addKid } from '../kids/stages.js'
import { drainAllReplacedKids } from '../rollout/rollout.js'
import type { CoreSettings } from '../settings.js'
import type { Step } from '../step.js'

/** Spawns the kid of a run, unless any process of the previous run is left. */
export function beginScheduledRun(step: Step): void {
  const { phase, settings, kids } = step.state
  if (!settings.isScheduled || phase !== 'running' || kids.size > 0) return
  const { number, index, generation, isPrimary } = addKid(step)
  step.effects.push({ type: 'spawn', kid: number, index, generation, isPrimary })
}

/** A limit such as `maxRss` ends the run, because a successor would repeat its work. */
export function superviseScheduledRun(step: Step): void {
  drainAllReplacedKids(step)
}

/** Makes a new generation current for the next run. A run in progress is left alone. */
export function reloadBetweenRuns({ state, effects }: Step, settings: CoreSettings): void {
  if (state.phase === 'parked') state.phase = 'running'
  if (state.phase !== 'running') return
  const generation = ++state.generations.last
  state.generations.current = generation
  state.settings = settings
  effects.push({ type: 'reloaded', generation, check: { skipReason: 'notRequested' } })
}
