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
export function startAnswerTimeout(
  order: Order,
  { timeouts }: Pick<Kid, 'timeouts'>,
  now: number,
): void {
  order.at = now
  order.due = now + timeouts.answerMs
}

/**
 * Postpones all deadlines of a kid that could not run for the last `pausedMs`. A timeout that
 * started within that period is extended only by the part that it has lost.
 */
export function postponeDeadlines(
  { ending }: State,
  kid: Kid,
  pausedMs: number,
  now: number,
): void {
  kid.creditedPauseMs += pausedMs
  const lostSince = (startedAt: number) => Math.max(0, Math.min(pausedMs, now - startedAt))
  // Never extend past the deadline of a stop.
  kid.deadline = Math.max(
    kid.deadline,
    Math.min(kid.deadline + lostSince(kid.since), ending.stopBy),
  )
  if (kid.order !== undefined && kid.order.due !== never) kid.order.due += lostSince(kid.order.at)
  for (const hold of kid.holds) hold.due += lostSince(hold.since)
  if (kid.ping !== undefined) kid.ping.since += lostSince(kid.ping.since)
}

/**
 * Credits a kid with the time that it waited for a CPU since the last call, minus any pause that
 * was already credited.
 */
export function creditCpuStarvation(state: State, kid: Kid, starvedMs: number, now: number): void {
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
  if (now - Math.min(state.due, state.nextBlockedCheckAt) < suspendThresholdMs) return
  const { lastStep, wokeAt } = state
  state.wokeAt = now
  const suspendedMs =
    (now - lastStep) * (lastStep - wokeAt < suspendThresholdMs ? 1 - minClockRate : 1)
  state.ending.stopBy += suspendedMs
  for (const kid of state.kids.values()) postponeDeadlines(state, kid, suspendedMs, now)
}
