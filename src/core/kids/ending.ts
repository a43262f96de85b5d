/**
 * Decides how a kid has ended. The backoff, the counters, the log, the health and the events all
 * read this one result.
 */

import type { KidEnding } from '../events.js'
import type { State } from '../state.js'
import type { Kid } from './kid-record.js'
import { hasReachedLimit } from './recycling.js'

/** What the parent knows about the exit of a process. */
export interface ExitStatus {
  readonly code: number | null
  /** The process has ended by a signal that it was sent on purpose. */
  readonly wasRequested?: boolean
}

/** Classifies the exit of a kid whose record still exists. */
export function classifyEnding(state: State, kid: Kid, exit: ExitStatus): KidEnding {
  const { phase, settings, pool } = state
  const failure = hasBeenUp(kid) ? 'crashed' : 'startFailed'
  // A stop does not send `leave` to a kid that is already draining, but wants its exit too.
  const isWanted = kid.isExitExpected || (phase !== 'running' && kid.announcedLeaving)
  if (kid.killReason !== undefined)
    return isWanted || kid.killReason === 'failed reload' ? 'requested' : failure
  if (kid.wasAskedToExit && !hasBeenUp(kid)) return 'startFailed'
  if (exit.wasRequested) return 'requested'
  if (exit.code !== 0) return failure
  // A kid on its last job may exit before it is sent `leave`.
  if (isWanted || hasReachedLimit(kid)) return 'requested'
  // A job may do all its work, and call `process.exit()`, while its module is still loading.
  const isJob = !settings.hasClients && (pool.hasEverBeenUp || settings.autoRestart !== 'on')
  return hasBeenUp(kid) || isJob ? 'finished' : 'startFailed'
}

/** Whether an ending counts as a crash in the status, the metrics and the event `crash`. */
export function isFailure(ending: KidEnding): ending is 'startFailed' | 'crashed' {
  return ending === 'startFailed' || ending === 'crashed'
}

/** Whether a kid is up, or was before it began to exit. */
export function hasBeenUp({ slots }: Pick<Kid, 'slots'>): boolean {
  return slots > 0
}
