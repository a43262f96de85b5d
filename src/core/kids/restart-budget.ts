/**
 * Restart backoff for kids that keep failing, either before they are up or by misbehaving later.
 */

import type { KidNumber } from '../id-types.js'

/** How many deaths within the window use up the budget (systemd allows 5 starts in 10 s). */
const maxDeathsPerWindow = 5
const deathWindowMs = 10_000
/** The backoff starts at the minimum, and doubles up to the maximum. */
export const minSpawnBackoffMs = 1_000
const maxSpawnBackoffMs = 30_000

/** Recent deaths and the current backoff. Timestamps are on the parent's monotonic clock. */
interface RestartBudget extends ReturnType<typeof newRestartBudget> {}

/** Creates an unused budget. */
export function newRestartBudget() {
  return {
    /** The times of the deaths within the window. */
    deaths: [] as number[],
    /** The length of the current or last backoff; 0 while kids are healthy. */
    backoffMs: 0,
    /** No spawn before this time. */
    backoffUntil: Number.NEGATIVE_INFINITY,
  }
}

/**
 * The budget for kids that come up and then misbehave. Coming up does not reset it: only an
 * accepted connection does, by a kid spawned after the last backoff began.
 */
interface MisbehaviorBudget extends ReturnType<typeof newMisbehaviorBudget> {}

/** Creates an unused fault budget. `firstNewKid` is the first kid spawned after the backoff. */
export function newMisbehaviorBudget() {
  return { ...newRestartBudget(), firstNewKid: 0 as KidNumber }
}

/**
 * Records the death of a kid that misbehaved after it was up. `nextKid` is the number of the next
 * kid. Returns the same as `recordEarlyDeath`.
 */
export function recordMisbehavior(
  faults: MisbehaviorBudget,
  nextKid: KidNumber,
  now: number,
): number {
  // Without traffic no accept can reset the budget, so it expires.
  if (faults.backoffMs > 0 && now > faults.backoffUntil + maxSpawnBackoffMs) resetBudget(faults)
  const backoffMs = recordEarlyDeath(faults, now)
  if (backoffMs > 0) faults.firstNewKid = nextKid
  return backoffMs
}

/**
 * Records the death of a kid that was not up yet, and returns the backoff that starts now. Returns
 * 0 if the budget is not used up, or during a backoff: kids that were spawned together die
 * together, and count as one failure.
 */
export function recordEarlyDeath(
  budget: RestartBudget,
  now: number,
  maxBackoffMs = maxSpawnBackoffMs,
): number {
  budget.deaths = budget.deaths.filter((at) => at > now - deathWindowMs)
  budget.deaths.push(now)
  if (now < budget.backoffUntil) return 0
  if (budget.backoffMs === 0 && budget.deaths.length < maxDeathsPerWindow) return 0
  budget.backoffMs =
    budget.backoffMs === 0 ? minSpawnBackoffMs : Math.min(maxBackoffMs, budget.backoffMs * 2)
  budget.backoffUntil = now + budget.backoffMs
  return budget.backoffMs
}

/** Whether one more death may begin a backoff. */
export function mayBackOffAtNextDeath({ backoffMs, deaths }: RestartBudget, now: number): boolean {
  const oldestCountedAt = deaths.at(1 - maxDeathsPerWindow) ?? Number.NEGATIVE_INFINITY
  return backoffMs > 0 || oldestCountedAt > now - deathWindowMs
}

/** Backs off at once, as if the budget were used up. */
export function beginBackoff(budget: RestartBudget, now: number): void {
  budget.backoffMs = minSpawnBackoffMs
  budget.backoffUntil = now + minSpawnBackoffMs
}

/** The backoff after this many consecutive failures, for a caller that counts them itself. */
export function spawnBackoffAfter(failures: number): number {
  return Math.min(maxSpawnBackoffMs, minSpawnBackoffMs * 2 ** (failures - 1))
}

/** Resets a budget once a kid has come up or, for the fault budget, has accepted a connection. */
export function resetBudget(budget: RestartBudget): void {
  budget.deaths = []
  budget.backoffMs = 0
  budget.backoffUntil = Number.NEGATIVE_INFINITY
}
