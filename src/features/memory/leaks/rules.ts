/** Decides whether a kid's memory is growing, and whether it is about to run out. Pure. */

import type { MemoryLimit } from '../../../system/processes/memory-limit.js'
import type { HeapProfile, HeapReading } from '../protocol.js'

/** A change below this share of the limit is noise: requests in progress, and floating garbage. */
const minRiseShare = 0.02
/** After a fall by this share, the old peak was a spike, and must not hide a later leak. */
const spikeDropShare = 0.1

/**
 * The shares at which a kid is replaced. From 80 % on, V8 aborts if collections take most of the
 * time, so a pool stays clear of that. The only kid may hold the app's state.
 */
const maxHeapShare = { pool: 0.7, onlyKid: 0.88 }
/** A fragmented heap fills its pages sooner: one of 96 kB arrays crashed with 80 % alive. */
const maxCommittedShare = { pool: 0.9, onlyKid: 0.95 }
const maxMemoryShare = { pool: 0.9, onlyKid: 0.95 }
/**
 * Below this share, no speed of growth counts. Many apps grow fast while they fill their caches.
 */
const minShareOfLimit = 0.6

/** Until the next reading, the profile, and the last request on each keep-alive connection. */
const replacementTimeMs = 1_500

/** From this share of a cgroup's limit or of `maxRss`, a growing kid is sampled. */
export const highMemoryShare = 0.5

/** Tells growth from noise: only a new peak, clearly above the last one, is a rise. */
export class PeakTracker {
  #peakBytes: number

  constructor(peakBytes: number) {
    this.#peakBytes = peakBytes
  }

  /** Returns whether this is a rise. */
  recordReading(bytes: number, limit: number): boolean {
    const isRise = bytes >= this.#peakBytes + minRiseShare * limit
    if (isRise || bytes < this.#peakBytes - spikeDropShare * limit) this.#peakBytes = bytes
    return isRise
  }
}

/** What the rules need to know about a kid and its pool. */
export interface LeakContext {
  /** How many kids serve. A unit counts once, because it is replaced as a whole. */
  readonly kidCount: number
  /** How long the kid took to start, and how long it has been up. */
  readonly startupMs: number
  readonly ageMs: number
}

/** A kid's anonymous memory now, and when it came up. */
export interface KidMemory {
  readonly currentBytes: number
  readonly initialBytes: number
}

/** Whether the kid must be replaced now, if it keeps growing. */
export function isHeapNearLimit(
  { used, limit, committed, large, initial }: HeapReading,
  situation: LeakContext,
): boolean {
  if (used < minShareOfLimit * limit) return false
  const pool = situation.kidCount > 1 ? 'pool' : 'onlyKid'
  if (used >= maxHeapShare[pool] * limit || committed >= maxCommittedShare[pool] * limit)
    return true
  // A full Map or array gets a table of twice the size, in one allocation. That table is a small
  // part of what it holds. Where large objects are most of the heap, they are the data itself.
  const nextTable = large < used / 3 ? 2 * large : 0
  const growth = expectedGrowthUntilReplaced(used - initial, situation)
  if (pool === 'onlyKid') return used + nextTable + growth >= limit
  // A pool can afford a margin. By the next reading half of the room may be gone, and on a busy
  // machine V8 gives up before the heap is full.
  return used + nextTable + 2 * growth >= maxCommittedShare.pool * limit
}

/**
 * Whether the memory is high, and kids that grow like this one are a large part of the cause. On a
 * machine that a database fills, a kid that warms up is not.
 */
export function isFillingAvailableMemory(
  { used, limit }: MemoryLimit,
  kid: KidMemory,
  kidCount: number,
): boolean {
  return (
    used >= highMemoryShare * limit &&
    (kid.currentBytes - kid.initialBytes) * kidCount >= (limit - used) / 2
  )
}

/** Like `isHeapNearLimit`. The only kid is never drained first, so its successor must still fit. */
export function isMemoryNearLimit(
  { used, limit }: MemoryLimit,
  kid: KidMemory,
  situation: LeakContext,
): boolean {
  const { kidCount } = situation
  const max =
    kidCount > 1
      ? maxMemoryShare.pool * limit
      : maxMemoryShare.onlyKid * limit - estimateSuccessorBytes(kid.initialBytes)
  const growth =
    kidCount * expectedGrowthUntilReplaced(kid.currentBytes - kid.initialBytes, situation)
  return used >= minShareOfLimit * limit && used + growth >= max
}

/**
 * How much more a kid grows while the kids are replaced one at a time, and more slowly than they
 * first started. It uses the average of the kid's life, so that one large request does not look
 * like a trend.
 */
function expectedGrowthUntilReplaced(
  grownBytes: number,
  { kidCount, startupMs, ageMs }: LeakContext,
): number {
  return (grownBytes / Math.max(1, ageMs)) * (replacementTimeMs + startupMs * (kidCount + 1))
}

/** The memory that a new kid needs. While it loads the app, that is more than afterwards. */
export function estimateSuccessorBytes(initialBytes: number): number {
  return 1.25 * initialBytes
}

/** Whether `bytes` is more than noise. */
export function isConfirmedGrowth(bytes: number, limit: number): boolean {
  return bytes >= minRiseShare * limit
}

/** All that a profile has found. Garbage is not in it. */
export function totalGrowthBytes({ heap, buffers, native }: HeapProfile): number {
  return heap + buffers + native
}
