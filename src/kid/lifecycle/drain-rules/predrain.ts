/**
 * The wait of one copy before its drain, in which nobody would serve new clients. It keeps serving
 * until the connections and the work that it had at the start have ended. It does not wait for
 * later requests, because with steady traffic there is always one.
 */

import { drainGraceMs } from '../../../options/request-limits.js'
import { URGENT_DRAIN_GRACE_MS } from '../../../protocol/drain-deadline.js'
import { AWAITS_REQUEST, AWAITS_TCP_CLIENT } from '../../../protocol/statuses.js'
import type { ConnectionFacts } from './facts.js'
import { holdsDrain, workScopeUntil } from './obstacles.js'
import { identityOf, isAwaitedWork, type PendingItem } from './pending-items.js'
import { applyParentDeadline, type DrainState, type Predrain, startTimeout } from './state.js'
import type { Drain } from './types.js'

/** A shorter wait is not worth a message. */
const firstNoticeDelayMs = 1_500
const minNoticeIntervalMs = 1_000
/** For `seemsHung`. */
const minStallMs = 1_000
const manyRequests = 5

export function startPredrain(drain: Drain, timeoutMs: number): Predrain {
  const { state, facts, now } = drain
  // The work that a drain would wait for, if it began now.
  const asIfDraining: DrainState = { ...state }
  applyParentDeadline(asIfDraining, now + timeoutMs, timeoutMs)
  startTimeout(asIfDraining, now)
  if (facts.connectionCount > 0) asIfDraining.lastClientAt = now
  const predrain: Predrain = {
    startedAt: now,
    timeoutMs,
    scope: workScopeUntil({ ...drain, state: asIfDraining }, 'work'),
    connections: new Map(facts.connections.map((each) => [each, each.streams])),
    work: [],
    workListedAt: now,
    hasLaterWork: false,
    seemsHung: seemsHung(facts.connections),
    isOver: false,
    notice: '',
    nextNoticeAt: now + firstNoticeDelayMs,
  }
  predrain.work = listWork(drain, predrain)
  return predrain
}

/** Forgets what has ended. Returns whether the wait is over. */
export function pollPredrain(drain: Drain, predrain: Predrain): boolean {
  const { facts, now, actions } = drain
  // Otherwise a later request on an old connection would count as overdue.
  for (const each of predrain.connections.keys())
    if (!isAwaited(drain, predrain, each)) predrain.connections.delete(each)
  forgetEndedWork(drain, predrain)
  predrain.seemsHung = seemsHung(facts.connections)
  const obstacle = findObstacle(drain, predrain)
  if (obstacle === undefined || facts.isFull) return true
  if (obstacle !== predrain.notice && now >= predrain.nextNoticeAt) {
    predrain.notice = obstacle
    predrain.nextNoticeAt = now + minNoticeIntervalMs
    actions.push({ type: 'sendStatus', status: { type: 'awaits', text: obstacle } })
  }
  return false
}

/**
 * Whether a new client is better left to the successor. It cannot wait for the next poll, because
 * the client of a long poll returns at once.
 */
export function isOverBeforeOrder(drain: Drain, predrain: Predrain): boolean {
  return predrain.seemsHung || findObstacle(drain, predrain) === undefined
}

/** Whether the idle connections need no `drainGrace` in the drain that begins now. */
export function hasHadGrace(drain: Drain, predrain: Predrain): boolean {
  const awaited = [...predrain.connections.keys()].filter((each) =>
    isAwaited(drain, predrain, each),
  )
  if (awaited.length === 0) return true
  const hasLasted = drain.now >= predrain.startedAt + graceMsOf(drain.state)
  return hasLasted && !awaited.some((each) => each.isAwaitingRequest)
}

function findObstacle(drain: Drain, predrain: Predrain): string | undefined {
  const { facts } = drain
  const hadConnections = predrain.connections.size > 0
  for (const each of predrain.connections.keys()) {
    if (!isAwaited(drain, predrain, each)) predrain.connections.delete(each)
    else if (each.isAwaitingRequest) return 'an idle connection'
    else return each.isRaw ? AWAITS_TCP_CLIENT : AWAITS_REQUEST
  }
  // The work of the last request has ended with it, after the last poll.
  if (hadConnections) forgetEndedWork(drain, predrain)
  // Work that no running request explains may be the next step of an earlier job.
  const isRunning = (each: ConnectionFacts) => !each.isAwaitingRequest && holdsDrain(drain, each)
  if (predrain.work.length === 0 && !predrain.hasLaterWork && !facts.connections.some(isRunning)) {
    predrain.work = listWork(drain, predrain)
    predrain.workListedAt = drain.now
  }
  if (predrain.work.length > 0) return predrain.work[0]?.description
  // Last, so that no later message has had time to begin.
  return facts.haveWebSocketsCaughtUp ? undefined : "a WebSocket's message"
}

function isAwaited(drain: Drain, predrain: Predrain, connection: ConnectionFacts): boolean {
  const { startedAt, connections } = predrain
  const { streams } = connection
  if (streams?.some((each) => connections.get(connection)?.includes(each)) === false) return false
  if (!connection.isAwaitingRequest) return holdsDrain(drain, connection)
  return drain.now < Math.max(startedAt, connection.idleSince ?? 0) + graceMsOf(drain.state)
}

function graceMsOf({ settings }: DrainState): number {
  return settings.policies.waitsFullDrainGrace ? drainGraceMs(settings) : URGENT_DRAIN_GRACE_MS
}

function forgetEndedWork(drain: Drain, predrain: Predrain): void {
  if (predrain.work.length === 0) return
  const awaited = new Set(predrain.work.map(identityOf))
  const pending = listWork(drain, predrain)
  predrain.work = pending.filter((each) => awaited.has(identityOf(each)))
  if (predrain.work.length > 0 && predrain.connections.size === 0)
    predrain.hasLaterWork = pending.length > predrain.work.length
}

function listWork({ facts }: Drain, { scope }: Predrain): PendingItem[] {
  // The result of a call may be for a client that the drain would disconnect.
  const hasStreams = () =>
    facts.connections.some(
      (each) => each.isOpen && (each.isRaw || each.isStream || each.isSessionStream),
    )
  return facts
    .peekWork(scope)
    .filter(
      (each) => isAwaitedWork(each) && (!each.mayNeverEnd || (each.mayBeCall && hasStreams())),
    )
}

/**
 * Whether the app leaves one request after the other unanswered: two if it has answered nothing
 * since, or else many, because its health check may still work. A single burst proves nothing.
 */
function seemsHung(connections: readonly ConnectionFacts[]): boolean {
  const stalled = connections
    .map((connection) => ({ connection, stallMs: connection.responseStallMs }))
    .filter(({ stallMs }) => stallMs >= minStallMs)
  const stallTimes = stalled
    .filter(({ connection }) => stalled.length >= manyRequests || connection.hasSeenNoWorkEnd)
    .map(({ stallMs }) => stallMs)
    .sort((a, b) => a - b)
  return (stallTimes.at(-1) ?? 0) - (stallTimes[0] ?? 0) >= minStallMs
}
