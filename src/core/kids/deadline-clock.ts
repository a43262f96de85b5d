/**
 * Postpones a kid's deadlines for the time in which it could not run through no fault of its own.
 */

import type { State } from '../state.js'
import type { Kid, Order } from './kid-record.js'

/** If a step comes this late, the parent is assumed to have been suspended. */
const suspendThresholdMs = 100

/**
 * At least this fraction of the time always counts. Kids that all spin starve each other of CPU,
 * and a parent that is delayed repeatedly must still kill them eventually.
 */
const minClockRate = 0.1

const never = Number.POSITIVE_INFINITY

/** Starts the timeout for the answer to an order. */
export function startOrderTimeout(
  order: Order,
  { timeouts }: Pick<Kid, 'timeouts'>,
  now: number,
): void {
  order.timeoutStartedAt = now
  order.dueAt = now + timeouts.orderTimeoutMs
}

/**
 * Postpones all deadlines of a kid that could not run for the last `pausedMs`. A timeout that
 * started within that period is extended only by the part that it has lost.
 */
export function postponeDeadlines(
  { shutdown }: State,
  kid: Kid,
  pausedMs: number,
  now: number,
): void {
  kid.creditedPauseMs += pausedMs
  const pausedMsSince = (startedAt: number) => Math.max(0, Math.min(pausedMs, now - startedAt))
  // Never extend past the deadline of a stop.
  kid.deadline = Math.max(
    kid.deadline,
    Math.min(kid.deadline + pausedMsSince(kid.since), shutdown.stopBy),
  )
  if (kid.order !== undefined && kid.order.dueAt !== never)
    kid.order.dueAt += pausedMsSince(kid.order.timeoutStartedAt)
  for (const hold of kid.activeBatches) hold.dueAt += pausedMsSince(hold.startedAt)
  if (kid.ping !== undefined) kid.ping.timeoutStartedAt += pausedMsSince(kid.ping.timeoutStartedAt)
}

/**
 * Credits a kid with the time that it waited for a CPU since the last call, minus any pause that
 * was already credited.
 */
export function extendDeadlinesForCpuWait(
  state: State,
  kid: Kid,
  starvedMs: number,
  now: number,
): void {
  const maxCreditMs = (now - kid.starvationCheckedAt) * (1 - minClockRate)
  const creditMs = Math.min(starvedMs, maxCreditMs) - kid.creditedPauseMs
  if (creditMs > 0) postponeDeadlines(state, kid, creditMs, now)
  kid.starvationCheckedAt = now
  kid.creditedPauseMs = 0
}

/**
 * Detects that the parent, and probably its kids, were suspended since the last step (SIGSTOP to
 * the group, a frozen container), and postpones all deadlines. Call this at the start of a step.
 */
export function compensateForSuspend(state: State, now: number): void {
  if (now - Math.min(state.nextTurnAt, state.nextBlockedCheckAt) < suspendThresholdMs) return
  const { lastStepAt, wokeAt } = state
  state.wokeAt = now
  // The kids may be continued a moment after the parent, and clients have waited for it too.
  state.overload.unattendedSince = undefined
  const suspendedMs =
    (now - lastStepAt) * (lastStepAt - wokeAt < suspendThresholdMs ? 1 - minClockRate : 1)
  state.shutdown.stopBy += suspendedMs
  for (const kid of state.kids.values()) postponeDeadlines(state, kid, suspendedMs, now)
}
