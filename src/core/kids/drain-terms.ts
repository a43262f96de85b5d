/** Derives from the state what a kid must know about its drain. */

import type { DrainTerms } from '../../protocol/commands.js'
import type { State } from '../state.js'
import type { Kid } from './kid-record.js'

/** After a turn: whether any terms may matter. Asking for them costs 20 ns per kid. */
export function isDrainingOrStopping({ hasDrainingKids, shutdown }: State): boolean {
  return hasDrainingKids || shutdown.isInterrupted || Number.isFinite(shutdown.stopBy)
}

/**
 * Undefined for a kid that serves while nobody waits for its exit. `deadline.at` is on the core's
 * clock.
 */
export function drainTermsOf({ shutdown, settings }: State, kid: Kid): DrainTerms | undefined {
  const { isExitAwaited, isExpedited, drainTimeoutMs, deadline: at } = kid
  const { isInterrupted } = shutdown
  const isStopping = Number.isFinite(shutdown.stopBy) && !shutdown.isOnlyHandover
  if (!(kid.stage === 'leaving' || isStopping || isInterrupted || isExitAwaited)) return undefined
  const flags = { isStopping, isInterrupted, isExitAwaited, isExpedited }
  if (drainTimeoutMs === undefined || kid.deadlineReason !== 'stop timeout' || !Number.isFinite(at))
    return flags
  const timeoutMs = isStopping ? settings.stopTimeout : drainTimeoutMs
  return { ...flags, deadline: { at, timeoutMs } }
}
