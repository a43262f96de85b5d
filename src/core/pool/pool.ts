/** The pool sizing policy: decides from counts and time whether to add or remove a kid. */

import type { CoreSettings } from '../settings.js'

/**
 * The options that bound the pool. `minKids` is the size of a fixed pool, and 0 for an elastic one.
 */
export type PoolLimits = Pick<
  CoreSettings,
  'minKids' | 'minSpare' | 'maxSpare' | 'maxKids' | 'slots' | 'idleTimeout'
>

/** Counts of the pool members: kids that are not exiting or marked for replacement. */
export interface PoolCounts {
  stayingCount: number
  /** Kids that are not up yet. */
  startingCount: number
  /** Kids with a free slot. */
  idleCount: number
  /** In an on-demand pool, since when the longest-idle kid has been idle. Otherwise Infinity. */
  longestIdleSince: number
  /** Whether a pool member has index 0. */
  hasIndexZero: boolean
}

/** The current demand for more kids. */
export interface GrowthDemand {
  /** Waiting connections that no idle or ordered kid is expected to take. */
  readonly unservedConnections: number
  /** Initial kids of a start or reload that have not been spawned yet. */
  readonly initialKidsLeft: number
}

/**
 * Apache's values: at most 32 spawns per interval, and the pool shrinks by at most one kid per
 * interval.
 */
const maxSpawnBurst = 32
export const sizingIntervalMs = 1_000
/** The window over which the minimum number of idle kids is tracked. */
const lowWaterWindowMs = 10_000

/**
 * The recent low-water mark of idle kids. Even on a busy server most kids may be idle for a moment;
 * sizing on that moment would retire and respawn kids constantly.
 */
interface IdleLowWaterMark extends ReturnType<typeof newIdleLowWaterMark> {}

/** Creates the low-water mark of a new pool, which has no spare kids yet. */
export function newIdleLowWaterMark() {
  return {
    /** When the current window ends. */
    endsAt: Number.NEGATIVE_INFINITY,
    /** The minimum in the current window, and in the previous one. */
    currentMin: 0,
    previousMin: 0,
  }
}

/** Records the current number of idle kids. */
export function recordIdleKids(lowWater: IdleLowWaterMark, idle: number, now: number): void {
  if (now >= lowWater.endsAt) {
    lowWater.previousMin = lowWater.currentMin
    lowWater.currentMin = idle
    lowWater.endsAt = now + lowWaterWindowMs
  } else if (idle < lowWater.currentMin) lowWater.currentMin = idle
}

/**
 * The spawn rate while the pool lacks spares: 1, 2, 4 ... 32 kids per second. Resets once it has
 * enough.
 */
export interface SpawnRate extends ReturnType<typeof newSpawnRate> {}

/** Returns the initial spawn-rate state, used while the pool is not growing. */
export function newSpawnRate() {
  return {
    /** When the current interval ends. */
    endsAt: Number.NEGATIVE_INFINITY,
    /** How many kids may be spawned in this interval, and how many of those spawns remain. */
    burst: 0,
    left: 0,
  }
}

/** Begins a sizing interval. The burst doubles while the pool lacks spares, and is 0 otherwise. */
export function beginSizingInterval(
  limits: PoolLimits,
  kept: PoolCounts,
  spawnRate: SpawnRate,
  now: number,
): void {
  const isShort = kept.idleCount + kept.startingCount < limits.minSpare
  spawnRate.burst = isShort ? Math.min(maxSpawnBurst, Math.max(1, spawnRate.burst * 2)) : 0
  spawnRate.left = spawnRate.burst
  spawnRate.endsAt = now + sizingIntervalMs
}

/** Whether the pool guarantees a kid with index 0. An on-demand pool may have no kids at all. */
export function mustKeepFirstIndex({ minSpare, minKids }: PoolLimits): boolean {
  return minSpare > 0 || minKids > 0
}

/** Whether the pool lacks a kid that it must have whatever the load. */
export function lacksRequiredKid(
  limits: PoolLimits,
  { stayingCount, hasIndexZero }: PoolCounts,
  initialKidsLeft: number,
): boolean {
  if (stayingCount < limits.minKids || initialKidsLeft > 0) return true
  return !hasIndexZero && mustKeepFirstIndex(limits)
}

/** Another kid now (`kid`), a recheck in the next interval (`recheck`), or nothing. */
export type PoolNeed = 'kid' | 'recheck' | 'nothing'

/** What the pool needs by Apache's rule. `maxSize` lowers the limit below `maxKids`. */
export function getPoolNeed(
  limits: PoolLimits,
  counts: PoolCounts,
  { unservedConnections, initialKidsLeft }: GrowthDemand,
  spawnRate: SpawnRate,
  maxSize = limits.maxKids,
): PoolNeed {
  const { stayingCount, startingCount, idleCount, hasIndexZero } = counts
  const { maxKids, minSpare, maxSpare, slots } = limits
  const lacksIndexZero = !hasIndexZero && mustKeepFirstIndex(limits)
  if (stayingCount < maxSize) {
    if (lacksRequiredKid(limits, counts, initialKidsLeft)) return 'kid'
    // A waiting connection justifies an immediate spawn. Spares are limited by the spawn rate.
    if (unservedConnections > startingCount * slots) return 'kid'
    // Starting kids count as spares. Otherwise a burst would spawn one kid per connection.
    if (idleCount + startingCount < minSpare) return spawnRate.left > 0 ? 'kid' : 'recheck'
  }
  return lacksIndexZero || idleCount > maxSpare || stayingCount > maxKids ? 'recheck' : 'nothing'
}

/**
 * Whether the pool has a kid too many. Checked once per second. `longestIdleMs` matters only in a
 * pool without spares.
 */
export function shouldShrinkPool(
  limits: PoolLimits,
  { stayingCount, startingCount, idleCount }: PoolCounts,
  { currentMin, previousMin }: IdleLowWaterMark,
  longestIdleMs: number,
): boolean {
  if (stayingCount > limits.maxKids) return true
  if (stayingCount <= limits.minKids || startingCount > 0 || idleCount === 0) return false
  if (limits.minSpare === 0) return longestIdleMs >= limits.idleTimeout
  return Math.min(currentMin, previousMin) > limits.maxSpare
}
