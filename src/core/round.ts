/**
 * The accept round: `step(state, event, now)` returns the effects of an event. Start reading here.
 */

import type { Status } from '../protocol/statuses.js'
import type { OpenOrders } from './census.js'
import { enforceDeadlines, expediteReload } from './deadlines.js'
import type { Effect, Event } from './events.js'
import {
  checkForBlockedKids,
  requestReport,
  setInspected,
  updatePingOnStatus,
} from './kids/blocked-kids.js'
import { compensateForSuspend, creditCpuStarvation } from './kids/deadline-clock.js'
import { manageParkedConnections } from './kids/keep-alive.js'
import type { Kid } from './kids/kid-record.js'
import { getKidState, isExiting } from './kids/kid-states.js'
import { markForReplacement } from './kids/recycling.js'
import { onStopped } from './kids/stopped.js'
import { killKid, markLeaving, quitOldestDrainingKid, removeDeadKid } from './kids/termination.js'
import { backOff, beginAttempt, retryLater, unwatchListener } from './listeners/backoff.js'
import { countWakeup } from './listeners/depth-trust.js'
import type { ListenerState } from './listeners/listener-record.js'
import {
  assignToQueues,
  hasEmptyQueueAnswer,
  isQueuedInKids,
  switchQueueOrder,
} from './listeners/newest-first.js'
import {
  hasAvailableKid,
  onListens,
  onOpened,
  shutUnservedListeners,
} from './listeners/program-listeners.js'
import { onTampered } from './listeners/tampering.js'
import { assignConnections } from './orders/choose.js'
import { cancelOrder, giveOrder, unansweredAtListener } from './orders/orders.js'
import { giveStandingOrders, standingCountForIdleKid } from './orders/standing-orders.js'
import { freezePool, isFrozenUntilReload } from './pool/freeze.js'
import { beginRun, reloadBetweenRuns, superviseRun } from './pool/scheduled-runs.js'
import { drainBeforeSuccessor, resizePoolByOne, sizeAndShed } from './pool/sizing.js'
import {
  abortCanary,
  onReload,
  onResponses,
  reviewCanary,
  updateCanaryOnKidExit,
} from './rollout/canary.js'
import { failReload, finishReloadIfDone } from './rollout/rollout.js'
import { switchOver } from './rollout/switchover.js'
import { canRequestReport, getKid, getListener, needsBacklogDepth, type State } from './state.js'
import { onStatus, onSucceeded } from './statuses.js'
import { census, newStep, type Step, scheduleTurn } from './step.js'
import { beginStop, continueDrain, finishStopIfDone, handOver, parkServer } from './stopping.js'
import { isWorker } from './units/members.js'
import { onFork, onProgramReady, onWorkerExit, superviseUnits } from './units/units.js'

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
 *      for one connection. orders.ts keeps the orders, and census.ts counts the reservations.
 *   3. A kid has one order at a time, and none once it is leaving: `assignConnections` in choose.ts
 *      picks only idle kids. If there are none and connections wait, busy kids get standing orders
 *      for their next free slots, which reserve nothing. So do quick kids: see standing-orders.ts.
 *   4. A late order does not hold up its listener. Other kids are ordered for the remaining
 *      connections, twice as many each time. The late kid gets no order until it has answered. If
 *      its event loop is turning, it is killed after acceptTimeout; otherwise see blocked-kids.ts.
 *      `enforceDeadlines` in deadlines.ts finds late orders, and `onStatus` in statuses.ts handles
 *      the answers.
 *   5. If there is nothing to accept, the listener is watched again or backs off, so it never
 *      causes a busy loop: see `backOff` and `retryLater` in backoff.ts.
 *
 * The state belongs to the caller and is mutated in place. There is no other I/O: no clock and no
 * file descriptor. The same state, event and time always produce the same effects.
 */

/**
 * Handles one event at `now` (monotonic milliseconds). Returns the effects to perform, in order.
 */
export function step(state: State, event: Event, now: number): Effect[] {
  const context = newStep(state, now)
  compensateForSuspend(state, now)
  state.lastStep = now
  const handler: (step: Step, event: never) => void = eventHandlers[event.type]
  handler(context, event as never)
  return context.effects
}

/** The handler for each event type. */
const eventHandlers: {
  readonly [Type in Event['type']]: (step: Step, event: Extract<Event, { type: Type }>) => void
} = {
  readable(step, { listener: number }) {
    const listener = getListener(step.state, number)
    unwatchListener(step, listener)
    countWakeup(step, listener)
  },
  status: (step, { kid, status }) => receiveStatus(step, getKid(step.state, kid), status),
  broke: (step, { kid, reason, detail }) =>
    killKid(step, getKid(step.state, kid), reason ?? 'protocol', detail),
  hangup: (step, { kid }) => onHangup(step, getKid(step.state, kid)),
  unsent(step, { kid: number, seq, why }) {
    const kid = getKid(step.state, number)
    if (kid.order !== undefined && kid.order.seq === seq) cancelOrder(step.state, kid, kid.order)
    if (why === 'gone') onHangup(step, kid)
    else killKid(step, kid, 'reads nothing', 'its command pipe is full')
  },
  awake: (step) => checkForBlockedKids(step),
  rollCall: (step) => checkForBlockedKids(step, true),
  starved: ({ state, now }, { kid, time }) =>
    creditCpuStarvation(state, getKid(state, kid), time, now),
  stopped: (step, { kid, bySignal }) => onStopped(step, getKid(step.state, kid), !bySignal),
  inspected(step, { kid: number, on }) {
    const kid = step.state.kids.get(number)
    if (kid !== undefined) setInspected(step, kid, on)
  },
  succeeded: (step, { kid }) => onSucceeded(step, getKid(step.state, kid)),
  reaped(step, { kid: number }) {
    const kid = getKid(step.state, number)
    removeDeadKid(step, kid)
    updateCanaryOnKidExit(step, kid)
    if (kid.slots === 0 && !isWorker(kid)) failReload(step, kid)
    finishReloadIfDone(step)
    finishStopIfDone(step)
  },
  meddled: onTampered,
  opened: onOpened,
  listens: onListens,
  fork: onFork,
  programReady: onProgramReady,
  workerExit: onWorkerExit,
  memory({ state }, { memory }) {
    state.pool.memory = memory
  },
  crowded: quitOldestDrainingKid,
  recycle(step, { kid: number, reason = 'asked', urgency }) {
    const { state } = step
    const kid = state.kids.get(number)
    if (kid === undefined || isExiting(kid) || isFrozenUntilReload(state)) return
    if (urgency === 'drain first') drainBeforeSuccessor(step, kid, reason)
    // Do not recycle for a limit during an overload, where a cold kid would make it worse. The
    // limit is checked again in a second.
    else if (reason === 'asked' || urgency === 'now' || !state.isNewestFirst)
      markForReplacement(kid, reason)
  },
  kill(step, { kid: number }) {
    const kid = step.state.kids.get(number)
    if (kid !== undefined) killKid(step, kid, 'asked', 'requested by an operator')
  },
  turnAway({ state, effects }, { listener, count }) {
    if (getListener(state, listener).open) effects.push({ type: 'turnAway', listener, count })
  },
  reload: (step, event) =>
    event.settings.isScheduled ? reloadBetweenRuns(step, event.settings) : onReload(step, event),
  run: beginRun,
  traffic({ state: { traffic } }, { lastAt, responses }) {
    traffic.lastAt = Math.max(traffic.lastAt, lastAt)
    traffic.responses = responses
  },
  responses: onResponses,
  promote({ state: { rollout } }) {
    if (rollout?.canary !== undefined) rollout.canary.isPromoted = true
  },
  abortCanary: (step, { why }) => abortCanary(step, why),
  ask({ state, effects }, { kid: number }) {
    const kid = state.kids.get(number)
    if (kid !== undefined && canRequestReport(kid)) requestReport(effects, kid)
  },
  hurry: expediteReload,
  freeze: freezePool,
  resize: (step, { by }) => resizePoolByOne(step, by),
  park: parkServer,
  handOver,
  shed: onShed,
  stop: (step, { graceful, depths }) => beginStop(step, graceful, depths),
  turn: (step, { depths }) => runTurn(step, depths),
}

function onShed(step: Step, { listener: number, count, code }: Extract<Event, { type: 'shed' }>) {
  const { state, effects } = step
  const listener = getListener(state, number)
  listener.taken += count
  state.counters.shed += count
  if (count > 0) effects.push({ type: 'shed', listener: number, count })
  if (code !== undefined) backOff(step, listener, code)
  else if (count === 0) {
    // The backlog seemed non-empty, but accept() found nothing. Back off instead of retrying next
    // turn.
    retryLater(step, listener)
    listener.backoffUntil = listener.retryAt
  }
}

function receiveStatus(step: Step, kid: Kid, status: Status): void {
  const stateBefore = getKidState(kid)
  const violation = onStatus(step, kid, status)
  if (violation !== undefined) killKid(step, kid, 'protocol', violation)
  else if (kid.stage !== 'killed') {
    // The kid is responsive, so it has read its notices.
    kid.unreadNotices = 0
    kid.lastStatusAt = step.now
    if (kid.unit !== undefined) kid.unit.isHung = false
    if (kid.ping !== undefined) updatePingOnStatus(kid, kid.ping, status, step.now)
  }
  if (getKidState(kid) !== stateBefore) kid.since = step.now
}

/*
 * A kid has closed a pipe, so treat it as leaving and give it no more orders. Usually it is already
 * dead and about to be reaped. If it keeps running, it is unreachable and gets killed.
 */
function onHangup(step: Step, kid: Kid): void {
  const { acceptTimeout } = step.state.settings
  // Do this even if the hangup was seen before the kid came up, or it would be ordered repeatedly.
  if (kid.stage === 'up') markLeaving(step, kid, acceptTimeout, 'closed its pipe')
  if (kid.stage === 'killed' || kid.hungUp) return
  kid.hungUp = true
  if (kid.stage !== 'pending') return
  // A pending kid stays pending. Otherwise it would be replaced before its death counts against the
  // restart budget.
  kid.deadline = Math.min(kid.deadline, step.now + acceptTimeout)
  kid.deadlineReason = 'closed its pipe'
}

function runTurn(step: Step, depths: readonly number[]): void {
  const { state } = step
  switchQueueOrder(step)
  if (step.now >= state.due) enforceDeadlines(step)
  if (state.hasUnits) superviseUnits(step)
  if (state.settings.programsListen && state.phase === 'running') shutUnservedListeners(step)
  if (state.phase === 'running') {
    switchOver(step)
    reviewCanary(step)
  }
  if (state.phase === 'running' || state.phase === 'draining') {
    const unservedCounts = dispatchAll(step, depths)
    if (state.phase === 'draining') continueDrain(step, depths)
    else if (state.settings.isScheduled) superviseRun(step)
    else sizeAndShed(step, depths, unservedCounts)
  }
  if (census(step).parked > 0) manageParkedConnections(step)
  state.due = Math.min(step.wakeAt, census(step).due)
}

/**
 * Orders kids for all listeners, rotating which one goes first. Returns the unserved connections
 * per listener.
 */
function dispatchAll(step: Step, depths: readonly number[]): number[] {
  const { state, now } = step
  const listeners = state.listeners.length
  const unservedCounts = state.listeners.map(() => 0)
  const ordersBefore = state.counters.orders
  for (let i = 0; i < listeners; i++) {
    const number = (state.nextListener + i) % listeners
    const listener = getListener(state, number)
    if (now >= listener.backoffUntil && needsBacklogDepth(state, number, now)) {
      unservedCounts[number] = orderKidsForListener(step, listener, depths[number] ?? 0)
    }
    for (const wakeAt of [listener.backoffUntil, listener.retryAt])
      if (wakeAt > now) scheduleTurn(step, wakeAt)
  }
  giveStandingOrders(step, unservedCounts)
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
  for (const suspect of findings.gotEinval) {
    // If the listener itself was shut down, these kids are not to blame.
    const kid = depth < 0 ? undefined : state.kids.get(suspect)
    if (kid !== undefined) killKid(step, kid, 'bad listener', 'its accept failed with EINVAL')
  }
  findings.gotEinval.length = 0
  if (depth < 0) {
    // The once-per-second listener check repairs and reports this.
    backOff(step, listener)
    return 0
  }
  if (depth > 0) listener.emptyWakeups = 0
  if (findings.answeredEmpty.length > 0) countEmptyAnswers(step, listener, depth)
  const { staying, orders } = census(step)
  const { inFlight, promised, standing } = orders[number] as OpenOrders
  const waitingCount = Math.min(depth, listener.toServe) - promised
  if (waitingCount <= 0) {
    if (depth === 0 && inFlight === 0) watchListener(step, listener)
    return 0
  }
  if (listener.retryAt <= now) beginAttempt(listener)
  const minKids = findings.hasLateOrder ? listener.ordersAtOnce : 0
  const isQueued = isQueuedInKids(state, number)
  const assignShares = isQueued ? assignToQueues : assignConnections
  const shares = assignShares(
    step,
    listener,
    waitingCount,
    minKids,
    state.settings.maxOrders - inFlight,
  )
  findings.hasLateOrder = false
  const fairShare = Math.floor(waitingCount / staying)
  let unservedCount = waitingCount
  // Connections that neither an existing order nor one of these assignments covers.
  let spareCount = waitingCount - standing
  for (const { count } of shares) spareCount -= count
  for (const { kid, count: share, isForQueue } of shares) {
    const standingCount =
      fairShare > share ? standingCountForIdleKid(state, kid, fairShare, share + spareCount) : 0
    if (standingCount > share) {
      spareCount -= standingCount - share
      giveOrder(step, kid, number, standingCount, 'standing')
    } else {
      unservedCount -= share
      giveOrder(step, kid, number, share, isForQueue ? 'queue' : 'plain')
    }
  }
  if (
    inFlight === 0 &&
    unservedCount === waitingCount &&
    (isQueued ? hasEmptyQueueAnswer : hasAvailableKid)(step, number)
  ) {
    // Every available kid has answered 0 in this attempt.
    retryLater(step, listener)
  }
  return Math.max(0, unservedCount)
}

function watchListener({ state, effects }: Step, listener: ListenerState): void {
  beginAttempt(listener)
  // The backlog is empty, so the arrival samples are obsolete.
  listener.arrivals.length = 0
  // While stopping, the backlog is read after each answer and new connections are not served, so no
  // polling is needed.
  if (state.phase !== 'running') return
  listener.watched = true
  effects.push({ type: 'watch', listener: listener.number })
}

/*
 * Counts answers of 0 that came while connections were waiting. One may be bad luck. After three in
 * a row, with other kids accepting from the same backlog in between, the kid is at fault. If no kid
 * accepts, none is blamed.
 */
function countEmptyAnswers(step: Step, listener: ListenerState, depth: number): void {
  const { number, findings, accepted } = listener
  const { promised } = census(step).orders[number] as OpenOrders
  for (const kidNumber of findings.answeredEmpty) {
    const kid = step.state.kids.get(kidNumber)
    if (kid === undefined || depth === 0) continue
    const emptyAnswersBefore = kid.emptyAnswers[number] ?? 0
    if (emptyAnswersBefore > 0 && accepted === kid.acceptedAtLastEmpty[number]) continue
    const emptyAnswerCount = emptyAnswersBefore + 1
    kid.emptyAnswers[number] = emptyAnswerCount
    kid.acceptedAtLastEmpty[number] = accepted
    listener.hasSuspects = true
    if (emptyAnswerCount < 3) continue
    // Kids with late or standing orders may have taken these connections without reporting it yet.
    if (emptyAnswerCount < 3 + unansweredAtListener(step.state, number) - promised) continue
    const detail = `accepted nothing ${emptyAnswerCount} times in a row while other kids accepted connections`
    killKid(step, kid, 'accepts nothing', detail)
  }
  findings.answeredEmpty.length = 0
}
