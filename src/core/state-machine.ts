/** `step(state, event, now)` returns the effects of an event. round.ts has the accept round. */

import { limitStartTimeForQueuedReload } from './deadlines.js'
import type { Effect, Event } from './events.js'
import {
  checkForBlockedKids,
  requestConnectionReport,
  setKidInspected,
  updatePingOnStatus,
} from './kids/blocked-kids.js'
import { compensateForSuspend, extendDeadlinesForCpuWait } from './kids/deadline-clock.js'
import { hasBeenUp } from './kids/ending.js'
import type { Kid } from './kids/kid-record.js'
import { getKidState, isExiting } from './kids/kid-states.js'
import { markForReplacement } from './kids/recycling.js'
import { onKidSuspended } from './kids/suspended-kids.js'
import { endOldestDrain, killKid, markDraining, removeDeadKid } from './kids/termination.js'
import {
  onListenerOpened,
  onListenerVacated,
  onListeningChanged,
} from './listeners/app-listeners.js'
import { countListenerWakeup } from './listeners/backlog-length-check.js'
import { backOffListener, scheduleAcceptRetry, unwatchListener } from './listeners/backoff.js'
import { onListenerTampered } from './listeners/tampering.js'
import { cancelOrder } from './orders/orders.js'
import { freezePool, isFrozenUntilReload } from './pool/freeze.js'
import { onLoadReading } from './pool/load-sampling.js'
import { beginScheduledRun, reloadBetweenRuns } from './pool/scheduled-runs.js'
import { resizePoolByOne } from './pool/sizing.js'
import { drainBeforeSuccessor } from './pool/spawn-room.js'
import { recordExitInStop } from './pool/stop-replacements.js'
import {
  abortCanary,
  onConnectionCounts,
  onReload,
  onResponseCounts,
  updateCanaryOnGuardRecycle,
  updateCanaryOnKidExit,
} from './rollout/canary.js'
import { failReload, finishReloadIfDone } from './rollout/rollout.js'
import { runRound } from './round.js'
import { canRequestReport, getKid, getListener, type State } from './state.js'
import { onCleanExit, onStatus } from './statuses.js'
import { newStep, type Step } from './step.js'
import {
  beginStop,
  drainAfterHandover,
  finishStopIfDone,
  parkAfterPredrain,
  parkServer,
} from './stopping.js'
import { isClusterWorker } from './units/members.js'
import { onAppReady, onFork, onWorkerExit } from './units/units.js'

/**
 * Handles one event at `now` (monotonic milliseconds). Returns the effects to perform, in order.
 *
 * The state belongs to the caller and is mutated in place. There is no other I/O: no clock and no
 * file descriptor. The same state, event and time always produce the same effects.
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
  // A record is handled at its own time, which may lie before that of earlier steps.
  status: (step, event) =>
    receiveStatus(
      event.recordedAt === undefined ? step : { ...step, now: event.recordedAt },
      event,
    ),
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
  reaped(step, { kid: number, ending, runningRequestCount }) {
    const kid = getKid(step.state, number)
    removeDeadKid(step, kid, ending, runningRequestCount)
    recordExitInStop(step, kid, ending)
    updateCanaryOnKidExit(step, kid, ending)
    if (!hasBeenUp(kid) && !isClusterWorker(kid)) failReload(step, kid)
    finishReloadIfDone(step)
    finishStopIfDone(step)
  },
  listenerTampered: onListenerTampered,
  opened: onListenerOpened,
  listenerVacated: onListenerVacated,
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
  noMemoryForKid: endOldestDrain,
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
    if (reason === 'asked') return
    // Each further request would take more memory.
    kid.mayPredrain = false
    updateCanaryOnGuardRecycle(state, kid, reason)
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
  parkAfterPredrain,
  skipPredrain({ state }) {
    for (const kid of state.kids.values()) kid.mayPredrain = false
  },
  changeEnded({ state }) {
    for (const kid of state.kids.values())
      if (kid.replaceReason === '') kid.mayPredrain = state.settings.runsApp
  },
  upgrading({ state }, { on }) {
    state.isUpgrading = on
    state.isParkPending &&= on
  },
  handOver: drainAfterHandover,
  shed: onConnectionsShed,
  interrupt({ state }) {
    state.shutdown.isInterrupted = true
  },
  stop: (step, { graceful, backlogLengths, forbidsSpawns }) => {
    beginStop(step, graceful, backlogLengths)
    if (forbidsSpawns) step.state.shutdown.poolSize = 0
  },
  turn: (step, { backlogLengths }) => runRound(step, backlogLengths),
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

function receiveStatus(step: Step, event: Extract<Event, { type: 'status' }>): void {
  const { status, isObserved, recordedAt } = event
  const kid = getKid(step.state, event.kid)
  // A `resume` is recorded before its request's microtasks run, and those may block the kid.
  const isSignOfLife = recordedAt === undefined || status.type !== 'resume'
  const isReported = isObserved && kid.stage !== 'killed'
  const stateBefore = getKidState(kid)
  const violation = onStatus(step, kid, status)
  // The line comes before the effects that it has caused.
  if (isReported && violation === undefined)
    step.effects.unshift({ type: 'statusReceived', kid: kid.number, status })
  if (violation !== undefined) killKid(step, kid, 'protocol', violation)
  else if (kid.stage !== 'killed' && isSignOfLife) {
    // The kid is responsive, so it has read its notices.
    kid.unreadNotices = 0
    kid.lastStatusAt = Math.max(kid.lastStatusAt, step.now)
    if (kid.unit !== undefined) kid.unit.isHung = false
    if (kid.lastJob !== undefined) kid.lastJob.isRetireDue = true
    if (kid.ping !== undefined) updatePingOnStatus(kid, kid.ping, status, step.now)
  }
  if (getKidState(kid) !== stateBefore) kid.since = Math.max(kid.since, step.now)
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
