/** What each poll of a drain does, whatever the step. */

import { closeSpreadMs, deadlinesOf, isPast, rawCloseSpreadMs } from './deadlines.js'
import type { PendingWorkScope } from './facts.js'
import { hasConnections, isAppHandlingShutdown, requestScopeUntil } from './obstacles.js'
import { isAwaitedWork, isRequestWork, type PendingItem } from './pending-items.js'
import { extendForQueue, isBlockingClients, isExitUrgent, recordResponse } from './state.js'
import type { Drain, PollResult } from './types.js'

/**
 * Once the streams of a signalled app are being closed, output may keep a WebSocket open this long.
 * Many apps force their exit after 5 s.
 */
const signalledFlushMs = 3_000

/** Call it before the rules of the step. */
export function beginPoll(drain: Drain, { work }: PollResult): void {
  const { state, facts, now, actions } = drain
  if (work !== undefined) applyMeasuredWork(drain, work)
  extendForQueue(state, facts.queueShrankAt)
  recordActivity(drain)
  if (isBlockingClients(state) && !state.previous.wasBlockingClients) {
    state.previous.wasBlockingClients = true
    actions.push({ type: 'blockClients' })
  }
  if (now >= state.closeStreamsAt) closeEndlessConnections(drain)
  if (state.cleanupDeadline === undefined && isPast(drain, 'close')) {
    // The parent would kill the kid with these connections, before its shutdown code has run.
    state.cleanupDeadline = now + (state.killDeadline - now) / 3
    actions.push({ type: 'cutConnections' })
  }
}

/** Call it after them. */
export function endPoll(drain: Drain, { isNeededAsPrimary = false }: PollResult): void {
  const { previous } = drain.state
  previous.hadConnections = hasConnections(drain)
  previous.hadWebSockets = drain.facts.detachedCount > 0
  previous.wasNeededAsPrimary = isNeededAsPrimary
}

/** The scope of the next poll, if connections are to be closed as soon as some work has ended. */
export function chooseScopeForClosing(drain: Drain): PendingWorkScope | undefined {
  const { state } = drain
  if (isClosingRaw(drain)) {
    state.workPurpose = 'rawConnections'
    // Any work that can end in time may be the result that a quiet client waits for.
    return { ...requestScopeUntil(drain, 'close'), childrenStartedSince: 0 }
  }
  state.workPurpose = isWatchingStreams(drain) ? 'eventStreams' : 'step'
  return state.workPurpose === 'step' ? undefined : requestScopeUntil(drain, 'work')
}

function applyMeasuredWork(
  { state, facts, now, actions }: Drain,
  work: readonly PendingItem[],
): void {
  state.work = work
  const requestWork = work.filter(isRequestWork)
  if (state.workPurpose === 'eventStreams') state.hasStreamWork = requestWork.some(isAwaitedWork)
  if (state.workPurpose !== 'rawConnections') return
  // A listener's `server.close()` must not wait for what may be the next run of a cron job.
  const isWorking = (isAppHandlingShutdown(facts) ? requestWork : work).some(isAwaitedWork)
  actions.push({
    type: 'closeQuiet',
    areIncluded: !isWorking,
    withinMs: rawCloseSpreadMs(state, now),
  })
}

function recordActivity({ state, facts, now }: Drain): void {
  const { previous } = state
  const { connections, runsApp } = facts
  if (connections.some((each) => !each.isRaw && each.isActive)) recordResponse(state, now)
  const raw = connections.filter((each) => each.isRaw && each.isOpen)
  if (raw.some((each) => each.isActive)) state.lastRawActivityAt = now
  // The end of a connection may start work too, such as saving a session.
  if (previous.hadRawConnections && raw.length === 0) {
    state.lastRawActivityAt = now
    state.lastClientAt = now
  }
  previous.hadRawConnections = raw.length > 0
  const hasHandlerConnections =
    !runsApp && (facts.detachedCount > 0 || connections.some((each) => each.isInUse))
  if (previous.hadHandlerConnections && !hasHandlerConnections) recordResponse(state, now)
  previous.hadHandlerConnections = hasHandlerConnections
}

function closeEndlessConnections(drain: Drain): void {
  const { state, now, actions } = drain
  const sparesEventResponses = state.hasStreamWork && isWatchingStreams(drain)
  actions.push({
    type: 'closeStreams',
    streams: sparesEventResponses ? 'endless but event responses' : 'endless',
    flushDeadline: Math.min(deadlinesOf(drain).peers, state.closeStreamsAt + signalledFlushMs),
    withinMs: closeSpreadMs(state, now),
  })
}

/** Whether there are raw connections, and those that are quiet are closed when no work is left. */
function isClosingRaw({ state, facts, now }: Drain): boolean {
  if (!state.previous.hadRawConnections || !facts.tracksWork) return false
  return isAppHandlingShutdown(facts) ? now >= state.closeStreamsAt : isExitUrgent(state)
}

/**
 * Whether the event streams of a signalled app stay open as long as it has work, as they do without
 * a listener. Only in a stop, because in the reload of one copy new clients would wait.
 */
function isWatchingStreams({ state, facts }: Drain): boolean {
  return (
    state.isStopping &&
    Number.isFinite(state.closeStreamsAt) &&
    state.settings.waitForWork !== 'off' &&
    facts.tracksWork &&
    facts.connections.some((each) => each.isEventResponse)
  )
}
