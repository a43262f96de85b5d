/**
 * The attempts of a server's first start. Until a kid has been up, failed kids are not replaced one
 * by one: if all initial kids fail, so would the next. The attempt fails as a whole instead.
 */

import { resetBudget, spawnBackoffAfter } from '../kids/restart-budget.js'
import type { State } from '../state.js'
import type { Step } from '../step.js'
import { abortStartup } from '../stopping.js'
import { doesAppFork } from '../units/members.js'

/** How often the first kid is tried, without a pause, if it starts alone. */
const maxSingleKidAttempts = 3

/** How many pauses may be shorter than the usual first one. pm2 gives up after that many. */
const maxShortRetryDelays = 15

/**
 * Ends a failed attempt, and begins the next one or gives up. Returns whether kids may be spawned.
 * Call this in each turn until a kid has been up.
 */
export function superviseFirstStart(step: Step, backlogLengths: readonly number[]): boolean {
  const { state, now, effects } = step
  const { pool, settings, counters, kids } = state
  if (hasKidToSpawn(state)) return true
  if (kids.size > 0) return false
  const failures = ++pool.failedAttempts
  const retriesForever = settings.retriesStart || pool.hasRunWithoutPort
  if (!retriesForever && failures >= maxStartAttempts(state)) {
    abortStartup(step, backlogLengths)
    return false
  }
  pool.initialKidsLeft = settings.startKids
  pool.spawnsBeforeAttempt = counters.spawns
  resetBudget(pool.budget)
  if (retriesForever) {
    const retryInMs = retryDelayMs(settings.retryDelay, failures)
    pool.budget.backoffUntil = now + retryInMs
    effects.push({ type: 'startFailed', retryInMs })
  }
  return true
}

/** The retries never end, so a tiny `retryDelay` must not let a broken app keep a CPU busy. */
function retryDelayMs(retryDelay: number, failures: number): number {
  if (!Number.isFinite(retryDelay)) return spawnBackoffAfter(failures)
  return failures > maxShortRetryDelays ? Math.max(retryDelay, spawnBackoffAfter(1)) : retryDelay
}

/** Whether the current attempt has yet to spawn a kid. */
function hasKidToSpawn({ pool, settings, counters, rollout }: State): boolean {
  if (pool.initialKidsLeft === 0) return false
  // A reload brings its own first kid. If that fails too, the reload is canceled.
  if (!settings.startsFirstKidAlone || rollout !== undefined) return true
  return counters.spawns === pool.spawnsBeforeAttempt
}

/** Kids that start together are several tries already, and so are the workers of a unit. */
function maxStartAttempts(state: State): number {
  const { startsFirstKidAlone, autoRestart } = state.settings
  return startsFirstKidAlone && autoRestart !== 'off' && !doesAppFork(state)
    ? maxSingleKidAttempts
    : 1
}
