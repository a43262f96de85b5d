/** The rules of each step of a drain. docs/reference/shutdown.md describes them for users. */

import {
  backgroundGraceMs,
  closeSpreadMs,
  deadlinesOf,
  isPast,
  signalListenerReserveMs,
} from './deadlines.js'
import type { PendingWorkScope } from './facts.js'
import {
  findLastClientAt,
  hasConnections,
  hasHandlerShutdownCode,
  isAppHandlingShutdown,
  isFinished,
  isSignalledAtOnce,
  mayWaitAsPrimary,
  requestScopeUntil,
  workScopeUntil,
} from './obstacles.js'
import { canFinishInTime, isAwaitedWork, isRequestWork, type PendingItem } from './pending-items.js'
import { type DrainStep, timeoutMsOf } from './state.js'
import type { Drain, PollResult, StreamSelection } from './types.js'

/** How long the app may send final messages on its streams before the kid starts to close them. */
const streamCloseGraceMs = 1_000

export interface StepRules {
  /** Without it, every kid takes the step. */
  applies?(drain: Drain): boolean
  enter?(drain: Drain): void
  /** The work that the step's polls measure, except the first one, which has no pause. */
  scope?(drain: Drain): PendingWorkScope
  asksIfNeededAsPrimary?(drain: Drain): boolean
  /** Called at each poll. A step without it has no polls. */
  isDone?(drain: Drain, poll: PollResult): boolean
}

/** Waits until no client waits for a response. */
const finishRequests: StepRules = {
  isDone: (drain) =>
    drain.facts.connections.every((each) => isFinished(drain, each)) || isPast(drain, 'signal'),
}

/** Delays the signal for other kids and for WebSockets, because a listener may end the process. */
const waitForPeers: StepRules = {
  applies: ({ facts }) => isAppHandlingShutdown(facts),
  asksIfNeededAsPrimary: (drain) => mayWaitAsPrimary(drain) && !isSignalledAtOnce(drain),
  isDone: (drain, { isNeededAsPrimary }) =>
    (isPast(drain, 'peers') || drain.facts.haveWebSocketsCaughtUp) && !isNeededAsPrimary,
}

/** Delays the signal for the work that follows responses, such as mail and webhooks. */
const waitForWork: StepRules = {
  applies: (drain) => isAppHandlingShutdown(drain.facts) && !isSignalledAtOnce(drain),
  enter(drain) {
    // Long polls may go on until the signal, and must not restart the wait for loops.
    drain.state.lastClientBeforeWorkAt = findLastClientAt(drain)
  },
  scope: (drain) => workScopeUntil(drain, 'work', drain.state.lastClientBeforeWorkAt),
  isDone(drain, { work }) {
    const { state, now, actions } = drain
    if (work === undefined || (work.some(canFinishInTime) && !isPast(drain, 'work'))) return false
    state.signalDelayMs = now - state.stepStartedAt
    // Now, because the listener may end the process.
    actions.push({ type: 'logBackground', items: work.filter(({ isDropped }) => isDropped) })
    return true
  },
}

/** The processes of a unit exit in a fixed order. */
const stopUnit: StepRules = {
  applies: ({ facts }) => facts.isInClusterUnit,
  enter: ({ actions }) => actions.push({ type: 'stopUnit' }),
  isDone: ({ state }) => state.hasCallEnded,
}

/**
 * For an app without a listener, and for a handler. Nothing else protects their work, so it gets
 * all the time. The streams of sessions stay open meanwhile, because they carry its results. But a
 * handler's shutdown code may be what ends that work, so it waits only as long as a listener.
 */
const closeStreams: StepRules = {
  applies: ({ facts }) => !isAppHandlingShutdown(facts),
  scope: (drain) => workScopeUntil(drain, 'work'),
  asksIfNeededAsPrimary: mayWaitAsPrimary,
  isDone(drain, { work, isNeededAsPrimary = false }) {
    const { state, facts, now, actions } = drain
    const { hadConnections, hadWebSockets, wasNeededAsPrimary } = state.previous
    const isOpen = hasConnections(drain) || isNeededAsPrimary
    if (isOpen) state.stepDeadline = now + backgroundGraceMs
    if (work === undefined) return false
    if (hadWebSockets) state.lastClientAt = now
    // A close or a message may start more work, so only a poll after the last one counts.
    const wasOpen = facts.tracksWork && (hadConnections || wasNeededAsPrimary)
    const mayWait = !isPast(drain, hasHandlerShutdownCode(facts) ? 'work' : 'signal')
    if (!isOpen && !wasOpen && !(mayWait && work.some(canFinishInTime))) {
      if (!hasLateWork(drain, work)) endWaitForWork(drain, work)
      return true
    }
    actions.push({
      type: 'closeStreams',
      streams: selectStreams(drain, work),
      // A handler closes its detached connections itself.
      flushDeadline: facts.runsApp ? deadlinesOf(drain).peers : undefined,
      withinMs: closeSpreadMs(state, now),
    })
    return false
  },
}

function selectStreams(drain: Drain, work: readonly PendingItem[]): StreamSelection {
  if (work.some(isAwaitedWork) && !isPast(drain, 'signal')) return 'none'
  return isPast(drain, 'longPolls') ? 'streams' : 'streams but long polls'
}

/** Whether the last connection has closed so late that its work has had no time. */
function hasLateWork(drain: Drain, work: readonly PendingItem[]): boolean {
  return work.length > 0 && drain.state.stepDeadline > deadlinesOf(drain).signal
}

/** Such as the save in the `close` listener of a connection that was cut. */
const finishLateWork: StepRules = {
  applies: (drain) => drain.state.step === 'closeStreams' && hasLateWork(drain, drain.state.work),
  scope: (drain) => workScopeUntil(drain, 'exit'),
  isDone(drain, { work }) {
    const { state, facts, now } = drain
    const { close, exit } = deadlinesOf(drain)
    const latestAt = hasHandlerShutdownCode(facts) ? (state.cleanupDeadline ?? close) : exit
    const hasTime = now < Math.min(state.stepDeadline, latestAt)
    if (work === undefined || (hasTime && work.some(isAwaitedWork))) return false
    endWaitForWork(drain, work)
    return true
  },
}

/** A handler's work gets more time after its shutdown code. */
function endWaitForWork(drain: Drain, work: readonly PendingItem[]): void {
  if (hasHandlerShutdownCode(drain.facts)) {
    drain.state.isTeardownEarly = work.some(isRequestWork)
    drain.actions.push({ type: 'markTimers' })
  } else logWorkLeft(drain, work)
}

function logWorkLeft(drain: Drain, work: readonly PendingItem[]): void {
  const deadlines = deadlinesOf(drain)
  const isWorkLimit = deadlines.work < deadlines.signal && !work.some(canFinishInTime)
  drain.actions.push(
    { type: 'logUnfinished', step: 'wait for work', items: work, isWorkLimit },
    { type: 'logBackground', items: work.filter(({ isBackground }) => isBackground) },
  )
}

/** Shuts down the app behind an HTTP handler. Teardown must run even if that never ends. */
const closeApp: StepRules = {
  applies: ({ facts }) => facts.hasAppToClose,
  enter: ({ actions }) => actions.push({ type: 'closeApp' }),
  isDone(drain) {
    if (drain.state.hasCallEnded) return true
    if (!isPast(drain, 'exit')) return false
    const items = [{ description: "the app's close()", count: 1 }]
    drain.actions.push({ type: 'logUnfinished', step: 'signal the app', items })
    return true
  },
}

/**
 * Calls the listeners, and gives them some time in any case: what they wait for may not show, such
 * as the next tick of an interval.
 */
const signal: StepRules = {
  applies: ({ facts }) => facts.signal.hasListeners,
  enter(drain) {
    const { state, facts, now, actions } = drain
    prepareForSignal(drain)
    const signalledAt = facts.signal.receivedAt ?? now
    // A late signal leaves teardown half of the time.
    const timeMs = facts.hasTeardown ? state.killDeadline - signalledAt : timeoutMsOf(state)
    state.stepDeadline = signalledAt + signalListenerReserveMs(timeMs)
    actions.push({ type: 'callListeners' })
  },
  isDone: (drain) =>
    drain.facts.signal.isDone || drain.now >= drain.state.stepDeadline || isPast(drain, 'exit'),
}

/**
 * The app's listener is about to run, here or in the primary of the unit. It may end the process at
 * any time, and its `server.close()` would wait for the streams forever.
 */
export function prepareForSignal(drain: Drain): void {
  const { state, facts, now } = drain
  if (Number.isFinite(state.closeStreamsAt)) return
  state.closeStreamsAt = now + streamCloseGraceMs
  state.isSignalEarly =
    (facts.runsApp && state.work.some(isRequestWork)) ||
    facts.connections.some((each) => each.isAwaitedResponse)
}

/** Gives the listeners all the time that is left, for as long as they show any activity. */
const waitForListener: StepRules = {
  applies: ({ state }) => state.step === 'signal',
  scope: (drain) => workScopeUntil(drain, 'exit'),
  isDone(drain, poll) {
    const { state, facts, actions } = drain
    if (facts.signal.isDone) return true
    // A handler's listener must not wait for work that only `teardown` ends.
    const work = facts.runsApp ? poll.work : []
    if (work === undefined) return false
    const items = [...facts.listenerItems, ...work.filter(canFinishInTime)]
    const isActive = items.length > 0 || state.previous.hadConnections
    if (isActive && !isPast(drain, 'exit')) return false
    // The line below names all that is cut.
    if (items.length > 0) state.isSignalEarly = false
    actions.push(
      { type: 'logUnfinished', step: 'signal the app', items },
      { type: 'logBackground', items: work.filter((each) => !isAwaitedWork(each)) },
    )
    return true
  },
}

/** A listener that is done may have left connections open. */
const waitForConnections: StepRules = {
  applies: ({ state }) => state.step === 'waitForListener',
  enter: ({ actions }) => actions.push({ type: 'stopWaitingForListeners' }),
  isDone(drain) {
    if (hasConnections(drain)) return false
    logIfSignalWasEarly(drain)
    return true
  },
}

/** Logs what the app's listener has neither finished nor cancelled. */
export function logIfSignalWasEarly(drain: Drain): void {
  const { state, facts, actions } = drain
  if (!state.isSignalEarly) return
  state.isSignalEarly = false
  if (state.cleanupDeadline === undefined) actions.push({ type: 'logCutResponses' })
  if (facts.runsApp) logLeftovers(drain)
}

export function logLeftovers(drain: Drain): void {
  const { work, signal } = deadlinesOf(drain)
  const scope = requestScopeUntil(drain, 'work')
  drain.actions.push({ type: 'logLeftovers', scope, isWorkLimit: work < signal })
}

const teardown: StepRules = {
  enter({ state, actions }) {
    // A quick stop has nothing to report.
    state.isSignalEarly = false
    actions.push({ type: 'tearDown' })
  },
}

/** Waits for the work that a handler's shutdown code has begun, or has not ended. */
const finishLastWork: StepRules = {
  applies: ({ state, facts }) =>
    !state.hasQuit && facts.tracksWork && hasHandlerShutdownCode(facts),
  scope: (drain) => workScopeUntil(drain, 'work'),
  isDone(drain, poll) {
    const { state, facts, now } = drain
    const work = poll.work ?? facts.peekWork(workScopeUntil(drain, 'work'))
    const limit = now < state.stepStartedAt + backgroundGraceMs ? 'exit' : 'signal'
    // Most handlers have nothing left, and need no pause to show that.
    const isWorking =
      poll.work === undefined
        ? state.isTeardownEarly || work.some(isAwaitedWork)
        : work.some(canFinishInTime) && !isPast(drain, limit)
    if (isWorking && !state.hasQuit) return false
    state.isTeardownEarly = false
    logWorkLeft(drain, work)
    return true
  },
}

export const rulesByStep: Readonly<Record<DrainStep, StepRules>> = {
  serving: {},
  predrain: {},
  finishRequests,
  waitForPeers,
  waitForWork,
  stopUnit,
  closeStreams,
  finishLateWork,
  closeApp,
  signal,
  waitForListener,
  waitForConnections,
  teardown,
  finishLastWork,
  exit: { enter: ({ actions }) => actions.push({ type: 'exit' }) },
}
