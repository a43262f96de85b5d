/**
 * The reply to HAProxy's agent-check: the server's weight, and whether it should get connections at
 * all.
 */

import type { Collected } from './collected.js'

/** The keywords come from HAProxy's documentation of agent-check. */
export function agentLine(collected: Collected): string {
  const state = collected.server.parent?.state
  const why = collected.whyUnready()
  if (state === undefined || why === 'is starting') return 'down\n'
  if (state.phase === 'parked') return 'maint\n'
  // With `drain`, connections that HAProxy has already opened are served to completion.
  if (state.phase !== 'running' || why !== undefined) return 'drain\n'
  return `up ready ${collected.share.percent}%\n`
}
