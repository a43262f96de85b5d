/** The bookkeeping of an order: giving it, marking it late, and ending it. */

import type { ListenerNumber } from '../id-types.js'
import { startOrderTimeout } from '../kids/deadline-clock.js'
import { announceLastOrder } from '../kids/keep-alive.js'
import { isFull, type Kid, type Order } from '../kids/kid-record.js'
import type { ListenerState } from '../listeners/listener-record.js'
import { getListener, type State } from '../state.js'
import type { Step } from '../step.js'
import { standsInForFailingKid } from './failing-kids.js'

const never = Number.POSITIVE_INFINITY

/*
 * An order is stored only in its kid's record. While it is neither late nor standing, it reserves
 * connections in the listener's backlog; pool-snapshot.ts counts those.
 */

/**
 * Orders a kid to accept connections. A standing order is for the next free slots, so the kid may
 * be full; its timeout starts when a slot is free (see `freeSlots`). With `standingCount`, a plain
 * order goes on as a standing one.
 */
export function sendAcceptOrder(
  step: Step,
  kid: Kid,
  listener: ListenerNumber,
  count: number,
  kind: 'plain' | 'standing' | 'queue' = 'plain',
  standingCount?: number,
): void {
  const [isStanding, isForRequestQueue] = [kind === 'standing', kind === 'queue']
  const { numbers, counters } = step.state
  if (!isForRequestQueue && kid.acceptedCount + count >= kid.connectionLimit)
    announceLastOrder(step, kid)
  const isBusy = isFull(kid)
  // A queue order goes to a busy kid, which may be serving a blocking request.
  const sparesBlockedKid =
    kid.timeouts.mayMissOrderTimeout ||
    step.now < kid.sparedUntil ||
    (kid.supportsPing && (isForRequestQueue || standsInForFailingKid(step.state, kid)))
  const seq = numbers.nextSeq++
  const order: Order = {
    seq,
    listener,
    count,
    timeoutStartedAt: never,
    dueAt: never,
    isStanding,
    standingCount,
    isForRequestQueue,
    sparesBlockedKid,
    isLate: false,
    isEmptyAnswerExcused: isStanding,
  }
  if (!isStanding || !isBusy || kid.canOvercommit) startOrderTimeout(order, kid, step.now)
  kid.order = order
  // In a test, the kid may have sent `leaving` while the order was in transit.
  if (kid.stage === 'up') kid.since = step.now
  counters.orders++
  if (isSentAsStanding(order)) counters.standing++
  step.cachedSnapshot = undefined
  const effect = {
    type: 'order',
    kid: kid.number,
    seq,
    listener,
    count: standingCount ?? count,
    isStanding: isSentAsStanding(order),
  } as const
  step.effects.push(isForRequestQueue ? { ...effect, forQueue: true } : effect)
}

/**
 * A kid that lags accepts only part of a burst, and is ordered again while it serves that part.
 * Without its limit it would owe no answer now, so that order must not get it killed.
 */
export function recordAcceptLimit(kid: Kid, isLimited: boolean, now: number): void {
  const { mayMissOrderTimeout, lateAfterMs, orderTimeoutMs } = kid.timeouts
  // With `lateAfter: 'never'`, all clients would wait for its answer.
  const needsSparing = !mayMissOrderTimeout && kid.supportsPing && Number.isFinite(lateAfterMs)
  kid.sparedUntil = isLimited && needsSparing ? now + orderTimeoutMs : -never
}

function isSentAsStanding({ isStanding, standingCount }: Order): boolean {
  return isStanding || standingCount !== undefined
}

/** Ends the plain part of an order that goes on as a standing one. Does nothing to any other. */
export function continueAsStandingOrder(order: Order): void {
  if (order.isStanding || order.standingCount === undefined) return
  order.count = order.standingCount
  order.isStanding = true
  order.isEmptyAnswerExcused = true
  order.isLate = false
}

/** Resumed connections have filled the kid's slots again, so an empty answer is not its fault. */
export function allowEmptyAnswer({ order, canOvercommit }: Kid): void {
  if (order === undefined || canOvercommit) return
  order.isEmptyAnswerExcused = true
  // The kid answers such an order only when a slot is free again.
  continueAsStandingOrder(order)
  if (order.isStanding) order.timeoutStartedAt = order.dueAt = never
}

/**
 * Subtracts accepted connections from a standing order, which stays open until the kid has accepted
 * all of them or finds the backlog empty.
 */
export function consumeStandingOrder(
  state: State,
  kid: Kid,
  order: Order,
  count: number,
  now: number,
): void {
  order.count -= count
  if (kid.stage === 'up') kid.since = now
  startOrderTimeout(order, kid, now)
  resetEmptyAnswerCounts(state, getListener(state, order.listener))
}

/** Cancels an order that never reached its kid. */
export function cancelOrder(state: State, kid: Kid, order: Order): void {
  state.counters.orders--
  if (isSentAsStanding(order)) state.counters.standing--
  endOrder(state, kid, order)
}

/** Marks an order as late. Its listener stops waiting for the answer, so other kids are ordered. */
export function markOrderLate(state: State, kid: Kid, order: Order, now: number): void {
  order.isLate = true
  const listener = getListener(state, order.listener)
  // Orders that become late in the same turn count as one. Each such turn doubles the kids ordered.
  if (!listener.findings.hasLateOrder)
    listener.ordersAtOnce = Math.max(1, 2 * listener.ordersAtOnce)
  listener.findings.hasLateOrder = true
  if (kid.stage === 'up') kid.since = now
}

/** Ends an order that was answered, or never will be. */
export function endOrder(state: State, kid: Kid, order: Order): void {
  kid.order = undefined
  if (order.isStanding || order.isLate)
    resetEmptyAnswerCounts(state, getListener(state, order.listener))
}

/**
 * Clears all suspicion: a late or standing order may have taken connections reserved for other
 * kids, which explains their empty answers.
 */
function resetEmptyAnswerCounts(state: State, listener: ListenerState): void {
  listener.trustedBeforeSeq = state.numbers.nextSeq
  listener.findings.answeredEmpty.length = 0
  if (!listener.hasSuspects) return
  listener.hasSuspects = false
  for (const { emptyAnswers } of state.kids.values()) emptyAnswers[listener.number] = 0
}

/**
 * How many connections of a listener kids may have accepted but not yet reported: the sum of all
 * open orders, including late and standing ones.
 */
export function countUnansweredForListener(state: State, listener: ListenerNumber): number {
  let sum = 0
  for (const kid of state.kids.values()) {
    if (kid.order?.listener === listener) sum += countUnansweredByKid(kid)
  }
  return sum
}

/**
 * How many connections a kid may have accepted but not yet reported. It answers before it exceeds
 * its slots.
 */
export function countUnansweredByKid({ order, slots }: Kid): number {
  if (order === undefined) return 0
  return order.isForRequestQueue ? order.count : Math.min(order.count, slots)
}
