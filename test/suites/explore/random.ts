/** Seeded random integers for simulations, identical on every machine. */

import { seededRandom } from '../../../src/tools/herd/statistics/random.js'

export class Random {
  readonly #next: () => number

  /** Each subject has its own stream, so that leaving one out does not affect the others. */
  constructor(seed: number, subject: string) {
    let mixedSeed = seed
    for (let index = 0; index < subject.length; index++) {
      mixedSeed = Math.imul(mixedSeed ^ subject.charCodeAt(index), 0x01000193)
    }
    this.#next = seededRandom(mixedSeed)
  }

  /** An integer from 0 to `max`, inclusive. */
  upTo(max: number): number {
    return Math.floor(this.#next() * (max + 1))
  }

  between(min: number, max: number): number {
    return min + this.upTo(max - min)
  }

  pick<T>(values: readonly T[]): T {
    return values[this.upTo(values.length - 1)] as T
  }

  /** True with a probability of `percent` percent. */
  chance(percent: number): boolean {
    return this.upTo(99) < percent
  }
}
