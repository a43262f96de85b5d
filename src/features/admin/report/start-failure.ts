/** Decides whether a running server has no kid and cannot start one. Pure. */

import { isInCrashLoop } from '../../../core/pool/crash-loop.js'
import { mustKeepFirstIndex } from '../../../core/pool/pool.js'
import { rolloutChangingPool } from '../../../core/rollout/rollout-record.js'
import type { KidView, StateView } from '../../../core/state-view.js'
import { canServe } from '../../../core/units/members.js'

/** An app has no `readyTimeout` by default, and may wait for its database forever. */
const maxStartupMs = 10_000

/** `waitingCount` is the number of connections in the backlogs. */
export function isPoolFailingToStart(state: StateView, waitingCount: number, now: number): boolean {
  const { phase, pool, settings } = state
  const isRelevant = (kid: KidView) =>
    kid.stage !== 'up' || canServe(kid) || state.listeners.length === 0
  const kids = [...state.kids.values()].filter(isRelevant)
  if (phase !== 'running' || kids.some(({ stage }) => stage === 'up')) return false
  const startingKids = kids.filter(({ stage }) => stage === 'pending')
  // With `reloadStep: 0`, a reload has no kid for as long as the app takes to start.
  const isStuck = startingKids.some(({ since }) => now - since > maxStartupMs)
  if (isStuck && rolloutChangingPool(state) === undefined) return true
  if (now < pool.misbehaviorBudget.backoffUntil) return true
  if (now < pool.crashLoop.restartAt && isInCrashLoop(pool.crashLoop, now)) return true
  // The list of deaths is cleared as soon as a kid comes up.
  if (pool.budget.deaths.length === 0) return false
  // An on-demand pool retries only when a client arrives, and gets no clients while it reports not
  // ready.
  return mustKeepFirstIndex(settings) || waitingCount > 0 || now < pool.budget.backoffUntil
}
