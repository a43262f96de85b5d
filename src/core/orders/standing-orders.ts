/** Decides which kids get standing orders: busy kids, and idle kids that are quick. */

import { MAX_STANDING_ORDER_SIZE } from '../../protocol/standing-order-size.js'
import { isWithheldFromOrders, type Kid, servesListener } from '../kids/kid-record.js'
import { getKidState } from '../kids/kid-states.js'
import type { ListenerState } from '../listeners/listener-record.js'
import type { State } from '../state.js'
import { poolSnapshot, type Step } from '../step.js'
import { isInRotation } from './failing-kids.js'
import { sendAcceptOrder } from './orders.js'

/** The size of a long order, which usually ends early, when the kid finds the backlog empty. */
const longOrderSize = 64
/**
 * A kid is quick if its last connection held a slot for less than this. So connections on another
 * listener wait at most 8 times this long for a free kid.
 */
export const SHORT_CONNECTION_MS = 5
/** For this long after several connections have waited, a kid will probably find another. */
const recentQueueMs = 10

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
function allowsStandingOrders({ phase, settings, isNewestFirst }: State): boolean {
  if (isNewestFirst) return false
  const { standingOrders, maxOrders, overload, shedAfter } = settings
  const canShed = overload === 'abrupt' || shedAfter !== Number.POSITIVE_INFINITY
  return standingOrders === 'on' && maxOrders > 1 && !canShed && phase === 'running'
}

/**
 * The size of the standing order that an idle kid gets instead of a normal one; 0 for none. A quick
 * kid finishes its connection before the parent reads `accepted`, so it always appears idle. See
 * `standingOrderSize` for `fairShare` and `uncoveredCount`.
 */
export function standingOrderSizeForIdleKid(
  state: State,
  kid: Kid,
  fairShare: number,
  uncoveredCount: number,
): number {
  return kid.hasShortConnections && canTakeStandingOrder(kid) && allowsStandingOrders(state)
    ? standingOrderSize(state, kid, fairShare, uncoveredCount)
    : 0
}

/**
 * The size of the long order as which an idle kid's plain order goes on, if any. With a few quick
 * clients, the backlog is too short for a standing order, but has the next one when the kid is done.
 */
export function continuationSize(
  { state, now }: Step,
  kid: Kid,
  { lastQueuedAt }: ListenerState,
): number | undefined {
  if (now - lastQueuedAt >= recentQueueMs || !canTakeLongOrder(state, kid)) return undefined
  // A kid that fails is quick too, and must take turns with the others.
  const mayGoOn = canTakeStandingOrder(kid) && !isInRotation(kid) && allowsStandingOrders(state)
  return mayGoOn ? longOrderSize : undefined
}

/**
 * Gives standing orders to busy kids. `unservedCounts` has, per listener, the connections that no
 * order covers.
 *
 * Each kid gets an equal share, rounded down. So with fewer connections than kids it gets none:
 * another kid would probably be faster, and it would find nothing.
 */
export function sendStandingOrders(step: Step, unservedCounts: readonly number[]): void {
  const { state } = step
  const { idleCount, overcommittableCount, stayingCount, orders } = poolSnapshot(step)
  if (idleCount + overcommittableCount > 0 || !allowsStandingOrders(state)) return
  if (unservedCounts.every((waiting) => waiting < stayingCount)) return
  // Kids that always have a standing order are never idle, so a listener with a short backlog would
  // starve.
  if (unservedCounts.some((waiting) => waiting > 0 && waiting < stayingCount)) return
  const uncoveredCounts = unservedCounts.map(
    (waiting, number) => waiting - (orders[number]?.standingConnections ?? 0),
  )
  let listener = state.nextListener
  for (const kid of state.kids.values()) {
    if (getKidState(kid) !== 'busy' || !canTakeStandingOrder(kid) || isWithheldFromOrders(kid))
      continue
    for (let triedCount = 0; triedCount < uncoveredCounts.length; triedCount++) {
      const number = listener
      listener = (listener + 1) % uncoveredCounts.length
      if (!servesListener(kid, number)) continue
      const count = standingOrderSize(
        state,
        kid,
        Math.floor((unservedCounts[number] ?? 0) / stayingCount),
        uncoveredCounts[number] ?? 0,
      )
      if (count <= 0) continue
      uncoveredCounts[number] = (uncoveredCounts[number] ?? 0) - count
      sendAcceptOrder(step, kid, number, count, 'standing')
      break
    }
  }
}

/**
 * The size of a standing order, given the kid's `fairShare` of the backlog and the `uncoveredCount`
 * connections that have no standing order yet. Without a long order, a quick kid gets half its
 * share, because idle kids accept too, so the backlog empties sooner than it seems.
 */
function standingOrderSize(
  state: State,
  kid: Kid,
  fairShare: number,
  uncoveredCount: number,
): number {
  if (fairShare >= 1 && canTakeLongOrder(state, kid)) return longOrderSize
  const { hasShortConnections, slots, connectionLimit, acceptedCount } = kid
  const max = hasShortConnections
    ? Math.max(slots, Math.min(MAX_STANDING_ORDER_SIZE, Math.floor(fairShare / 2)))
    : slots
  return Math.min(fairShare, uncoveredCount, max, connectionLimit - acceptedCount)
}

/**
 * A long order cannot be recalled. So it is only for a quick kid whose connections do not last, and
 * only if the parent has no listeners, kids or releases to balance, and no last connection to announce.
 */
function canTakeLongOrder({ settings, listeners, rollout }: State, kid: Kid): boolean {
  const hasNothingToBalance =
    listeners.length === 1 && settings.pick === 'warm' && rollout === undefined
  const isQuick = kid.hasShortConnections && kid.slots === 1 && kid.parked + kid.detached === 0
  const isFarFromLimit = kid.acceptedCount + longOrderSize < kid.connectionLimit
  return settings.runsHandler && hasNothingToBalance && isQuick && isFarFromLimit
}

/**
 * A kid with waiting requests gets no standing order, because those requests share its slots with
 * the backlog.
 */
function canTakeStandingOrder({
  supportsStandingOrders,
  hasDeclinedStandingOrder,
  waiting,
}: Kid): boolean {
  return supportsStandingOrders && !hasDeclinedStandingOrder && waiting === 0
}
