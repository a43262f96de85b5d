/** Decides how many connections a program's kid accepts while its event loop is far behind. */

/*
 * A request that has started cannot be skipped or reordered. If a saturated kid went on accepting
 * all that waits, it would hold seconds of work by the time the first client gives up, and serve
 * nobody until that is done. In the backlog the same connections wait in the same order, and other
 * kids can take them.
 *
 * So after a long busy stretch, a kid accepts about as much work as fits into a stretch of that
 * length, at the average cost of its requests. A server that keeps up never has more waiting.
 */

/** A kid is far behind if it has hardly been idle for this long since its last accept. */
const behindAfterMs = 100
const maxIdleShare = 0.2
/** It takes a little more than fits, in case something other than requests keeps it busy. */
const growth = 1.1
/** The average cost is that of the last one or two such periods. */
const costPeriodMs = 10_000

/** A kid's clocks and counter at an accept. */
export interface Reading {
  readonly now: number
  readonly idleMs: number
  /** How many requests have reached it since its start. */
  readonly requests: number
}

export interface Pace {
  last: Reading
  /** Where the last period of the average began, and the present one. */
  previous: Reading
  current: Reading
  /** How many more connections the kid accepts before `until`. */
  budget: number
  until: number
}

export function newPace(reading: Reading): Pace {
  return { last: reading, previous: reading, current: reading, budget: 0, until: 0 }
}

/** How many of `count` connections to accept now. If it is 0, ask again at `pace.until`. */
export function takeBudget(pace: Pace, reading: Reading, count: number): number {
  const { now } = reading
  if (now >= pace.until) renewBudget(pace, reading)
  if (now >= pace.until) return count
  const taken = Math.min(count, pace.budget)
  pace.budget -= taken
  return taken
}

function renewBudget(pace: Pace, reading: Reading): void {
  const { last, previous, current } = pace
  pace.last = reading
  if (reading.now - current.now >= costPeriodMs) {
    pace.previous = current
    pace.current = reading
  }
  const elapsedMs = reading.now - last.now
  if (elapsedMs < behindAfterMs || busyMs(last, reading) < elapsedMs * (1 - maxIdleShare)) return
  const costMs = busyMs(previous, reading) / Math.max(1, reading.requests - previous.requests)
  pace.budget = Math.ceil((growth * elapsedMs) / costMs)
  pace.until = reading.now + behindAfterMs
}

function busyMs(from: Reading, to: Reading): number {
  return to.now - from.now - (to.idleMs - from.idleMs)
}
