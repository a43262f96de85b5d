/**
 * Records when each reply of a burst arrives, and computes the median drain curve. Pure. Used by
 * the load client.
 */

import type { BurstDrainStats } from '../results.js'
import { percentile, roundTo } from './statistics.js'

/** Collects the reply times of bursts of one size. The size is 0 for a load without bursts. */
export class BurstRecorder {
  readonly #burstSize: number
  /** For each burst, keyed by its start time: the milliseconds until each reply. */
  readonly #replyTimesByBurst = new Map<number, number[]>()

  constructor(size: number) {
    this.#burstSize = size
  }

  /** Records a reply. `start` is the start of its burst. Both times are in microseconds. */
  recordReply(start: number, now: number): void {
    if (this.#burstSize === 0) return
    const replies = this.#replyTimesByBurst.get(start) ?? []
    replies.push((now - start) / 1000)
    this.#replyTimesByBurst.set(start, replies)
  }

  /** The median burst; null if no burst was served completely. */
  get medianBurstStats(): BurstDrainStats | null {
    const completeBursts = [...this.#replyTimesByBurst.values()].filter(
      ({ length }) => length === this.#burstSize,
    )
    if (completeBursts.length === 0) return null
    const lastReplyTimes = completeBursts.map((replies) => Math.max(...replies))
    const curve = Array.from({ length: this.#burstSize }, (_, i) => {
      const times = completeBursts.map((replies) => replies[i] as number)
      return [roundTo(percentile(times, 0.5), 3), i + 1] as const
    })
    return {
      bursts: completeBursts.length,
      lastReplyMs: {
        p50: roundTo(percentile(lastReplyTimes, 0.5), 3),
        p90: roundTo(percentile(lastReplyTimes, 0.9), 3),
        max: roundTo(Math.max(...lastReplyTimes), 3),
      },
      curve,
    }
  }
}
