/** Detects overload in a kid: a standing queue, and a significant share of clients that hang up. */

/** A queue must have lasted this long. A shorter one is a burst, which is best served in order. */
export const standingQueueMs = 200
/** The overload ends after this long without a standing queue. */
export const drainedAfterMs = 1_000

/**
 * Fewer hang-ups, or a smaller share of the requests, could come from a single misbehaving client.
 */
const minHangUps = 5
const minShare = 0.25
/**
 * Hang-ups are evaluated over one or two windows. A window ends at this many requests or this age.
 */
const windowRequests = 40
const maxWindowMs = 10_000
/** An event loop that is idle for less than this share of the time counts as a standing queue. */
const maxIdleShare = 0.1

/** A kid's counters since its start. */
export interface KidTotals {
  readonly now: number
  readonly requests: number
  readonly hangUps: number
  /** Total idle time of the event loop. */
  readonly idleMs: number
}

export interface OverloadDetector {
  /** The totals at the start of the previous and the current window. */
  previous: KidTotals
  current: KidTotals
  /**
   * Since when there has been a queue at every hang-up; undefined if there was none at the last
   * one.
   */
  queueSince: number | undefined
  /**
   * How many consecutive accepted connections were already abandoned while more were waiting, and
   * since when.
   */
  deadInARow: number
  deadSince: number
}

export function createOverloadDetector(totals: KidTotals): OverloadDetector {
  return { previous: totals, current: totals, queueSince: undefined, deadInARow: 0, deadSince: 0 }
}

/** Whether it is time to call `beginWindow`. */
export function isWindowOver(
  { current }: OverloadDetector,
  now: number,
  requests: number,
): boolean {
  const ageMs = now - current.now
  if (ageMs < standingQueueMs) return false
  return ageMs >= maxWindowMs || requests - current.requests >= windowRequests
}

export function beginWindow(detector: OverloadDetector, totals: KidTotals): void {
  if (totals.hangUps === detector.current.hangUps) detector.queueSince = undefined
  detector.previous = detector.current
  detector.current = totals
}

/**
 * Records an accept and returns whether the kid is overloaded. `isDead`: the client has given up,
 * and more are waiting. A proxy's keep-alive connections bypass the backlog and may take nearly all
 * of a kid's time. Then few requests hang up overall, but all those in the backlog do.
 */
export function recordAccept(detector: OverloadDetector, now: number, isDead: boolean): boolean {
  detector.deadInARow = isDead ? detector.deadInARow + 1 : 0
  if (detector.deadInARow === 1) detector.deadSince = now
  return detector.deadInARow >= minHangUps && now - detector.deadSince >= standingQueueMs
}

type ClockReadings = Pick<KidTotals, 'now' | 'idleMs'>

/** Whether the event loop was almost fully busy between two snapshots that are far enough apart. */
export function isSaturated(from: ClockReadings, to: ClockReadings): boolean {
  const elapsedMs = to.now - from.now
  return elapsedMs >= standingQueueMs && to.idleMs - from.idleMs <= elapsedMs * maxIdleShare
}

/**
 * Records a hang-up that `totals` already includes, and returns whether the kid is overloaded.
 * `hasQueue`: requests are waiting for a slot, or connections in a backlog.
 */
export function recordHangUp(
  detector: OverloadDetector,
  totals: KidTotals,
  hasQueue: boolean,
): boolean {
  const { previous } = detector
  const { now } = totals
  detector.queueSince = hasQueue ? (detector.queueSince ?? now) : undefined
  const hasStandingQueue =
    isSaturated(previous, totals) || now - (detector.queueSince ?? now) >= standingQueueMs
  const hangUps = totals.hangUps - previous.hangUps
  const requests = totals.requests - previous.requests
  return hasStandingQueue && hangUps >= Math.max(minHangUps, requests * minShare)
}
