/** Handles kids that are paused by SIGSTOP or a debugger while they owe an answer. */

import { blocksClientsInDrain } from '../../protocol/drain-deadline.js'
import type { State } from '../state.js'
import type { Step } from '../step.js'
import type { Kid, Order } from './kid-record.js'
import { killForMissedOrder, killKid } from './termination.js'

/**
 * A stopped kid is not blocked, and may be continued at any moment, so `hangTimeout` is paused. But
 * unless a debugger is attached, the kid is killed if clients are waiting that no other kid can
 * take.
 */
export function onKidSuspended(step: Step, kid: Kid, isDebugged: boolean): void {
  const { state, now } = step
  const { ping, order, timeouts } = kid
  if (ping !== undefined) ping.timeoutStartedAt = now
  if (isDebugged || kid.stage !== 'up' || kid.inspectedAt !== undefined) return
  if (order !== undefined && hasMissedUserTimeout(kid, order, now)) {
    killForMissedOrder(step, kid, order)
    return
  }
  const orderedAt = order === undefined || order.isStanding ? now : order.timeoutStartedAt
  const unansweredMs = now - Math.min(orderedAt, ping?.sentAt ?? now)
  const clientWaitMs = now - (state.overload.unattendedSince ?? now)
  const timeoutMs = suspensionTimeoutMs(state, kid)
  // Clients need to wait only half the timeout, because other kids were ordered first. With less, a
  // short burst would trigger the kill.
  if (unansweredMs < timeoutMs || clientWaitMs < timeouts.orderTimeoutMs / 2) {
    reportSparedKid(step, kid)
    return
  }
  const detail = `did not answer within ${timeoutMs} ms, and no other kid can accept connections`
  killKid(step, kid, 'accept timeout', detail)
}

/** Some orders spare a blocked kid from a timeout that the user has set, but not a stopped one. */
function hasMissedUserTimeout({ timeouts }: Kid, order: Order, now: number): boolean {
  if (!order.sparesBlockedKid || timeouts.mayMissOrderTimeout) return false
  return now - order.timeoutStartedAt >= timeouts.orderTimeoutMs
}

/**
 * One copy never has another kid beside it, and its memory may be the only one. So it has as long
 * as if it were blocked.
 */
function suspensionTimeoutMs({ settings }: State, { timeouts }: Kid): number {
  const { orderTimeoutMs, hangTimeoutMs, mayMissOrderTimeout, mayExceedHangTimeout } = timeouts
  if (!blocksClientsInDrain(settings) || !mayMissOrderTimeout) return orderTimeoutMs
  return mayExceedHangTimeout ? Number.POSITIVE_INFINITY : hangTimeoutMs
}

/** Reports once that `acceptTimeout` or `hangTimeout` has passed without a kill. */
function reportSparedKid({ now, effects }: Step, { number, ping, order, timeouts }: Kid): void {
  if (ping === undefined || ping.isSuspensionLogged) return
  const isOrderOverdue = now - (order?.timeoutStartedAt ?? now) >= timeouts.orderTimeoutMs
  const isHangOverdue = now - ping.sentAt >= timeouts.hangTimeoutMs
  if (!(isOrderOverdue && timeouts.mayMissOrderTimeout) && !isHangOverdue) return
  ping.isSuspensionLogged = true
  effects.push({ type: 'suspended', kid: number })
}
