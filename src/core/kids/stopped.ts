/** Kids that SIGSTOP or a debugger has stopped. The parent checks those that owe an answer. */

import type { Step } from '../step.js'
import type { Kid } from './kid-record.js'
import { killKid } from './leaving.js'

/**
 * A stopped kid does not hang, so `hangTimeout` stands still: somebody may be about to continue it.
 * But unless a debugger holds it, it is replaced when clients wait that no other kid can take.
 */
export function onStopped(step: Step, kid: Kid, isDebugged: boolean): void {
  const { state, now } = step
  const { ping, order, patience } = kid
  if (ping !== undefined) ping.since = now
  if (isDebugged || kid.stage !== 'up' || kid.inspectedAt !== undefined) return
  const orderedAt = order === undefined || order.isStanding ? now : order.at
  const owedFor = now - Math.min(orderedAt, ping?.sentAt ?? now)
  const waitedFor = now - (state.overload.unattendedSince ?? now)
  // Only half, because other kids were ordered first. Less would count a short burst of clients.
  if (owedFor < patience.answer || waitedFor < patience.answer / 2) return
  const detail = `did not answer within ${patience.answer} ms, and no other kid can accept connections`
  killKid(step, kid, 'accept timeout', detail)
}
