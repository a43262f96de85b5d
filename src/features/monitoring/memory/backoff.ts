/**
 * Slows down `maxRss` or `leakGuard` if it replaces one kid after another right after their start.
 * Either the app needs more memory while it warms up, or the limit is too low, and a new kid helps
 * with neither.
 */

/** A replacement is early if it comes within this time after the limit began to apply. */
const earlyReplacementWindowMs = 10_000
/** The backoff begins after this many early replacements in a row. */
const maxEarlyReplacements = 3
/** The grace period doubles between these. It stays short, because the cause may be a fast leak. */
const minGraceMs = 10_000
const maxGraceMs = 60_000

/** One instance covers one generation. Times are on the parent's monotonic clock. */
export class ReplacementBackoff {
  /** How long after its start a kid may exceed the limit. */
  #graceMs = 0
  #earlyReplacementCount = 0
  #lastReplacedAt = Number.NEGATIVE_INFINITY

  /** Whether the limit applies to a kid that came up at `upAt`. */
  doesLimitApply(upAt: number, now: number): boolean {
    return now - upAt >= this.#graceMs
  }

  /** Records a replacement. Returns the grace period that applies from now on, if it is early. */
  recordReplacement(upAt: number, now: number): number {
    // Kids that started together reach the limit together, and count once.
    if (upAt <= this.#lastReplacedAt) return 0
    this.#lastReplacedAt = now
    this.#earlyReplacementCount =
      now - upAt < this.#graceMs + earlyReplacementWindowMs ? this.#earlyReplacementCount + 1 : 0
    const doublings = this.#earlyReplacementCount - maxEarlyReplacements
    this.#graceMs = doublings < 0 ? 0 : Math.min(maxGraceMs, minGraceMs * 2 ** doublings)
    return this.#graceMs
  }
}
