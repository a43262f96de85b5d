/** Decides whether an overloaded pool lacks slots rather than CPU time. Pure. */

/** The length of a window. Within it, even a silent kid is pinged and answers. */
const windowMs = 3_000
/**
 * The first window gets a provisional verdict after this long, in time for `overload begins`. The
 * kids are not silent then, because they have just been asked for their clients.
 */
const minProvisionalWindowMs = 500
/** Below this average utilization, the event loops count as mostly idle. */
const maxIdleUtilization = 0.3

export interface KidLoopSample {
  /** The duration of all completed event loop iterations; undefined if the kid records none. */
  readonly busyMs: number | undefined
  readonly lastStatusAt: number
}

export interface PoolLoopSample {
  readonly takenAt: number
  /** A clock that runs only while the pool is overloaded. */
  readonly overloadMs: number
  readonly kids: ReadonlyMap<number, KidLoopSample>
}

export interface SlotShortage {
  /** The first sample of the current window. */
  readonly baseline: PoolLoopSample
  readonly areLoopsIdle: boolean
  /** Whether no whole window has passed yet. */
  readonly isProvisional: boolean
}

/** Advances the measurement by one sample. `previous` is undefined at the start of an overload. */
export function advanceSlotShortage(
  previous: SlotShortage | undefined,
  sample: PoolLoopSample,
  timeScale = 1,
): SlotShortage {
  if (previous === undefined) return { baseline: sample, areLoopsIdle: false, isProvisional: true }
  const { baseline, isProvisional } = previous
  const elapsedMs = sample.takenAt - baseline.takenAt
  const areLoopsIdle = areLoopsMostlyIdle(baseline, sample)
  if (elapsedMs >= windowMs * timeScale)
    return { baseline: sample, areLoopsIdle, isProvisional: false }
  if (isProvisional && elapsedMs >= minProvisionalWindowMs * timeScale)
    return { baseline, areLoopsIdle, isProvisional }
  return previous
}

/**
 * Whether the event loops were mostly idle while clients waited. All their work is assumed to fall
 * into that time, so that the pauses between CPU-bound bursts do not count. A kid counts as fully
 * busy unless the opposite is known: one that has sent nothing may be blocked within a single
 * iteration.
 */
function areLoopsMostlyIdle(earlier: PoolLoopSample, later: PoolLoopSample): boolean {
  const elapsedMs = later.takenAt - earlier.takenAt
  let totalBusyMs = 0
  for (const [number, { busyMs, lastStatusAt }] of later.kids) {
    const earlierBusyMs = earlier.kids.get(number)?.busyMs
    const isKnown =
      busyMs !== undefined && earlierBusyMs !== undefined && lastStatusAt > earlier.takenAt
    totalBusyMs += isKnown ? busyMs - earlierBusyMs : elapsedMs
  }
  const overloadMs = later.overloadMs - earlier.overloadMs
  return totalBusyMs < maxIdleUtilization * overloadMs * later.kids.size
}
