/** Decides who gets standing orders: quick kids that are idle, and busy kids. Asked in every round. */

import { type Kid, listensAt } from '../kids/kid-record.js'
import { stateOf } from '../kids/kid-states.js'
import type { State } from '../scoreboard.js'
import { census, type Step } from '../step.js'
import { giveOrder } from './orders.js'

/**
 * How many connections a quick kid gets with one standing order, one after another. With one each, such a kid would wait
 * for its parent between two connections.
 */
const mostAhead = 8
/**
 * A kid is quick if its last connection had a slot for less than this, in milliseconds. So connections at another listener
 * wait for at most 8 such times until a kid is free for them.
 */
export const QUICK = 5

/*
 * Without a standing order, a kid that has finished says so, sleeps, is ordered and wakes, while connections wait. With one,
 * it accepts its next connection at once, and reports the end and the answer together. The order lasts until the kid has
 * accepted as many connections as it asks for, or until it has found nothing.
 *
 * A standing order is no promise: the connection stays in the backlog, and whoever is free first accepts it. So nobody waits
 * for a kid that blocks. Idle kids are ordered as if there were no standing orders. These neither hide an overload nor keep
 * the pool from growing. If a standing order finds nothing, the answer is 0, and nobody is at fault.
 *
 * There are none:
 *   - in the classic round, where every order is waited for;
 *   - if connections may be shed: the parent must know then how many kids have taken from the backlog;
 *   - while kids serve the newest request first, which keeps their slots taken;
 *   - once the server stops or is parked. There is no recall, but `leave` makes a standing order void.
 */
function mayStand({ phase, settings, isNewestFirst }: State): boolean {
  if (isNewestFirst) return false
  const { standingOrders, maxOrders, overload, shedAfter } = settings
  const sheds = overload === 'abrupt' || shedAfter !== Number.POSITIVE_INFINITY
  return standingOrders === 'on' && maxOrders > 1 && !sheds && phase === 'running'
}

/**
 * For how many connections an idle kid gets a standing order instead of a normal one; 0 if it gets none. If a kid is quick,
 * it has served its connection before the parent hears that it was accepted, so it seems to be idle all the time. `part` and
 * `left` are as in `countFor`.
 */
export function aheadFor(state: State, kid: Kid, part: number, left: number): number {
  return kid.isQuick && takesMore(kid) && mayStand(state) ? countFor(kid, part, left) : 0
}

/**
 * Gives standing orders to busy kids. `unserved`: for each listener, how many waiting connections no order covers.
 *
 * Each kid gets its part of what waits, rounded down. So if fewer connections wait than there are kids, it gets none: the
 * others would probably be quicker, and it would find nothing.
 */
export function orderAhead(step: Step, unserved: readonly number[]): void {
  const { state } = step
  const { idle, stretching, staying, orders } = census(step)
  if (idle + stretching > 0 || !mayStand(state)) return
  if (unserved.every((waiting) => waiting < staying)) return
  // Kids that always have a standing order are never idle. Nobody would serve a listener at which only a few wait.
  if (unserved.some((waiting) => waiting > 0 && waiting < staying)) return
  const left = unserved.map((waiting, number) => waiting - (orders[number]?.standing ?? 0))
  let listener = state.nextListener
  for (const kid of state.kids.values()) {
    if (stateOf(kid) !== 'busy' || !takesMore(kid)) continue
    for (let tried = 0; tried < left.length; tried++) {
      const number = listener
      listener = (listener + 1) % left.length
      if (!listensAt(kid, number)) continue
      const count = countFor(kid, Math.floor((unserved[number] ?? 0) / staying), left[number] ?? 0)
      if (count <= 0) continue
      left[number] = (left[number] ?? 0) - count
      giveOrder(step, kid, number, count, 'standing')
      break
    }
  }
}

/**
 * For how many connections a standing order is, if `part` of what waits is the kid's, and `left` have no standing order yet.
 * For a quick kid that is half of its part, because idle kids accept as well, and the backlog is empty sooner than it seems.
 */
function countFor(kid: Kid, part: number, left: number): number {
  const { isQuick, slots, takesAtMost, taken } = kid
  const most = isQuick ? Math.max(slots, Math.min(mostAhead, Math.floor(part / 2))) : slots
  return Math.min(part, left, most, takesAtMost - taken)
}

/** Requests that wait in a kid come before the backlog now and then, so such a kid gets a normal order when it is idle. */
function takesMore({ takesStanding, hasDeclined, waiting }: Kid): boolean {
  return takesStanding && !hasDeclined && waiting === 0
}
