/** Seeded random integers for simulations, identical on every machine. */

import { randomFrom } from '../../src/tools/herd/statistics/random.js'

export class Random {
  readonly #next: () => number

  /** Each subject has its own stream, so that leaving one out does not affect the others. */
  constructor(seed: number, subject: string) {
    let mixed = seed
    for (let at = 0; at < subject.length; at++) {
      mixed = Math.imul(mixed ^ subject.charCodeAt(at), 0x01000193)
    }
    this.#next = randomFrom(mixed)
  }

  /** An integer from 0 to `max`, inclusive. */
  upTo(most: number): number {
    return Math.floor(this.#next() * (most + 1))
  }

  between(least: number, most: number): number {
    return least + this.upTo(most - least)
  }

  of<T>(values: readonly T[]): T {
    return values[this.upTo(values.length - 1)] as T
  }

  /** True with a probability of `percent` percent. */
  chance(percent: number): boolean {
    return this.upTo(99) < percent
  }
}
