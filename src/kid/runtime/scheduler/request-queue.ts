/** Decides which of the requests that wait in a kid starts next, and which are skipped. Pure. */

import type { QueuedWork, Scheduler, SchedulerRules, Work } from './types.js'

/*
 * The queue is in arrival order, which is normally the order of the starts. In newest-first mode:
 *
 * 1. Writes come first, in arrival order. They must run anyway, and none may overtake another.
 * 2. Then the newest request, because its client is the most likely to see the response.
 * 3. But a client that is still there after a long wait is patient, so serving it wastes nothing.
 *    Such clients get a share of the starts. Otherwise a long overload would fill the queue with
 *    them, and an app that calls itself would wait until the overload ends.
 * 4. Requests that must run although their clients have closed come last.
 */

/** Every Nth start goes to the oldest request, if its client has proved patient. */
const oldestRequestEveryNthStart = 4
/** A client counts as patient after twice the average client timeout, and at least this long. */
const minWaitForOldestStartMs = 1_000
/** The weight of one hang-up in the moving average of the clients' timeouts. */
const timeoutAverageWeight = 0.1

/** Whether a request must keep its place among the other writes, and is never paced. */
export function isWriteRequest({ reordersAllMethods }: SchedulerRules, { isSafe }: Work): boolean {
  return isSafe !== true && !reordersAllMethods
}

/** The request that gets the next free slot, if any may start. */
export function nextRequestToStart(scheduler: Scheduler): QueuedWork | undefined {
  const { queue, rules, isNewestFirst, admittedWork } = scheduler
  if (!isNewestFirst) return queue[0]
  return queue.find(({ work }) => isWriteRequest(rules, work)) ?? admittedWork
}

export interface ClientTimeoutStats {
  /** Moving average of how long clients wait in the queue before they hang up. */
  clientTimeoutMs: number
  /** The number of starts since the oldest request last got one. */
  startsSinceOldest: number
}

/** Chooses the request to admit in newest-first mode, when no write is waiting. */
export function chooseNewestRequest(
  queue: readonly QueuedWork[],
  { clientTimeoutMs, startsSinceOldest }: ClientTimeoutStats,
  now: number,
): QueuedWork | undefined {
  const oldest = queue.find(({ isDeferred }) => !isDeferred)
  if (oldest === undefined) return queue[0]
  const isPatient = now - oldest.queuedAt >= Math.max(minWaitForOldestStartMs, 2 * clientTimeoutMs)
  if (isPatient && (startsSinceOldest + 1) % oldestRequestEveryNthStart === 0) return oldest
  let index = queue.length - 1
  while (queue[index]?.isDeferred) index--
  return queue[index]
}

/** Updates the average with a client that has hung up after `waitedMs` in the queue. */
export function averageTimeoutMs(averageMs: number, waitedMs: number): number {
  // A client that was gone when its request was read says nothing about timeouts.
  if (waitedMs < minWaitForOldestStartMs / 4) return averageMs
  return averageMs === 0 ? waitedMs : averageMs + (waitedMs - averageMs) * timeoutAverageWeight
}

/**
 * Which abandoned requests may be skipped. For a handler module, those whose client has given up,
 * as in the backlog. An app skips no write, because plain Node.js would run it.
 */
export type SkipRule = 'given up' | 'reads' | 'none'

/** A queued request whose client has closed its side. */
interface RequestOfClosedClient {
  readonly isWrite: boolean
  /** The client has reset the connection, or closed it a while after it sent the request. */
  readonly hasGivenUp: boolean
}

export function shouldSkipRequest(
  rule: SkipRule,
  { isWrite, hasGivenUp }: RequestOfClosedClient,
): boolean {
  return (rule === 'reads' && !isWrite) || (rule === 'given up' && hasGivenUp)
}
