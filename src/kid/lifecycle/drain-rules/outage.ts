/** What a drain no longer waits for while it is an outage, because nobody serves new clients. */

import { backgroundGraceMs, isPast } from './deadlines.js'
import type { ConnectionFacts } from './facts.js'
import { isAppHandlingShutdown } from './obstacles.js'
import { identityOf, type PendingItem } from './pending-items.js'
import { type DrainState, hasReached, isBlockingClients } from './state.js'
import type { Drain } from './types.js'

/**
 * Whether an app's connection counts as a stream: nobody wants its response, or it has had its time
 * in the predrain. A slow GET whose client waits is never given up sooner.
 */
export function isGivenUp({ state, facts, now }: Drain, connection: ConnectionFacts): boolean {
  if (!facts.runsApp || !hasReached(state, 'finishRequests')) return false
  if (isBlockingClients(state) && connection.isAbandonedRead) return true
  const { predrain } = state
  if (!predrain?.connections.has(connection) || now < predrain.startedAt + predrain.timeoutMs)
    return false
  // Only the app's listener knows when its protocol allows a close.
  if (connection.isAwaitingRequest || (connection.isRaw && isAppHandlingShutdown(facts)))
    return false
  const earlierStreams = predrain.connections.get(connection)
  return connection.streams?.every((each) => earlierStreams?.includes(each)) ?? true
}

/**
 * Gives work that may never end only the time of a timer, but at least 3 s of its own: the last
 * step of a long job may be to publish its result. Returns `work` with that applied.
 */
export function limitEndlessWork(
  drain: Drain,
  work: readonly PendingItem[],
): readonly PendingItem[] {
  const { state, now } = drain
  if (!isBlockingClients(state) && !state.isExpedited) return work
  const overdue = findOverdueWork(state, now)
  // Among recycled kids that pile up, any write without a response is taken for such work.
  const isEndless = (item: PendingItem) =>
    item.mayNeverEnd ||
    overdue.has(item.id) ||
    (state.isExpedited && item.unansweredMs !== undefined)
  const earlier = state.endlessWorkSince
  const ids = work.filter(isEndless).map(identityOf)
  state.endlessWorkSince = new Map(ids.map((id) => [id, earlier.get(id) ?? now]))
  if (!isPast(drain, 'work')) return work
  const isOver = (item: PendingItem) =>
    now >= (state.endlessWorkSince.get(identityOf(item)) ?? Infinity) + backgroundGraceMs
  return work.map((each) => (isOver(each) ? { ...each, isDueAfterDeadline: true } : each))
}

/** Work without an `id`, such as file I/O, may be a later request's, and so is never overdue. */
function findOverdueWork({ predrain }: DrainState, now: number): Set<unknown> {
  const isOverdue = predrain !== undefined && now >= predrain.workListedAt + predrain.timeoutMs
  return new Set(isOverdue ? predrain.work.flatMap(({ id }) => (id === undefined ? [] : [id])) : [])
}
