/** Limits how many connections a program's kid accepts while its event loop is saturated. */

/*
 * A request that has started cannot be skipped or reordered. If a saturated kid kept accepting, it
 * would hold seconds of work by the time the first client gives up, and serve nobody until that is
 * done. In the backlog the same connections wait in the same order, and other kids can take them.
 *
 * So after a long busy period, a kid accepts about as much work as fits into a period of that
 * length, at the average cost of its requests. A server that keeps up never has more than that
 * waiting.
 */

/** Pacing starts if the kid has been almost fully busy for this long since its last accept. */
const behindAfterMs = 100
const maxIdleShare = 0.2
/** Accept slightly more than fits, in case something other than requests keeps the kid busy. */
const acceptGrowthFactor = 1.1
/** The average request cost covers the last one or two periods of this length. */
const costPeriodMs = 10_000

/** A snapshot of the kid's clocks and request counter, taken at an accept. */
export interface PaceSample {
  readonly now: number
  readonly idleMs: number
  /** Requests received since the kid started. */
  readonly requests: number
}

export interface AcceptPace {
  last: PaceSample
  /** The snapshots at the start of the previous and the current averaging period. */
  previous: PaceSample
  current: PaceSample
  /** How many more connections the kid may accept before `until`. */
  budget: number
  until: number
}

export function createAcceptPace(sample: PaceSample): AcceptPace {
  return { last: sample, previous: sample, current: sample, budget: 0, until: 0 }
}

/** Returns how many of `count` connections to accept now. On 0, retry at `pace.until`. */
export function takeBudget(pace: AcceptPace, sample: PaceSample, count: number): number {
  const { now } = sample
  if (now >= pace.until) renewBudget(pace, sample)
  if (now >= pace.until) return count
  const takenCount = Math.min(count, pace.budget)
  pace.budget -= takenCount
  return takenCount
}

function renewBudget(pace: AcceptPace, sample: PaceSample): void {
  const { last, previous, current } = pace
  pace.last = sample
  if (sample.now - current.now >= costPeriodMs) {
    pace.previous = current
    pace.current = sample
  }
  const elapsedMs = sample.now - last.now
  if (elapsedMs < behindAfterMs || busyMs(last, sample) < elapsedMs * (1 - maxIdleShare)) return
  const costMs = busyMs(previous, sample) / Math.max(1, sample.requests - previous.requests)
  pace.budget = Math.ceil((acceptGrowthFactor * elapsedMs) / costMs)
  pace.until = sample.now + behindAfterMs
}

function busyMs(from: PaceSample, to: PaceSample): number {
  return to.now - from.now - (to.idleMs - from.idleMs)
}
