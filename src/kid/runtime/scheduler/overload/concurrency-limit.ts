/** Decides how many requests an overloaded kid runs at once, from its event loop utilization. */

/*
 * The limit grows while the event loop is idle and shrinks while it is busy, 18 times more slowly.
 * So it settles at the smallest number that keeps the loop about 95 % busy: a few requests
 * that compute, or hundreds that wait for a database. More would only make each of them slower.
 */

/** The weight of busy time, which lowers the limit, relative to idle time, which raises it. */
const busyWeight = 0.055
/** One request can compute while another waits. */
const minLimit = 2
/** The limit takes at least this much idle time to double. */
const minDoublingMs = 50
/**
 * A request counts against the limit for at most this long. One that takes longer is waiting for
 * something, such as the next event of a stream or a request to this same server.
 */
export const maxCountedMs = 1_000
/** If a timer fires this late, far too much is running, and the limit is halved. */
const congestedDelayMs = 200
/**
 * If timers stay this punctual for `promptForMs`, the loop has spare capacity whatever its
 * utilization. A program that polls with setImmediate keeps that at 100 %.
 */
const promptDelayMs = 2
const promptForMs = 200

export interface ConcurrencyLimit {
  /** Fractional, so that small steps add up. See `maxRunning`. */
  readonly value: number
  /** How long timers have been on time. */
  readonly promptMs: number
}

/** Event loop measurements since the last sample. */
export interface LoopSample {
  readonly elapsedMs: number
  readonly idleMs: number
  /** How late the sample's timer fired. */
  readonly delayMs: number
  /** Whether a request is held back by the limit alone. */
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
  // A request that waits first and computes later shows its cost late. So the limit doubles at most
  // once per request lifetime, like the TCP congestion window per round trip.
  const doublingMs = Math.max(minDoublingMs, oldestMs)
  const value = limit.value * 2 ** Math.min(1, creditMs / doublingMs)
  return { value: Math.max(minLimit, value), promptMs }
}
