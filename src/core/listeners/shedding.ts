/** Decides how many waiting connections the parent accepts and closes. */

import { replacesInPlace } from '../rollout/strategies.js'
import { needsBacklogLength, type State } from '../state.js'
import type { Step } from '../step.js'
import { countExpiredConnections, maxShedPerTurn } from './overload.js'

/**
 * Sheds up to `overCapacity` connections: all with `overload: 'abrupt'`, else those older than
 * shedAfter.
 */
export function shedConnections(
  step: Step,
  backlogLengths: readonly number[],
  unservedCounts: readonly number[],
  overCapacity: number,
): void {
  const { state, now, effects } = step
  let remainingCount = Math.max(0, overCapacity)
  state.listeners.forEach((listener, number) => {
    if (!needsBacklogLength(state, number, now)) return
    const max = Math.min(remainingCount, unservedCounts[number] ?? 0)
    const expiredCount = countExpiredConnections(
      step,
      listener,
      Math.max(0, backlogLengths[number] ?? 0),
    )
    const wantedCount = state.settings.overload === 'abrupt' ? max : Math.min(expiredCount, max)
    const count = Math.min(wantedCount, maxShedPerTurn)
    if (count <= 0) return
    remainingCount -= count
    effects.push({ type: 'shedConnections', listener: number, count }, { type: 'again' })
  })
}

/**
 * Whether `shedAfter` holds although kids are starting, because they replace others or follow a
 * failed start. Clients do wait for the first start, for a healthy pool that grows, and for a kid
 * that is replaced in place.
 */
export function isWaitingForReplacements({ kids, pool, settings }: State): boolean {
  if (!pool.hasEverBeenUp || replacesInPlace(settings)) return false
  const hasFailedStart = pool.budget.deaths.length > 0
  for (const { stage, enlargesPool } of kids.values())
    if (stage === 'pending' && (hasFailedStart || !enlargesPool)) return true
  return false
}
