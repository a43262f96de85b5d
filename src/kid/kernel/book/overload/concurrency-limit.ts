/** Decides how many requests an overloaded kid runs at once, from its event loop utilization. */

/*
 * The limit grows while the event loop is idle and shrinks while it is busy, 18 times more slowly.
 * So it settles at the smallest number that keeps the loop about 95 % busy: a few requests
 * that compute, or hundreds that wait for a database. More would only make each of them slower.
 */

/** The share of busy time that counts against the limit as idle time counts for it. */
const busyWeight = 0.055
/** One request can compute while another waits. */
const minLimit = 2
/** The limit doubles in no less than this much idle time. */
const minDoublingMs = 50
/**
 * A request counts against the limit for this long at most. One that takes longer waits for
 * something, such as the next event of a stream, or a request to this very server.
 */
export const countsForMs = 1_000
/** If a timer is this late, far too much runs at once: the limit is halved. */
const congestedDelayMs = 200
/**
 * If timers are never later than this for `promptForMs`, the loop has room for more, however busy
 * it looks. A program that polls with setImmediate keeps the utilization at 100 %.
 */
const promptDelayMs = 2
const promptForMs = 200

export interface ConcurrencyLimit {
  /** A fraction, so that small steps add up. See `maxRunning`. */
  readonly value: number
  /** For how long timers have been on time. */
  readonly promptMs: number
}

/** What has happened since the last sample. */
export interface LoopSample {
  readonly elapsedMs: number
  readonly idleMs: number
  /** How late the timer of this sample is. */
  readonly delayMs: number
  /** Whether a request waits that only the limit holds back. */
  readonly isBinding: boolean
  /** The age of the oldest request that counts against the limit. */
  readonly oldestMs: number
}

export const initialLimit: ConcurrencyLimit = { value: minLimit, promptMs: 0 }

export function maxRunning({ value }: ConcurrencyLimit): number {
  return Math.ceil(value)
}

export function nextLimit(limit: ConcurrencyLimit, sample: LoopSample): ConcurrencyLimit {
  const { elapsedMs, delayMs, isBinding, oldestMs } = sample
  if (delayMs >= congestedDelayMs)
    return { value: Math.max(minLimit, limit.value / 2), promptMs: 0 }
  const promptMs = delayMs <= promptDelayMs ? limit.promptMs + elapsedMs : 0
  const idleMs = promptMs >= promptForMs ? elapsedMs : Math.min(elapsedMs, sample.idleMs)
  const creditMs = (isBinding ? idleMs : 0) - (elapsedMs - idleMs) * busyWeight
  // A request that waits first and computes later shows its cost late. So the limit doubles at
  // most once in the life of a request, as the window of TCP does in a round trip.
  const doublingMs = Math.max(minDoublingMs, oldestMs)
  const value = limit.value * 2 ** Math.min(1, creditMs / doublingMs)
  return { value: Math.max(minLimit, value), promptMs }
}
