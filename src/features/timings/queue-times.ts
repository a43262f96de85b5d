/**
 * Estimates how long connections wait in a listener's backlog, from its length over time. One per
 * listener.
 */

import type { Histogram } from './histogram.js'

/** When the history is full, a new sample replaces the newest one. */
const maxSamples = 256

/*
 * The backlog is FIFO. So the n-th connection had arrived by the first sample at which n
 * connections were accepted or waiting. It arrived some time after the previous sample, so the
 * estimate is slightly too low.
 */
export class QueueTimes {
  readonly #waits: Histogram
  /** The time of each sample, and how many connections had arrived by then. */
  readonly #samples: { readonly at: number; readonly arrived: number }[] = []

  constructor(waits: Histogram) {
    this.#waits = waits
  }

  /**
   * Records that `arrived` connections have arrived in total, whether accepted or still waiting.
   */
  sample(arrived: number, now: number): void {
    if (arrived <= (this.#samples.at(-1)?.arrived ?? 0)) return
    if (this.#samples.length === maxSamples) this.#samples.pop()
    this.#samples.push({ at: now, arrived })
  }

  /** Records the waits of `count` connections that were accepted after `taken` earlier ones. */
  accepted(count: number, taken: number, now: number): void {
    for (let number = taken + 1; number <= taken + count; number++) {
      while ((this.#samples[0]?.arrived ?? number) < number) this.#samples.shift()
      this.#waits.add(now - (this.#samples[0]?.at ?? now))
    }
  }
}
