/** Decides whether a running server has no kid and cannot start one. Pure. */

import type { Kid } from '../../../core/kids/kid-record.js'
import { keepsZero } from '../../../core/pool/pool.js'
import type { State } from '../../../core/scoreboard.js'
import { canServe } from '../../../core/units/members.js'

/** A program has no `readyTimeout` by default, and may wait for its database for ever. */
const maxStartMs = 10_000

/** `waiting` is the number of connections in the backlogs. */
export function isFailing(state: State, waiting: number, now: number): boolean {
  const { phase, pool, settings, generations } = state
  const isOfUse = (kid: Kid) => kid.stage !== 'up' || canServe(kid) || state.listeners.length === 0
  const kids = [...state.kids.values()].filter(isOfUse)
  if (phase !== 'running' || kids.some(({ stage }) => stage === 'up')) return false
  const starting = kids.filter(({ stage }) => stage === 'pending')
  // With `reloadStep: 0` a reload has a gap, however long the app takes to start.
  const isStuck = starting.some(({ since }) => now - since > maxStartMs)
  if (isStuck && generations.reload === undefined) return true
  if (now < pool.faults.restUntil) return true
  // These deaths are forgotten as soon as a kid comes up.
  if (pool.budget.deaths.length === 0) return false
  // An on-demand pool tries again only for a client, and gets none while it is not ready.
  return keepsZero(settings) || waiting > 0 || now < pool.budget.restUntil
}
