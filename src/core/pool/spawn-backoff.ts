/** Decides how long failing kids delay the next spawn. */

import { minSpawnBackoffMs } from '../kids/restart-budget.js'
import { poolSnapshot, type Step } from '../step.js'

/**
 * When the restart backoff ends. If no kid is left serving, the fault backoff is capped at one
 * second, because the next kid may work and clients have no alternative.
 */
export function spawnBackoffEndsAt(step: Step): number {
  const { budget, misbehaviorBudget, lastSpawnAt } = step.state.pool
  if (step.now < budget.backoffUntil) return budget.backoffUntil
  return poolSnapshot(step).stayingCount > 0
    ? misbehaviorBudget.backoffUntil
    : Math.min(misbehaviorBudget.backoffUntil, lastSpawnAt + minSpawnBackoffMs)
}
