/**
 * The accept round: `step(state, event, now)` returns the effects of an event. Start reading here.
 */

import type { Status } from '../protocol/statuses.js'
import { resizePoolAndShed } from './capacity.js'
import { enforceDeadlines, limitStartTimeForQueuedReload } from './deadlines.js'
import type { Effect, Event } from './events.js'
import {
  checkForBlockedKids,
  requestConnectionReport,
  setKidInspected,
  updatePingOnStatus,
} from './kids/blocked-kids.js'
import { compensateForSuspend, extendDeadlinesForCpuWait } from './kids/deadline-clock.js'
import { hasBeenUp } from './kids/ending.js'
import { manageParkedConnections } from './kids/keep-alive.js'
import type { Kid } from './kids/kid-record.js'
import { getKidState, isExiting } from './kids/kid-states.js'
import { superviseLastJobs } from './kids/last-job.js'
import { markForReplacement } from './kids/recycling.js'
import { onKidSuspended } from './kids/suspended-kids.js'
import { killKid, markDraining, quitOldestDrainingKid, removeDeadKid } from './kids/termination.js'
import {
  hasAvailableKid,
  onListenerNarrowed,
  onListenerOpened,
  onListeningChanged,
  shutDownUnservedListeners,
} from './listeners/app-listeners.js'
import { countListenerWakeup } from './listeners/backlog-length-check.js'
import {
  backOffListener,
  beginAcceptAttempt,
  scheduleAcceptRetry,
  unwatchListener,
} from './listeners/backoff.js'
import type { ListenerState } from './listeners/listener-record.js'
import {
  assignToKidQueues,
  hasEmptyQueueOrderReply,
  isListenerQueuedInKids,
  switchQueueOrder,
} from './listeners/newest-first.js'
import { onListenerTampered } from './listeners/tampering.js'
import { assignConnections } from './orders/assign-connections.js'
import { cancelOrder, countUnansweredForListener, sendAcceptOrder } from './orders/orders.js'
import { sendStandingOrders, standingOrderSizeForIdleKid } from './orders/standing-orders.js'
import { freezePool, isFrozenUntilReload } from './pool/freeze.js'
import { onLoadReading } from './pool/load-sampling.js'
import {
  beginScheduledRun,
  reloadBetweenRuns,
  superviseScheduledRun,
} from './pool/scheduled-runs.js'
import { resizePoolByOne } from './pool/sizing.js'
import { drainBeforeSuccessor } from './pool/spawn-room.js'
import { recordExitInStop } from './pool/stop-replacements.js'
import { countOpenOrders, type OpenOrders } from './pool-snapshot.js'
import {
  abortCanary,
  evaluateCanary,
  onConnectionCounts,
  onReload,
  onResponseCounts,
  updateCanaryOnGuardRecycle,
  updateCanaryOnKidExit,
} from './rollout/canary.js'
import { failReload, finishReloadIfDone } from './rollout/rollout.js'
import { switchToNewGeneration } from './rollout/switchover.js'
import { canRequestReport, getKid, getListener, needsBacklogLength, type State } from './state.js'
import { onCleanExit, onStatus } from './statuses.js'
import { newStep, poolSnapshot, type Step, scheduleTurn } from './step.js'
import {
  beginStop,
  continueGracefulStop,
  drainAfterHandover,
  finishStopIfDone,
  parkServer,
} from './stopping.js'
import { isClusterWorker } from './units/members.js'
import { onAppReady, onFork, onWorkerExit, superviseUnits } from './units/units.js'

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
 *   3. A kid has one order at a time, and none once it is leaving: `assignConnections` in
 *   assign-connections.ts
 *      picks only idle kids. If there are none and connections wait, busy kids get standing orders
 *      for their next free slots, which reserve nothing. So do quick kids: see standing-orders.ts.
 *   4. A late order does not hold up its listener. Other kids are ordered for the remaining
 *      connections, twice as many each time. The late kid gets no order until it has answered. If
 *      its event loop is turning, it is killed after acceptTimeout; otherwise see blocked-kids.ts.
 *      `enforceDeadlines` in deadlines.ts finds late orders, and `onStatus` in statuses.ts handles
 *      the answers.
 *   5. If there is nothing to accept, the listener is watched again or backs off, so it never
 *      causes a busy loop: see `backOffListener` and `scheduleAcceptRetry` in backoff.ts.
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
  state.lastStepAt = now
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
    countListenerWakeup(step, listener)
  },
  status: (step, { kid, status }) => receiveStatus(step, getKid(step.state, kid), status),
  protocolViolation: (step, { kid, reason, detail }) =>
    killKid(step, getKid(step.state, kid), reason ?? 'protocol', detail),
  hangup: (step, { kid }) => onPipeClosed(step, getKid(step.state, kid)),
  unsent(step, { kid: number, seq, reason }) {
    const kid = getKid(step.state, number)
    if (kid.order !== undefined && kid.order.seq === seq) cancelOrder(step.state, kid, kid.order)
    if (reason === 'gone') onPipeClosed(step, kid)
    else killKid(step, kid, 'reads nothing', 'its command pipe is full')
  },
  tick: (step) => checkForBlockedKids(step),
  pingAll: (step) => checkForBlockedKids(step, true),
  starved: ({ state, now }, { kid, cpuWaitMs }) =>
    extendDeadlinesForCpuWait(state, getKid(state, kid), cpuWaitMs, now),
  stopped: (step, { kid, bySignal }) => onKidSuspended(step, getKid(step.state, kid), !bySignal),
  inspected(step, { kid: number, on }) {
    const kid = step.state.kids.get(number)
    if (kid !== undefined) setKidInspected(step, kid, on)
  },
  succeeded: (step, { kid }) => onCleanExit(step, getKid(step.state, kid)),
  reaped(step, { kid: number, ending }) {
    const kid = getKid(step.state, number)
    removeDeadKid(step, kid, ending)
    recordExitInStop(step, kid, ending)
    updateCanaryOnKidExit(step, kid, ending)
    if (!hasBeenUp(kid) && !isClusterWorker(kid)) failReload(step, kid)
    finishReloadIfDone(step)
    finishStopIfDone(step)
  },
  listenerTampered: onListenerTampered,
  opened: onListenerOpened,
  listenerNarrowed: onListenerNarrowed,
  listeningChanged: onListeningChanged,
  fork: onFork,
  appReady: onAppReady,
  workerExit: onWorkerExit,
  memory({ state }, { memory }) {
    state.pool.memory = memory
  },
  load: onLoadReading,
  taskLimit({ state }, { kidsThatFit = Number.POSITIVE_INFINITY }) {
    state.pool.kidsThatFitTasks = kidsThatFit
  },
  noMemoryForKid: quitOldestDrainingKid,
  recycle(step, { kid: number, reason = 'asked', urgency }) {
    const { state } = step
    const kid = state.kids.get(number)
    if (kid === undefined || isExiting(kid) || isFrozenUntilReload(state)) return
    if (urgency === 'drain first') drainBeforeSuccessor(step, kid, reason)
    // Do not recycle for a limit during an overload, where a cold kid would make it worse. The
    // limit is checked again in a second.
    else if (reason === 'asked' || urgency === 'now' || !state.isNewestFirst)
      markForReplacement(kid, reason)
    else return
    if (reason !== 'asked') updateCanaryOnGuardRecycle(state, kid, reason)
  },
  overMemoryLimit: (step, { kid, detail }) =>
    killKid(step, getKid(step.state, kid), 'memory limit', detail),
  kill(step, { kid: number }) {
    const kid = step.state.kids.get(number)
    if (kid !== undefined) killKid(step, kid, 'asked', 'requested by an operator')
  },
  shedConnections({ state, effects }, { listener, count }) {
    if (getListener(state, listener).open)
      effects.push({ type: 'shedConnections', listener, count })
  },
  reload: (step, event) =>
    event.settings.isScheduled ? reloadBetweenRuns(step, event.settings) : onReload(step, event),
  run: beginScheduledRun,
  traffic({ state: { traffic } }, { lastAt, responses }) {
    traffic.lastAt = Math.max(traffic.lastAt, lastAt)
    traffic.responses = responses
  },
  responses: onResponseCounts,
  connectionCounts: onConnectionCounts,
  promote({ state: { rollout } }) {
    if (rollout?.canary !== undefined) rollout.canary.isPromoted = true
  },
  abortCanary: (step, { reason }) => abortCanary(step, reason),
  ask({ state, effects }, { kid: number }) {
    const kid = state.kids.get(number)
    if (kid !== undefined && canRequestReport(kid)) requestConnectionReport(effects, kid)
  },
  reloadQueued: limitStartTimeForQueuedReload,
  freeze: freezePool,
  resize: (step, { by }) => resizePoolByOne(step, by),
  park: parkServer,
  upgrading({ state }, { on }) {
    state.isUpgrading = on
  },
  handOver: drainAfterHandover,
  shed: onConnectionsShed,
  stop: (step, { graceful, backlogLengths, forbidsSpawns }) => {
    beginStop(step, graceful, backlogLengths)
    if (forbidsSpawns) step.state.shutdown.poolSize = 0
  },
  turn: (step, { backlogLengths }) => runEventLoopTurn(step, backlogLengths),
}

function onConnectionsShed(
  step: Step,
  { listener: number, count, code }: Extract<Event, { type: 'shed' }>,
) {
  const { state, effects } = step
  const listener = getListener(state, number)
  listener.dequeuedCount += count
  state.counters.shed += count
  if (count > 0) effects.push({ type: 'shed', listener: number, count })
  if (code !== undefined) backOffListener(step, listener, code)
  else if (count === 0) {
    // The backlog seemed non-empty, but accept() found nothing. Back off instead of retrying next
    // turn.
    scheduleAcceptRetry(step, listener)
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
    if (kid.lastJob !== undefined) kid.lastJob.isRetireDue = true
    if (kid.ping !== undefined) updatePingOnStatus(kid, kid.ping, status, step.now)
  }
  if (getKidState(kid) !== stateBefore) kid.since = step.now
}

/*
 * A kid has closed a pipe, so treat it as leaving and give it no more orders. Usually it is already
 * dead and about to be reaped. If it keeps running, it is unreachable and gets killed.
 */
function onPipeClosed(step: Step, kid: Kid): void {
  const { acceptTimeout } = step.state.settings
  // Do this even if the hangup was seen before the kid came up, or it would be ordered repeatedly.
  if (kid.stage === 'up') markDraining(step, kid, acceptTimeout, 'closed its pipe')
  if (kid.stage === 'killed' || kid.hasClosedPipe) return
  kid.hasClosedPipe = true
  if (kid.stage !== 'pending') return
  // A pending kid stays pending. Otherwise it would be replaced before its death counts against the
  // restart budget.
  kid.deadline = Math.min(kid.deadline, step.now + acceptTimeout)
  kid.deadlineReason = 'closed its pipe'
}

function runEventLoopTurn(step: Step, backlogLengths: readonly number[]): void {
  const { state } = step
  if (state.hasOverloadReports) switchQueueOrder(step)
  if (step.now >= state.nextTurnAt) enforceDeadlines(step)
  if (state.hasUnits) superviseUnits(step)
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
  for (const suspect of findings.gotEinval) {
    // If the listener itself was shut down, these kids are not to blame.
    const kid = depth < 0 ? undefined : state.kids.get(suspect)
    if (kid !== undefined) killKid(step, kid, 'bad listener', 'its accept failed with EINVAL')
  }
  findings.gotEinval.length = 0
  if (depth < 0) {
    // The once-per-second listener check repairs and reports this.
    backOffListener(step, listener)
    return 0
  }
  if (depth > 0) listener.emptyWakeups = 0
  if (findings.answeredEmpty.length > 0) countEmptyAnswers(step, listener, depth)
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
  const fairShare =
    waitingCount === 1 ? 0 : Math.floor(waitingCount / poolSnapshot(step).stayingCount)
  let unservedCount = waitingCount
  // Connections that neither an existing order nor one of these assignments covers.
  let spareCount = waitingCount - standingConnections
  for (const { count } of shares) spareCount -= count
  for (const { kid, count: share, isForQueue } of shares) {
    const standingCount =
      fairShare > share ? standingOrderSizeForIdleKid(state, kid, fairShare, share + spareCount) : 0
    if (standingCount > share) {
      spareCount -= standingCount - share
      sendAcceptOrder(step, kid, number, standingCount, 'standing')
    } else {
      unservedCount -= share
      sendAcceptOrder(step, kid, number, share, isForQueue ? 'queue' : 'plain')
    }
  }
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

/*
 * Counts answers of 0 that came while connections were waiting. One may be bad luck. After three in
 * a row, with other kids accepting from the same backlog in between, the kid is at fault. If no kid
 * accepts, none is blamed.
 */
function countEmptyAnswers(step: Step, listener: ListenerState, depth: number): void {
  const { number, findings, accepted } = listener
  const { reservedConnections } = poolSnapshot(step).orders[number] as OpenOrders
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
    if (emptyAnswerCount < 3 + countUnansweredForListener(step.state, number) - reservedConnections)
      continue
    const detail = `accepted nothing ${emptyAnswerCount} times in a row while other kids accepted connections`
    killKid(step, kid, 'accepts nothing', detail)
  }
  findings.answeredEmpty.length = 0
}
