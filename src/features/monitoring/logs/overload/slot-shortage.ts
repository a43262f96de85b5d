/** Decides whether an overloaded pool lacks slots rather than CPU time. Pure. */

/** The time between two samples. Within it, even a silent kid is pinged and answers. */
export const sampleIntervalMs = 3_000
/** Below this average utilization, the event loops count as mostly idle. */
const maxIdleUtilization = 0.3

export interface KidLoopSample {
  /** The duration of all completed event loop iterations; undefined if the kid records none. */
  readonly busyMs: number | undefined
  readonly lastStatusAt: number
}

export interface PoolLoopSample {
  readonly takenAt: number
  readonly kids: ReadonlyMap<number, KidLoopSample>
}

/**
 * Whether the event loops were mostly idle between two samples. A kid counts as fully busy unless
 * the opposite is known: one that has sent nothing may be blocked within a single iteration.
 */
export function areLoopsMostlyIdle(earlier: PoolLoopSample, later: PoolLoopSample): boolean {
  const elapsedMs = later.takenAt - earlier.takenAt
  let totalBusyMs = 0
  for (const [number, { busyMs, lastStatusAt }] of later.kids) {
    const earlierBusyMs = earlier.kids.get(number)?.busyMs
    const isKnown =
      busyMs !== undefined && earlierBusyMs !== undefined && lastStatusAt > earlier.takenAt
    totalBusyMs += isKnown ? busyMs - earlierBusyMs : elapsedMs
  }
  return totalBusyMs < maxIdleUtilization * elapsedMs * later.kids.size
}
