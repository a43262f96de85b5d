/** Decides whether a kid is overloaded: a queue stands, and a real share of its clients hang up. */

/** A queue must have lasted this long. A shorter one is a burst, which is best served in order. */
export const standingQueueMs = 200
/** The overload is over when no queue has stood for this long. */
export const drainedAfterMs = 1_000

/** Fewer hang-ups, or a smaller share of the requests, may come from one odd client. */
const minHangUps = 5
const minShare = 0.25
/** Hang-ups are judged over one or two windows. A window has this many requests, or this age. */
const windowRequests = 40
const maxWindowMs = 10_000
/** An event loop that is idle for less than this share of the time has a queue of its own. */
const maxIdleShare = 0.1

/** What a kid has counted since its start. */
export interface Totals {
  readonly now: number
  readonly requests: number
  readonly hangUps: number
  /** For how long its event loop has had nothing to do. */
  readonly idleMs: number
}

export interface Evidence {
  /** The totals when the last window began, and when the present one did. */
  previous: Totals
  current: Totals
  /** Since when every hang-up has found a queue; undefined if the last one found none. */
  queueSince: number | undefined
  /** How many accepted connections in a row were dead while more waited, and since when. */
  deadInARow: number
  deadSince: number
}

export function newEvidence(totals: Totals): Evidence {
  return { previous: totals, current: totals, queueSince: undefined, deadInARow: 0, deadSince: 0 }
}

/** Whether to call `beginWindow`. */
export function isWindowOver({ current }: Evidence, now: number, requests: number): boolean {
  const ageMs = now - current.now
  if (ageMs < standingQueueMs) return false
  return ageMs >= maxWindowMs || requests - current.requests >= windowRequests
}

export function beginWindow(evidence: Evidence, totals: Totals): void {
  if (totals.hangUps === evidence.current.hangUps) evidence.queueSince = undefined
  evidence.previous = evidence.current
  evidence.current = totals
}

/**
 * A connection was accepted. `isDead`: its client has given up, and more wait behind it. Returns
 * whether the kid is overloaded. A proxy's kept-alive connections pass the backlog by, and may take
 * nearly all of a kid's time. Then few of its requests hang up, but all who wait in the backlog do.
 */
export function noteAccept(evidence: Evidence, now: number, isDead: boolean): boolean {
  evidence.deadInARow = isDead ? evidence.deadInARow + 1 : 0
  if (evidence.deadInARow === 1) evidence.deadSince = now
  return evidence.deadInARow >= minHangUps && now - evidence.deadSince >= standingQueueMs
}

type Clocks = Pick<Totals, 'now' | 'idleMs'>

/** Whether the event loop has hardly been idle between two moments, and for long enough. */
export function isSaturated(from: Clocks, to: Clocks): boolean {
  const elapsedMs = to.now - from.now
  return elapsedMs >= standingQueueMs && to.idleMs - from.idleMs <= elapsedMs * maxIdleShare
}

/**
 * A client has hung up, and is in the totals. `hasQueue`: requests wait for a slot, or connections
 * in a backlog. Returns whether the kid is overloaded.
 */
export function noteHangUp(evidence: Evidence, totals: Totals, hasQueue: boolean): boolean {
  const { previous } = evidence
  const { now } = totals
  evidence.queueSince = hasQueue ? (evidence.queueSince ?? now) : undefined
  const stands =
    isSaturated(previous, totals) || now - (evidence.queueSince ?? now) >= standingQueueMs
  const hangUps = totals.hangUps - previous.hangUps
  const requests = totals.requests - previous.requests
  return stands && hangUps >= Math.max(minHangUps, requests * minShare)
}
