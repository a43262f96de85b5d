/** Computes how many kids fit in memory. Used before the pool grows, and by `preforkd --check`. */

import type { PoolLimits } from './pool.js'

/** A memory reading, in bytes. */
export interface Memory {
  /** The tightest memory limit, and the usage that counts against it, including that of kids. */
  readonly limit: number
  readonly used: number
  /** The total of all kids, and the average of the kids that are up (0 if there are none). */
  readonly ofKids: number
  readonly ofKid: number
}

/**
 * The minimum size assumed for a kid. A new kid is much smaller: with an empty HTTP handler it uses
 * 9 MB, and 24 MB after 10,000 requests (Node.js 20.20).
 */
const leastOfKid = 32e6
/**
 * The size assumed until a kid is up. If this is too high, the other kids start about 60 ms later.
 */
const unseenKid = 128e6
/** Kids grow over time through caches and uncollected garbage, so the pool leaves 25% headroom. */
const growth = 1.25

function ofOneKid({ ofKid }: Memory): number {
  return ofKid === 0 ? unseenKid : Math.max(ofKid, leastOfKid)
}

/** The memory that a kid is expected to need in the long run. */
export function needOfKid(memory: Memory): number {
  return ofOneKid(memory) * growth
}

/** The memory used by everything except the kids, in bytes. */
export function takenByOthers({ used, ofKids }: Memory): number {
  return Math.max(0, used - ofKids)
}

/** How many kids fit at their current size. */
function kidsAtOnce(memory: Memory): number {
  return (memory.limit - takenByOthers(memory)) / ofOneKid(memory)
}

/** How many kids fit in the long run. Always leaves room for the extra kid that a reload needs. */
export function kidsThatFit(memory: Memory): number {
  const kids = kidsAtOnce(memory)
  return Math.max(0, Math.floor(Math.min(kids / growth, kids - 1)))
}

/** A kid's memory outside V8's old space: the young generation, code and buffers. */
const besideOldSpace = 100e6

/**
 * The old space limit per kid, in MiB, at which V8 collects garbage before memory runs out.
 * Undefined if the heaps fit even at `heapLimit`.
 */
export function oldSpaceThatFits(
  memory: Memory,
  kids: number,
  heapLimit: number,
): number | undefined {
  const forKids = memory.limit - takenByOthers(memory)
  if (kids * heapLimit <= forKids) return undefined
  return Math.max(0, Math.floor((forKids / kids - besideOldSpace) / 2 ** 20))
}

/**
 * How many more kids fit temporarily, as during a reload, next to the `kids` existing processes
 * (draining ones included). Infinity if memory is unknown or does not limit the pool.
 */
export function moreKidsNow(memory: Memory | undefined, kids: number): number {
  if (memory === undefined) return Number.POSITIVE_INFINITY
  return Math.max(0, Math.floor(kidsAtOnce(memory)) - kids)
}

/** The maximum pool size that memory allows, but never less than `minSpare` or one kid. */
export function mostKids(
  { maxKids, minSpare }: Pick<PoolLimits, 'maxKids' | 'minSpare'>,
  memory: Memory,
): number {
  return Math.min(maxKids, Math.max(1, minSpare, kidsThatFit(memory)))
}
