/** The accept round, in which the parent orders kids to accept. Start reading here. */

import { resizePoolAndShed } from './capacity.js'
import { enforceDeadlines } from './deadlines.js'
import { manageParkedConnections } from './kids/keep-alive.js'
import { superviseLastJobs } from './kids/last-job.js'
import { supervisePredrain } from './kids/predrain.js'
import { limitKidsAwaitingWork } from './kids/recycled-drains.js'
import { hasAvailableKid, shutDownUnservedListeners } from './listeners/app-listeners.js'
import { backOffListener, beginAcceptAttempt, scheduleAcceptRetry } from './listeners/backoff.js'
import type { ListenerState } from './listeners/listener-record.js'
import {
  assignToKidQueues,
  hasEmptyQueueOrderReply,
  isListenerQueuedInKids,
  switchQueueOrder,
} from './listeners/newest-first.js'
import { assignConnections } from './orders/assign-connections.js'
import { blameKidsForAnswers } from './orders/blame.js'
import { sendAcceptOrder } from './orders/orders.js'
import {
  continuationSize,
  sendStandingOrders,
  standingOrderSizeForIdleKid,
} from './orders/standing-orders.js'
import { superviseScheduledRun } from './pool/scheduled-runs.js'
import { countOpenOrders, type OpenOrders } from './pool-snapshot.js'
import { evaluateCanary } from './rollout/canary.js'
import { switchToNewGeneration } from './rollout/switchover.js'
import { getListener, needsBacklogLength } from './state.js'
import { poolSnapshot, type Step, scheduleTurn } from './step.js'
import { continueGracefulStop, parkServer } from './stopping.js'
import { superviseUnits } from './units/units.js'

/*
 * The parent passes in events as they occur, plus one `turn` event in the check phase of each event
 * loop turn. Events only record facts; orders go out in the turn. So the round has seen every
 * received status before it chooses kids.
 *
 * The rules of the round:
 *   1. A listener is watched only while its backlog is empty and it has no open order. When it
 *      becomes readable, the watch ends, and the backlog length is read once per turn until it is 0
 *      again.
 *   2. Orders never reserve more connections than are in the backlog, so no two kids are ordered
 *      for one connection. orders.ts keeps the orders, and pool-snapshot.ts counts the
 *      reservations.
 *   3. A kid has one order at a time, and none once it is leaving: `assignConnections` picks only
 *      idle kids. If there are none and connections wait, busy kids get standing orders for their
 *      next free slots, which reserve nothing. So do quick kids: see standing-orders.ts.
 *   4. A late order does not hold up its listener. Other kids are ordered for the remaining
 *      connections, twice as many each time. The late kid gets no order until it has answered. If
 *      its event loop is turning, it is killed after acceptTimeout; otherwise see blocked-kids.ts.
 *      `enforceDeadlines` in deadlines.ts finds late orders, and `onStatus` in statuses.ts handles
 *      the answers.
 *   5. If there is nothing to accept, the listener is watched again or backs off, so it never
 *      causes a busy loop: see `backOffListener` and `scheduleAcceptRetry` in backoff.ts.
 */

/** Enforces the timeouts, orders kids, and grows the pool or sheds if connections still wait. */
export function runRound(step: Step, backlogLengths: readonly number[]): void {
  const { state } = step
  if (state.hasOverloadReports) switchQueueOrder(step)
  if (step.now >= state.nextTurnAt) enforceDeadlines(step)
  if (state.hasUnits) superviseUnits(step)
  if (state.predrain !== undefined) supervisePredrain(step, state.predrain)
  if (state.isParkPending && state.predrain === undefined) parkServer(step)
  if (state.settings.appsCallListen && state.phase === 'running') shutDownUnservedListeners(step)
  if (state.phase === 'running') {
    switchToNewGeneration(step)
    evaluateCanary(step, backlogLengths)
  }
  if (state.phase === 'running' || state.phase === 'draining') {
    if (state.hasJobsToSupervise) superviseLastJobs(step)
    const unservedCounts = orderKidsForAllListeners(step, backlogLengths)
    if (state.phase === 'draining') continueGracefulStop(step, backlogLengths, unservedCounts)
    else if (state.settings.isScheduled) superviseScheduledRun(step)
    else resizePoolAndShed(step, backlogLengths, unservedCounts)
  }
  if (poolSnapshot(step).parkedCount > 0) manageParkedConnections(step)
  limitKidsAwaitingWork(step)
  state.hasDrainingKids = poolSnapshot(step).leavingCount > 0
  state.nextTurnAt = Math.min(step.nextTurnAt, poolSnapshot(step).nextDeadline)
}

/**
 * Orders kids for all listeners, rotating which one goes first. Returns the unserved connections
 * per listener.
 */
function orderKidsForAllListeners(step: Step, backlogLengths: readonly number[]): number[] {
  const { state, now } = step
  const listeners = state.listeners.length
  const unservedCounts = state.listeners.map(() => 0)
  const ordersBefore = state.counters.orders
  for (let i = 0; i < listeners; i++) {
    const number = (state.nextListener + i) % listeners
    const listener = getListener(state, number)
    if (now >= listener.backoffUntil && needsBacklogLength(state, number, now)) {
      unservedCounts[number] = orderKidsForListener(step, listener, backlogLengths[number] ?? 0)
    }
    for (const wakeAt of [listener.backoffUntil, listener.retryAt])
      if (wakeAt > now) scheduleTurn(step, wakeAt)
  }
  sendStandingOrders(step, unservedCounts)
  if (state.counters.orders > ordersBefore) {
    state.counters.rounds++
    state.nextListener = (state.nextListener + 1) % listeners
  }
  return unservedCounts
}

/** Orders kids for one listener. Returns how many waiting connections no order covers. */
function orderKidsForListener(step: Step, listener: ListenerState, depth: number): number {
  const { state, now } = step
  const { number, findings } = listener
  blameKidsForAnswers(step, listener, depth)
  if (depth < 0) {
    // The once-per-second listener check repairs and reports this.
    backOffListener(step, listener)
    return 0
  }
  if (depth > 0) listener.emptyWakeups = 0
  if (depth > 1) listener.lastQueuedAt = now
  // An order would outdate a snapshot at once, whereas the rest of a turn without one can reuse it.
  const { openOrderCount, reservedConnections, standingConnections } =
    depth > 0 && step.cachedSnapshot === undefined
      ? countOpenOrders(state, number)
      : (poolSnapshot(step).orders[number] as OpenOrders)
  const waitingCount = Math.min(depth, listener.remainingToAccept) - reservedConnections
  if (waitingCount <= 0) {
    if (depth === 0 && openOrderCount === 0) watchListener(step, listener)
    return 0
  }
  if (listener.retryAt <= now) beginAcceptAttempt(listener)
  const minKids = findings.hasLateOrder ? listener.ordersAtOnce : 0
  const isQueued = isListenerQueuedInKids(state, number)
  const assignShares = isQueued ? assignToKidQueues : assignConnections
  const shares = assignShares(
    step,
    listener,
    waitingCount,
    minKids,
    state.settings.maxOrders - openOrderCount,
  )
  findings.hasLateOrder = false
  const unservedCount = sendOrders(step, listener, shares, waitingCount, standingConnections)
  if (
    openOrderCount === 0 &&
    unservedCount === waitingCount &&
    (isQueued ? hasEmptyQueueOrderReply : hasAvailableKid)(step, number)
  ) {
    // Every available kid has answered 0 in this attempt.
    scheduleAcceptRetry(step, listener)
  }
  return Math.max(0, unservedCount)
}

/**
 * Orders each kid for its share, or gives a quick one a larger standing order. That reserves
 * nothing, so its connections are among the unserved ones, whose number is returned.
 */
function sendOrders(
  step: Step,
  listener: ListenerState,
  shares: ReturnType<typeof assignConnections>,
  waitingCount: number,
  standingConnections: number,
): number {
  const fairShare =
    waitingCount === 1 ? 0 : Math.floor(waitingCount / poolSnapshot(step).stayingCount)
  let unservedCount = waitingCount
  // Connections that neither an existing order nor one of these assignments covers.
  let spareCount = waitingCount - standingConnections
  for (const { count } of shares) spareCount -= count
  for (const { kid, count: share, isForQueue } of shares) {
    const standingCount =
      fairShare > share
        ? standingOrderSizeForIdleKid(step.state, kid, fairShare, share + spareCount)
        : 0
    if (standingCount > share) {
      spareCount -= standingCount - share
      sendAcceptOrder(step, kid, listener.number, standingCount, 'standing')
    } else {
      unservedCount -= share
      const kind = isForQueue ? 'queue' : 'plain'
      sendAcceptOrder(
        step,
        kid,
        listener.number,
        share,
        kind,
        continuationSize(step, kid, listener),
      )
    }
  }
  return unservedCount
}

function watchListener({ state, effects }: Step, listener: ListenerState): void {
  beginAcceptAttempt(listener)
  // The backlog is empty, so the arrival samples are obsolete.
  listener.arrivals.length = 0
  // While stopping, the backlog is read after each answer and new connections are not served, so no
  // polling is needed.
  if (state.phase !== 'running') return
  listener.watched = true
  effects.push({ type: 'watch', listener: listener.number })
}
