/** What a drain no longer waits for while it is an outage, because nobody serves new clients. */

import { backgroundGraceMs, isPast } from './deadlines.js'
import type { ConnectionFacts } from './facts.js'
import { identityOf, isAwaitedWork, isRequestWork, type PendingItem } from './pending-items.js'
import { type DrainState, isBlockingClients, type Predrain } from './state.js'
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

/** Gives work that may never end only the time of a timer. Returns `work` with that applied. */
export function limitEndlessWork(
  drain: Drain,
  work: readonly PendingItem[],
): readonly PendingItem[] {
  const { state, now } = drain
  if (!isBlockingClients(state) || !isPast(drain, 'work')) return work
  const overdue = new Set(findExpiredPredrain(state, now)?.work.map(identityOf))
  const mayNeverEnd = (item: PendingItem) => item.mayNeverEnd || overdue.has(identityOf(item))
  // A job's last step may be to publish its result.
  if (work.some((each) => isAwaitedWork(each) && isRequestWork(each) && !mayNeverEnd(each)))
    state.lastLongWorkAt = now
  if (now < state.lastLongWorkAt + backgroundGraceMs) return work
  return work.map((each) => (mayNeverEnd(each) ? { ...each, isDueAfterDeadline: true } : each))
}

function findExpiredPredrain({ predrain }: DrainState, now: number): Predrain | undefined {
  return predrain !== undefined && now >= predrain.deadline ? predrain : undefined
}
