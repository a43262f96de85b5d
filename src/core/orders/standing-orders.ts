/** Decides which kids get standing orders: busy kids, and idle kids that are quick. */

import { type Kid, listensAt } from '../kids/kid-record.js'
import { stateOf } from '../kids/kid-states.js'
import type { State } from '../scoreboard.js'
import { census, type Step } from '../step.js'
import { giveOrder } from './orders.js'

/**
 * The maximum number of connections in one standing order for a quick kid. With one connection per
 * order, the kid would wait for the parent between connections.
 */
const mostAhead = 8
/**
 * A kid is quick if its last connection held a slot for less than this. So connections on another
 * listener wait at most 8 times this long for a free kid.
 */
export const QUICK = 5

/*
 * Without a standing order, a kid that finishes a connection reports it, sleeps, is ordered and
 * wakes up, all while connections wait. With one, it accepts the next connection immediately, and
 * sends `done` and `accepted` together. The order stays open until the kid has accepted the full
 * count or finds the backlog empty.
 *
 * A standing order reserves nothing: the connection stays in the backlog for whichever kid is free
 * first, so no client waits for a blocked kid. Idle kids are ordered as if there were no standing
 * orders, which neither hide an overload nor keep the pool from growing. An empty answer to a
 * standing order is not a fault.
 *
 * Standing orders are not used:
 *   - in the classic round, where the parent waits for every answer;
 *   - if connections may be shed, because the parent must know how many have left the backlog;
 *   - in LIFO mode, which keeps all slots occupied;
 *   - once the server is stopping or parked. They cannot be recalled, but `leave` voids them.
 */
function mayStand({ phase, settings, isNewestFirst }: State): boolean {
  if (isNewestFirst) return false
  const { standingOrders, maxOrders, overload, shedAfter } = settings
  const sheds = overload === 'abrupt' || shedAfter !== Number.POSITIVE_INFINITY
  return standingOrders === 'on' && maxOrders > 1 && !sheds && phase === 'running'
}

/**
 * The size of the standing order that an idle kid gets instead of a normal one; 0 for none. A quick
 * kid finishes its connection before the parent reads `accepted`, so it always appears idle. See
 * `standingOrderSize` for `fairShare` and `uncovered`.
 */
export function aheadFor(state: State, kid: Kid, part: number, left: number): number {
  return kid.isQuick && takesMore(kid) && mayStand(state) ? countFor(kid, part, left) : 0
}

/**
 * Gives standing orders to busy kids. `unserved` has, per listener, the waiting connections that no
 * order covers.
 *
 * Each kid gets an equal share, rounded down. So with fewer connections than kids it gets none:
 * another kid would probably be faster, and it would find nothing.
 */
export function orderAhead(step: Step, unserved: readonly number[]): void {
  const { state } = step
  const { idle, stretching, staying, orders } = census(step)
  if (idle + stretching > 0 || !mayStand(state)) return
  if (unserved.every((waiting) => waiting < staying)) return
  // Kids that always have a standing order are never idle, so a listener with a short backlog would
  // starve.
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
 * The size of a standing order, given the kid's `fairShare` of the backlog and the `uncovered`
 * connections that have no standing order yet. A quick kid gets half its share, because idle kids
 * accept too, so the backlog empties sooner than it seems.
 */
function countFor(kid: Kid, part: number, left: number): number {
  const { isQuick, slots, takesAtMost, taken } = kid
  const most = isQuick ? Math.max(slots, Math.min(mostAhead, Math.floor(part / 2))) : slots
  return Math.min(part, left, most, takesAtMost - taken)
}

/**
 * A kid with waiting requests gets no standing order, because those requests share its slots with
 * the backlog.
 */
function takesMore({ takesStanding, hasDeclined, waiting }: Kid): boolean {
  return takesStanding && !hasDeclined && waiting === 0
}
