/** Seeded random numbers, for reproducible measurement orders and arrival times. Pure. */

/**
 * Returns a generator of numbers in [0, 1). The algorithm is mulberry32, which is in the public
 * domain.
 */
export function seededRandom(seed: number): () => number {
  let state = seed | 0
  return () => {
    state = (state + 0x6d2b79f5) | 0
    let t = Math.imul(state ^ (state >>> 15), 1 | state)
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t
    return ((t ^ (t >>> 14)) >>> 0) / 4_294_967_296
  }
}

/** Returns a shuffled copy of the values. */
export function shuffle<T>(values: readonly T[], random: () => number): T[] {
  const remainingValues = [...values]
  const shuffled: T[] = []
  while (remainingValues.length > 0) {
    shuffled.push(...remainingValues.splice(Math.floor(random() * remainingValues.length), 1))
  }
  return shuffled
}
