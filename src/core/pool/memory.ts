/** Computes how many kids fit in memory. Used before the pool grows, and by `preforkd --check`. */

import type { PoolLimits } from './pool.js'

/** A memory reading, in bytes. */
export interface MemoryReading {
  /** The tightest memory limit, and the usage that counts against it, including that of kids. */
  readonly limit: number
  readonly used: number
  /** The total of all kids, and the average of the kids that are up (0 if there are none). */
  readonly kidsTotalBytes: number
  readonly kidAverageBytes: number
  /** Not even a kid that has just started would fit, counting swap. Only read during a reload. */
  readonly isFull?: boolean
}

/**
 * The minimum size assumed for a kid. A new kid is much smaller: with an empty HTTP handler it uses
 * 9 MB, and 24 MB after 10,000 requests (Node.js 20.20).
 */
const minKidBytes = 32e6
/**
 * The size assumed until a kid is up. If this is too high, the other kids start about 60 ms later.
 */
const assumedKidBytes = 128e6
/** Kids grow over time through caches and uncollected garbage, so the pool leaves 25% headroom. */
const kidGrowthFactor = 1.25
/**
 * Even a brief extra kid leaves 5% headroom. The reading is up to a second old, kids differ in
 * size, and each also costs the kernel about 1.3 MB.
 */
const measurementMarginFactor = 1.05

function currentKidBytes({ kidAverageBytes }: MemoryReading): number {
  return kidAverageBytes === 0 ? assumedKidBytes : Math.max(kidAverageBytes, minKidBytes)
}

/** The memory that a kid is expected to need in the long run. */
export function expectedKidBytes(memory: MemoryReading): number {
  return currentKidBytes(memory) * kidGrowthFactor
}

/** The memory used by everything except the kids, in bytes. */
export function bytesUsedByOthers({ used, kidsTotalBytes }: MemoryReading): number {
  return Math.max(0, used - kidsTotalBytes)
}

/** How many kids fit if each needs `factor` times its current size. */
function kidsThatFitAtSize(memory: MemoryReading, factor: number): number {
  return (memory.limit - bytesUsedByOthers(memory)) / (currentKidBytes(memory) * factor)
}

/** How many kids fit in the long run. Always leaves room for the extra kid that a reload needs. */
export function kidsThatFit(memory: MemoryReading): number {
  const afterGrowth = kidsThatFitAtSize(memory, kidGrowthFactor)
  const besideExtraKid = kidsThatFitAtSize(memory, measurementMarginFactor) - 1
  return Math.max(0, Math.floor(Math.min(afterGrowth, besideExtraKid)))
}

/** A kid's memory outside V8's old space: the young generation, code and buffers. */
const nonOldSpaceBytes = 100e6

/**
 * The old space limit per kid, in MiB, at which V8 collects garbage before memory runs out.
 * Undefined if the heaps fit even at `heapLimit`.
 */
export function maxOldSpaceBytesPerKid(
  memory: MemoryReading,
  kids: number,
  heapLimit: number,
): number | undefined {
  const forKids = memory.limit - bytesUsedByOthers(memory)
  if (kids * heapLimit <= forKids) return undefined
  return Math.max(0, Math.floor((forKids / kids - nonOldSpaceBytes) / 2 ** 20))
}

/**
 * How many more kids fit temporarily, as during a reload, next to the `kids` existing processes
 * (draining ones included). Infinity if memory is unknown or does not limit the pool.
 */
export function extraKidsThatFit(memory: MemoryReading | undefined, kids: number): number {
  if (memory === undefined) return Number.POSITIVE_INFINITY
  return Math.max(0, Math.floor(kidsThatFitAtSize(memory, measurementMarginFactor)) - kids)
}

/** The maximum pool size that memory allows, but never less than `minSpare` or one kid. */
export function maxKidsForMemory(
  { maxKids, minSpare }: Pick<PoolLimits, 'maxKids' | 'minSpare'>,
  memory: MemoryReading,
): number {
  return Math.min(maxKids, Math.max(1, minSpare, kidsThatFit(memory)))
}
