/** The pool sizing policy: decides from counts and time whether to add or remove a kid. */

import type { CoreSettings } from '../settings.js'

/**
 * The options that bound the pool. `minKids` is the size of a fixed pool, and 0 for an elastic one.
 */
export type PoolLimits = Pick<
  CoreSettings,
  'leastKids' | 'minSpare' | 'maxSpare' | 'maxKids' | 'slots' | 'idleTimeout'
>

/** Counts of the pool members: kids that are not exiting or marked for replacement. */
export interface KeptKids {
  staying: number
  /** Kids that are not up yet. */
  pending: number
  /** Kids with a free slot. */
  idle: number
  /** Since when the longest-idle kid has been idle; Infinity if none is idle. */
  idleSince: number
  /** Whether a pool member has index 0. */
  hasZero: boolean
}

/** The current demand for more kids. */
export interface Demand {
  /** Waiting connections that no idle or ordered kid is expected to take. */
  readonly unserved: number
  /** Initial kids of a start or reload that have not been spawned yet. */
  readonly first: number
}

/**
 * Apache's values: at most 32 spawns per interval, and the pool shrinks by at most one kid per
 * interval.
 */
const largestBurst = 32
const second = 1_000
/** The window over which the minimum number of idle kids is tracked. */
const span = 10_000

/**
 * The recent low-water mark of idle kids. Even on a busy server most kids may be idle for a moment;
 * sizing on that moment would retire and respawn kids constantly.
 */
export interface Lull extends ReturnType<typeof newLull> {}

/** Creates the low-water mark of a new pool, which has no spare kids yet. */
export function newLull() {
  return {
    /** When the current window ends. */
    ends: Number.NEGATIVE_INFINITY,
    /** The minimum in the current window, and in the previous one. */
    fewest: 0,
    before: 0,
  }
}

/** Records the current number of idle kids. */
export function noteIdle(lull: Lull, idle: number, now: number): void {
  if (now >= lull.ends) {
    lull.before = lull.fewest
    lull.fewest = idle
    lull.ends = now + span
  } else if (idle < lull.fewest) lull.fewest = idle
}

/**
 * The spawn rate while the pool lacks spares: 1, 2, 4 ... 32 kids per second. Resets once it has
 * enough.
 */
export interface PoolRhythm extends ReturnType<typeof newRhythm> {}

/** Creates the spawn rate of a pool that is not growing. */
export function newRhythm() {
  return {
    /** When the current interval ends. */
    ends: Number.NEGATIVE_INFINITY,
    /** How many kids may be spawned in this interval, and how many of those spawns remain. */
    burst: 0,
    left: 0,
  }
}

/** Begins a sizing interval. The burst doubles while the pool lacks spares, and is 0 otherwise. */
export function beginSecond(
  limits: PoolLimits,
  kept: KeptKids,
  rhythm: PoolRhythm,
  now: number,
): void {
  const isShort = kept.idle + kept.pending < limits.minSpare
  rhythm.burst = isShort ? Math.min(largestBurst, Math.max(1, rhythm.burst * 2)) : 0
  rhythm.left = rhythm.burst
  rhythm.ends = now + second
}

/** Whether the pool guarantees a kid with index 0. An on-demand pool may have no kids at all. */
export function keepsZero({ minSpare, leastKids }: PoolLimits): boolean {
  return minSpare > 0 || leastKids > 0
}

/**
 * What the pool needs: another kid now (`kid`), a recheck in the next interval (`look`), or
 * nothing. `maxSize` lowers the limit below `maxKids`.
 */
export function needOf(
  limits: PoolLimits,
  { staying, pending, idle, hasZero }: KeptKids,
  { unserved, first }: Demand,
  rhythm: PoolRhythm,
  most = limits.maxKids,
): 'kid' | 'look' | 'nothing' {
  const { leastKids, maxKids, minSpare, maxSpare, slots } = limits
  const lacksZero = !hasZero && keepsZero(limits)
  if (staying < most) {
    if (staying < leastKids || first > 0 || lacksZero) return 'kid'
    // A waiting connection justifies an immediate spawn. Spares are limited by the spawn rate.
    if (unserved > pending * slots) return 'kid'
    // Starting kids count as spares. Otherwise a burst would spawn one kid per connection.
    if (idle + pending < minSpare) return rhythm.left > 0 ? 'kid' : 'look'
  }
  return lacksZero || idle > maxSpare || staying > maxKids ? 'look' : 'nothing'
}

/**
 * Whether the pool has a kid too many. Checked once per second. `longestIdleMs` matters only in a
 * pool without spares.
 */
export function wantsFewer(
  limits: PoolLimits,
  { staying, pending, idle }: KeptKids,
  { fewest, before }: Lull,
  longestIdle: number,
): boolean {
  if (staying > limits.maxKids) return true
  if (staying <= limits.leastKids || pending > 0 || idle === 0) return false
  if (limits.minSpare === 0) return longestIdle >= limits.idleTimeout
  return Math.min(fewest, before) > limits.maxSpare
}
