/** Decides whether a kid's memory is still rising, and whether it has passed its mark. Pure. */

import {
  type HeapProfile,
  type HeapReading,
  minReserveBytes,
} from '../../../../protocol/heap-reports.js'
import type { MemoryLimit } from '../../../../system/processes/memory-limit.js'

/** A change below this share of the limit is noise: requests in progress, and floating garbage. */
const minRiseShare = 0.02

/** A kid of a pool is replaced if its heap rises from here. Healthy heaps level off at 85 %. */
const poolHeapMark = 0.9
/** The only kid may hold the app's state. */
const memoryMarks = { pool: 0.9, onlyKid: 0.95 }

/** From 80 %, V8 aborts after four collections in a row that take most of the time. */
const tightHeapShare = 0.75
/** Below this share of the old limit, the smallest reserve is enough to make a heap not tight. */
const reserveHeapMark = 1.25 * tightHeapShare

/** From this share of a cgroup's limit or of `maxRss`, a growing kid is sampled. */
export const highMemoryShare = 0.5

/** The floor of a heap is the lowest of this many readings. */
const readingsPerFloor = 3
/** A heap keeps rising if its floor takes three such steps. An import or a job is over sooner. */
const minStepShare = 0.04
const minStepMs = 10_000
const stepsPerReport = 3

/**
 * - `suspect`: one more step, and it `keepsRising`.
 * - `pastMark`: it was at the mark of a pool, and has risen further.
 */
type HeapVerdict = 'suspect' | 'keepsRising' | 'pastMark'

/** Follows the floor of a heap. Only a new high counts, so one that goes up and down is level. */
export class HeapTrend {
  #recentBytes: number[] = []
  #floorAtMark: number | undefined
  #lastStep: { readonly floor: number; readonly at: number } | undefined
  #stepCount = 0

  recordReading({ used, limit }: HeapReading, now: number): HeapVerdict | undefined {
    this.#recentBytes = [...this.#recentBytes, used].slice(-readingsPerFloor)
    if (this.#recentBytes.length < readingsPerFloor) return undefined
    const floor = Math.min(...this.#recentBytes)
    this.#floorAtMark = floor < poolHeapMark * limit ? undefined : (this.#floorAtMark ?? floor)
    if (isGrowth(floor - (this.#floorAtMark ?? floor), limit)) {
      this.#floorAtMark = floor
      return 'pastMark'
    }
    this.#lastStep ??= { floor, at: now }
    if (floor - this.#lastStep.floor < minStepShare * limit) return undefined
    if (now - this.#lastStep.at < minStepMs) return undefined
    this.#lastStep = { floor, at: now }
    this.#stepCount = (this.#stepCount + 1) % stepsPerReport
    if (this.#stepCount === 0) return 'keepsRising'
    return this.#stepCount === stepsPerReport - 1 ? 'suspect' : undefined
  }
}

/** Whether the profiler, or the collection that it forces, could make V8 give up. */
export function isHeapTight({ used, limit }: HeapReading): boolean {
  return used >= tightHeapShare * limit
}

/**
 * Whether a kid that got its whole reserve can stay. V8 may give up at 80 %, where the kid's own
 * few megabytes can make the difference.
 */
export function hasRoomOnReserve(reading: HeapReading, hasHadRoom: boolean): boolean {
  const { used, committed = used, limit, isOnReserve, maxReserve = Infinity } = reading
  const reserve = fullReserveBytes(limit)
  if (!isOnReserve || maxReserve < reserve) return false
  // V8's limit counts pages, which large strings fill badly. Later, V8 spreads into the reserve.
  const maxCommitted = hasHadRoom ? tightHeapShare * (limit + reserve) : reserveHeapMark * limit
  return used < reserveHeapMark * limit && committed < maxCommitted
}

/** Whether a quarter of the reserve is gone. The rest is for the successor's start and the drain. */
export function isReserveLow({ used, limit, maxReserve = Infinity }: HeapReading): boolean {
  return used >= limit + Math.min(fullReserveBytes(limit), maxReserve) / 4
}

function fullReserveBytes(limit: number): number {
  return Math.max(limit / 4, minReserveBytes)
}

/**
 * Whether the memory is high, and kids that have grown like this one are a large part of the cause.
 * On a machine that a database fills, a kid that warms up is not.
 */
export function isFillingAvailableMemory(
  { used, limit }: MemoryLimit,
  grownBytes: number,
  kidCount: number,
): boolean {
  return used >= highMemoryShare * limit && grownBytes * kidCount >= (limit - used) / 2
}

/** Whether the memory of the cgroup or machine is so full that a growing kid is replaced. */
export function isMemoryPastMark({ used, limit }: MemoryLimit, isOnlyKid: boolean): boolean {
  return used >= memoryMarks[isOnlyKid ? 'onlyKid' : 'pool'] * limit
}

/** The memory that a new kid needs. While it loads the app, that is more than afterwards. */
export function estimateSuccessorBytes(initialBytes: number): number {
  return 1.25 * initialBytes
}

/** Whether `bytes` is more than noise. */
export function isGrowth(bytes: number, limit: number): boolean {
  return bytes >= minRiseShare * limit
}

/** What a profile has found alive in the heap. */
export function heapGrowthBytes({ heap, sites }: HeapProfile): number {
  return Math.max(heap, sites?.[0]?.bytes ?? 0)
}

/** All that a profile has found. Garbage is not in it. */
export function totalGrowthBytes(profile: HeapProfile): number {
  return heapGrowthBytes(profile) + profile.buffers + profile.native
}
