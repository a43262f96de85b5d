/**
 * Restart backoff for kids that keep failing, either before they are up or by misbehaving later.
 */

import type { KidNumber } from '../numbers.js'

/** How many deaths within the window use up the budget (systemd allows 5 starts in 10 s). */
const deathsAllowed = 5
const window = 10_000
/** The backoff starts at the minimum, and doubles up to the maximum. */
export const firstRest = 1_000
const longestSpawnRest = 30_000

/** Recent deaths and the current backoff. Timestamps are on the parent's monotonic clock. */
export interface RestartBudget extends ReturnType<typeof newRestartBudget> {}

/** Creates an unused budget. */
export function newRestartBudget() {
  return {
    /** The times of the deaths within the window. */
    deaths: [] as number[],
    /** The length of the current or last backoff; 0 while kids are healthy. */
    rest: 0,
    /** No spawn before this time. */
    restUntil: Number.NEGATIVE_INFINITY,
  }
}

/**
 * The budget for kids that come up and then misbehave. Coming up does not reset it: only an
 * accepted connection does, by a kid spawned after the last backoff began.
 */
export interface Faults extends ReturnType<typeof noFaults> {}

/** Creates an unused fault budget. `firstNewKid` is the first kid spawned after the backoff. */
export function noFaults() {
  return { ...newRestartBudget(), newFrom: 0 as KidNumber }
}

/**
 * Records the death of a kid that misbehaved after it was up. `nextKid` is the number of the next
 * kid. Returns the same as `recordEarlyDeath`.
 */
export function noteFault(faults: Faults, next: KidNumber, now: number): number {
  // Without traffic no accept can reset the budget, so it expires.
  if (faults.rest > 0 && now > faults.restUntil + longestSpawnRest) noteUp(faults)
  const rest = noteEarlyDeath(faults, now)
  if (rest > 0) faults.newFrom = next
  return rest
}

/**
 * Records the death of a kid that was not up yet, and returns the backoff that starts now. Returns
 * 0 if the budget is not used up, or during a backoff: kids that were spawned together die
 * together, and count as one failure.
 */
export function noteEarlyDeath(
  budget: RestartBudget,
  now: number,
  longest = longestSpawnRest,
): number {
  budget.deaths = budget.deaths.filter((at) => at > now - window)
  budget.deaths.push(now)
  if (now < budget.restUntil) return 0
  if (budget.rest === 0 && budget.deaths.length < deathsAllowed) return 0
  budget.rest = budget.rest === 0 ? firstRest : Math.min(longest, budget.rest * 2)
  budget.restUntil = now + budget.rest
  return budget.rest
}

/** Resets a budget once a kid has come up or, for the fault budget, has accepted a connection. */
export function noteUp(budget: RestartBudget): void {
  budget.deaths = []
  budget.rest = 0
  budget.restUntil = Number.NEGATIVE_INFINITY
}
