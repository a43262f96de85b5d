/**
 * Simulates imperfect I/O: skewed clocks, imprecise timers, and reads that return a partial line or
 * several.
 */

import type { Random } from './random.js'

/** How far a kid's clock may be ahead. */
const maxSkewMs = 2

export class Jitter {
  readonly #random: Random
  readonly #lastReadingByKid = new Map<number, number>()

  constructor(random: Random) {
    this.#random = random
  }

  /** A kid's clock reading at `time`. It occasionally jumps ahead, but never goes back. */
  clockOf(kid: number, time: number): number {
    const lastReading = this.#lastReadingByKid.get(kid) ?? 0
    const nextReading = this.#random.chance(10)
      ? time + this.#random.upTo(10 * maxSkewMs) / 10
      : time
    if (nextReading <= lastReading) return lastReading
    this.#lastReadingByKid.set(kid, nextReading)
    return nextReading
  }

  /** How many bytes of `text` a read returns. */
  read(text: string): number {
    const line = text.indexOf('\n') + 1
    return this.#random.pick([line, text.length, text.length, 1 + this.#random.upTo(text.length)])
  }

  /** How many milliseconds late a Node.js timer fires; negative if it is early. */
  slip(): number {
    return this.#random.between(-2, 2)
  }
}
