/** The books of an order. Used wherever an order begins, becomes late or ends. */

import { awaitAnswer } from '../kids/clock.js'
import { isFull, type Kid, type Order } from '../kids/kid-record.js'
import type { ListenerState } from '../listeners/listener-record.js'
import type { ListenerNumber } from '../numbers.js'
import { listenerOf, type State } from '../scoreboard.js'
import type { Step } from '../step.js'

const never = Number.POSITIVE_INFINITY

/*
 * An order is in the record of its kid, and nowhere else. While it is neither late nor standing, its listener has promised
 * connections to the kid: census.ts counts them.
 */

/**
 * Orders a kid to accept connections. If the order is standing, it is for the next free slots, and the kid may be full. Its
 * time begins when a slot is free: see `freeSlots`.
 */
export function giveOrder(
  step: Step,
  kid: Kid,
  listener: ListenerNumber,
  count: number,
  kind: 'plain' | 'standing' | 'queue' = 'plain',
): void {
  const [standing, isForQueue] = [kind === 'standing', kind === 'queue']
  const { numbers, counters } = step.state
  const isBusy = isFull(kid)
  const seq = numbers.nextSeq++
  const rest = { isStanding: standing, isForQueue, late: false, excused: standing }
  const order = { seq, listener, count, at: never, due: never, ...rest }
  if (!standing || !isBusy || kid.stretches) awaitAnswer(order, kid, step.now)
  kid.order = order
  // In a trial, the kid may have said that it leaves while the order was on its way.
  if (kid.stage === 'up') kid.since = step.now
  counters.orders++
  if (standing) counters.standing++
  step.census = undefined
  const effect = { type: 'order', kid: kid.number, seq, listener, count, standing } as const
  step.effects.push(isForQueue ? { ...effect, forQueue: true } : effect)
}

/** Parked connections have filled the slots of a kid again. */
export function excuseAnswer({ order, stretches }: Kid): void {
  if (order === undefined || stretches) return
  order.excused = true
  if (order.isStanding) order.at = order.due = never
}

/** A kid has accepted connections for a standing order, which lasts until it has accepted all, or has found nothing. */
export function spendOrder(state: State, kid: Kid, order: Order, count: number, now: number): void {
  order.count -= count
  awaitAnswer(order, kid, now)
  trustOthers(state, listenerOf(state, order.listener))
}

/** Takes back an order that has never reached its kid. */
export function takeBackOrder(state: State, kid: Kid, order: Order): void {
  state.counters.orders--
  if (order.isStanding) state.counters.standing--
  endOrder(state, kid, order)
}

/** An order has become late. Its listener no longer waits for the answer, so other kids are ordered. */
export function lapseOrder(state: State, kid: Kid, order: Order, now: number): void {
  order.late = true
  const listener = listenerOf(state, order.listener)
  // All orders that become late in one turn count as one. Each such turn orders more kids: 1, 2, 4 …
  if (!listener.findings.lapsed) listener.ordersAtOnce = Math.max(1, 2 * listener.ordersAtOnce)
  listener.findings.lapsed = true
  if (kid.stage === 'up') kid.since = now
}

/** Ends an order that was answered, or never will be. */
export function endOrder(state: State, kid: Kid, order: Order): void {
  kid.order = undefined
  if (order.isStanding || order.late) trustOthers(state, listenerOf(state, order.listener))
}

/** An order without a promise may have taken connections that were promised to others. These then found nothing. */
function trustOthers(state: State, listener: ListenerState): void {
  listener.trustedBefore = state.numbers.nextSeq
  listener.findings.emptied.length = 0
  if (!listener.hasSuspects) return
  listener.hasSuspects = false
  for (const { emptyAnswers } of state.kids.values()) emptyAnswers[listener.number] = 0
}

/**
 * How many connections of a listener kids may have accepted without having said so: the sum of all open orders, also late
 * and standing ones.
 */
export function unansweredOf(state: State, listener: ListenerNumber): number {
  let sum = 0
  for (const kid of state.kids.values()) {
    if (kid.order?.listener === listener) sum += unansweredBy(kid)
  }
  return sum
}

/** How many connections a kid may have accepted without having said so. It answers before it has more than its slots. */
export function unansweredBy({ order, slots }: Kid): number {
  if (order === undefined) return 0
  return order.isForQueue ? order.count : Math.min(order.count, slots)
}
