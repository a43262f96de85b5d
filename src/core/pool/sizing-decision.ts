/** Decides what a turn does about the size of the pool. Pure. */

import type { PoolNeed } from './pool.js'

/** Why a pool that lacks idle kids does not get another. */
export type GrowthObstacle =
  | 'load' // another kid would not help, or the sample that would show it is due
  | 'surplus' // surplus kids can return to service instead
  | 'cores' // kids with one slot already keep all cores busy
  | 'tasks' // `ulimit -u` or `pids.max`
  | 'memory'

export interface SizingFacts {
  readonly need: PoolNeed
  /** Failed starts or crashes forbid a spawn for now. */
  readonly isBackingOff: boolean
  /** The needed kid must wait for others to start or exit: see spawn-throttle.ts. */
  readonly isThrottled: boolean
  readonly obstacle: GrowthObstacle | undefined
}

/** With `maintain`, no kid is due, so the pool may retire one. */
export type SizingAction = 'back off' | 'throttle' | 'spawn' | 'maintain'

export function decideSizing(facts: SizingFacts): SizingAction {
  if (facts.isBackingOff) return 'back off'
  if (facts.need !== 'kid') return 'maintain'
  if (facts.isThrottled) return 'throttle'
  return facts.obstacle === undefined ? 'spawn' : 'maintain'
}
