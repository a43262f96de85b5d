/**
 * Computes how many kids with one slot a load can use. Once the cores are full, further kids only
 * evict each other from the CPU's caches. Pure.
 */

/** The shortest time between two samples, and the most that one sample weighs. */
export const slotSampleMs = 100
/** How much time in slots the history covers. An idle pool forgets nothing. */
const historyMs = 2_000
/** Waits do not take turns evenly, so it takes more kids to fill the cores than their mean says. */
const waitingFactor = 4

/** What a kid that has finished a connection did between two samples. */
export interface SlotInterval {
  readonly heldMs: number
  /** See `KidTimes`. */
  readonly computingMs: number
}

/** How an average kid has recently spent the time in which its slot was taken. */
export interface SlotHistory {
  readonly computingMs: number
  readonly waitingMs: number
}

/** Adds a sample, without the kid that has waited longest: one slow client shows no pattern. */
export function addSlotSample(history: SlotHistory, kids: readonly SlotInterval[]): SlotHistory {
  const typicalKids = kids
    .map(({ heldMs, computingMs }) => ({
      computingMs: Math.min(heldMs, computingMs),
      waitingMs: Math.max(0, heldMs - computingMs),
    }))
    .map((times) => scaleDownTo(times, slotSampleMs))
    .sort((a, b) => a.waitingMs - b.waitingMs)
    .slice(0, Math.max(1, kids.length - 1))
  let { computingMs, waitingMs } = history
  for (const kid of typicalKids) {
    computingMs += kid.computingMs / typicalKids.length
    waitingMs += kid.waitingMs / typicalKids.length
  }
  return scaleDownTo({ computingMs, waitingMs }, historyMs)
}

function scaleDownTo({ computingMs, waitingMs }: SlotHistory, maxMs: number): SlotHistory {
  const factor = Math.min(1, maxMs / (computingMs + waitingMs))
  return { computingMs: factor * computingMs, waitingMs: factor * waitingMs }
}

/**
 * The pool size beyond which another kid would not help. The waiting of one sample is ignored, so
 * that noise does not grow the pool. Each of the `longCount` kids that serve a long connection gets
 * a stand-in.
 */
export function countUsefulOneSlotKids(
  { computingMs, waitingMs }: SlotHistory,
  cores: number,
  longCount: number,
): number {
  const waitingRatio = Math.max(0, waitingMs - slotSampleMs) / Math.max(1, computingMs)
  return Math.floor(cores * (1 + waitingFactor * waitingRatio)) + longCount
}
