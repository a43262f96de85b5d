/** Decides how many waiting connections the parent accepts and closes. */

import { needsBacklogLength } from '../state.js'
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
