/**
 * Postpones a kid's deadlines for the time in which it could not run through no fault of its own.
 */

import type { State } from '../scoreboard.js'
import type { Kid, Order } from './kid-record.js'

/** If a step comes this late, the parent is assumed to have been suspended. */
const oversleep = 100

/**
 * At least this fraction of the time always counts. Kids that all spin starve each other of CPU,
 * and a parent that is delayed repeatedly must still kill them eventually.
 */
const leastShare = 0.1

const never = Number.POSITIVE_INFINITY

/** Starts the timeout for the answer to an order. */
export function awaitAnswer(order: Order, { patience }: Pick<Kid, 'patience'>, now: number): void {
  order.at = now
  order.due = now + patience.answer
}

/**
 * Postpones all deadlines of a kid that could not run for the last `pausedMs`. A timeout that
 * started within that period is extended only by the part that it has lost.
 */
export function standStill({ ending }: State, kid: Kid, time: number, now: number): void {
  kid.stood += time
  const since = (begun: number) => Math.max(0, Math.min(time, now - begun))
  // Never extend past the deadline of a stop.
  kid.deadline = Math.max(kid.deadline, Math.min(kid.deadline + since(kid.since), ending.stopBy))
  if (kid.order !== undefined && kid.order.due !== never) kid.order.due += since(kid.order.at)
  for (const hold of kid.holds) hold.due += since(hold.since)
  if (kid.ping !== undefined) kid.ping.since += since(kid.ping.since)
}

/**
 * Credits a kid with the time that it waited for a CPU since the last call, minus any pause that
 * was already credited.
 */
export function starve(state: State, kid: Kid, time: number, now: number): void {
  const most = (now - kid.clockedAt) * (1 - leastShare)
  const more = Math.min(time, most) - kid.stood
  if (more > 0) standStill(state, kid, more, now)
  kid.clockedAt = now
  kid.stood = 0
}

/**
 * Detects that the parent, and probably its kids, were suspended since the last step (SIGSTOP to
 * the group, a frozen container), and postpones all deadlines. Call this at the start of a step.
 */
export function noteSleep(state: State, now: number): void {
  if (now - Math.min(state.due, state.nextLook) < oversleep) return
  const { lastStep, wokeAt } = state
  state.wokeAt = now
  const slept = (now - lastStep) * (lastStep - wokeAt < oversleep ? 1 - leastShare : 1)
  state.ending.stopBy += slept
  for (const kid of state.kids.values()) standStill(state, kid, slept, now)
}
