/** Queries about the primary and the workers of a unit. */

import type { Kid } from '../kids/kid-record.js'
import { isExiting } from '../kids/kid-states.js'
import type { State } from '../state.js'
import type { HasKids, KidView, StateView } from '../state-view.js'

export function isClusterWorker(kid: KidView): boolean {
  return kid.workerOf !== undefined
}

export function isInClusterUnit(kid: KidView): boolean {
  return kid.unit !== undefined || kid.workerOf !== undefined
}

/** False for a unit's process that has no listener, such as most primaries and job workers. */
export function canServe(kid: KidView): boolean {
  return !isInClusterUnit(kid) || kid.servedListeners?.size !== 0
}

/** The kids that are up. A unit counts once, as its primary. */
export function listUpKids({ kids }: HasKids<KidView>): KidView[] {
  return [...kids.values()].filter((kid) => kid.stage === 'up' && !isClusterWorker(kid))
}

/** The workers of a primary. Other kids have none. */
export function workersOf<Record extends KidView>(
  { kids }: HasKids<Record>,
  primary: KidView,
): Record[] {
  if (primary.unit === undefined) return []
  return [...kids.values()].filter(({ workerOf }) => workerOf === primary.number)
}

/** The workers of a primary that are neither draining nor killed. */
export function liveWorkersOf(state: State, primary: Kid): Kid[] {
  return workersOf(state, primary).filter((worker) => !isExiting(worker))
}

/** The highest number of listening workers that any of these kids has. */
export function countServingWorkers(state: StateView, kids: readonly KidView[]): number {
  return Math.max(0, ...kids.map((kid) => workersOf(state, kid).filter(canServe).length))
}

/** A worker's primary, or undefined if that has exited. For any other kid, the kid itself. */
export function primaryOrSelf<Record extends KidView>(
  { kids }: HasKids<Record>,
  kid: Record,
): Record | undefined {
  return kid.workerOf === undefined ? kid : kids.get(kid.workerOf)
}

/** Whether the app of the current generation forks. Then the pool is one unit. */
export function doesAppFork({ generations }: StateView): boolean {
  return generations.forking.includes(generations.current)
}

/**
 * Records that a generation forks. Keeps the previous generation, which a rollback would restore.
 */
export function markGenerationAsForking(
  { generations, pool, rollout }: State,
  generation: number,
): void {
  const { forking, current } = generations
  const isNeeded = (each: number) =>
    each === current || each === rollout?.previousGeneration.generation
  generations.forking = [...new Set([...forking, generation])].filter(isNeeded)
  if (generation === current) pool.initialKidsLeft = 0
}
