/**
 * The reply to HAProxy's agent-check: the server's weight, and whether it should get connections at
 * all.
 */

import type { StatusCollector } from './collector.js'

/** The keywords come from HAProxy's documentation of agent-check. */
export function agentCheckReply(collector: StatusCollector): string {
  const state = collector.server.parent?.state
  const unreadyReason = collector.unreadyReason()
  if (state === undefined || unreadyReason === 'is starting') return 'down\n'
  if (state.phase === 'parked') return 'maint\n'
  // With `drain`, connections that HAProxy has already opened are served to completion.
  if (state.phase !== 'running' || unreadyReason !== undefined) return 'drain\n'
  return `up ready ${collector.balancerWeight.weightPercent}%\n`
}
