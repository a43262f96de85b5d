/** What a drain no longer waits for while it is an outage, because nobody serves new clients. */

import { backgroundGraceMs, isPast } from './deadlines.js'
import type { ConnectionFacts } from './facts.js'
import { identityOf, type PendingItem } from './pending-items.js'
import { type DrainState, hasReached, isBlockingClients, type Predrain } from './state.js'
import type { Drain } from './types.js'

/**
 * Whether an app's connection counts as a stream: nobody wants its response, or it has had its time
 * before the drain. A slow GET whose client waits is never given up sooner.
 */
export function isGivenUp({ state, facts, now }: Drain, connection: ConnectionFacts): boolean {
  if (!facts.runsApp) return false
  if (isBlockingClients(state) && connection.isAbandonedRead) return true
  const connections = findExpiredPredrain(state, now)?.connections
  if (!connections?.has(connection) || connection.isAwaitingRequest) return false
  const { latestStream } = connection
  return latestStream === undefined || latestStream === connections.get(connection)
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
  if (!isBlockingClients(state)) return work
  const overdue = new Set(findExpiredPredrain(state, now)?.work.map(identityOf))
  const endless = work.filter((each) => each.mayNeverEnd || overdue.has(identityOf(each)))
  const earlier = state.endlessWorkSince
  state.endlessWorkSince = new Map(
    endless.map(identityOf).map((id) => [id, earlier.get(id) ?? now]),
  )
  if (!isPast(drain, 'work')) return work
  const isOver = (item: PendingItem) =>
    now >= (state.endlessWorkSince.get(identityOf(item)) ?? Infinity) + backgroundGraceMs
  return work.map((each) => (isOver(each) ? { ...each, isDueAfterDeadline: true } : each))
}

/** Only in the drain. Before it, the predrain would forget a connection that is given up. */
function findExpiredPredrain(state: DrainState, now: number): Predrain | undefined {
  const { predrain } = state
  const isExpired = predrain !== undefined && now >= predrain.deadline
  return isExpired && hasReached(state, 'finishRequests') ? predrain : undefined
}
