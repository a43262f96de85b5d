/** Recognizes an app that runs without ever listening, such as a bot, and so never comes up. */

import type { KidEnding } from '../events.js'
import type { Kid } from '../kids/kid-record.js'
import type { Step } from '../step.js'
import { isClusterWorker } from '../units/members.js'

/** An app that has run this long without a port may have been doing its work. */
const minPortlessRunMs = 10_000

/**
 * Call this for each reaped kid. After such a run, the attempts of the first start never end, and
 * their pauses begin anew. With `listen` or `readyTimeout`, the user has said that the app listens.
 */
export function recordExitInFirstStart({ state, now }: Step, kid: Kid, ending: KidEnding): void {
  const { pool, settings, listeners } = state
  if (pool.hasEverBeenUp || ending !== 'startFailed' || isClusterWorker(kid)) return
  const mayHaveNoPort =
    settings.runsApp &&
    settings.appsCallListen &&
    !Number.isFinite(settings.readyTimeout) &&
    !listeners.some(({ open }) => open)
  if (!mayHaveNoPort || !settings.retriesPortlessApp || settings.autoRestart === 'off') return
  if (now - kid.spawnedAt < minPortlessRunMs * settings.timeScale) return
  pool.hasRunWithoutPort = true
  pool.failedAttempts = 0
}
