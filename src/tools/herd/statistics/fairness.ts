/** Measures how evenly connections are distributed over the kids. Pure. */

/** Statistics on the number of connections per kid. */
interface Fairness {
  readonly jain: number
  readonly jainExpected: number
  readonly largestShare: number
  readonly neverUsed: number
}

/**
 * Jain's fairness index ranges from 1 (an even split, or no connections) down to 1/kids (one kid
 * got everything). `jainExpected` is the index of a uniformly random split.
 */
export function measureFairness(acceptedPerKid: readonly number[]): Fairness {
  const kids = acceptedPerKid.length
  const total = acceptedPerKid.reduce((sum, count) => sum + count, 0)
  const sumOfSquares = acceptedPerKid.reduce((sum, count) => sum + count * count, 0)
  return {
    jain: sumOfSquares === 0 ? 1 : (total * total) / (kids * sumOfSquares),
    jainExpected: total === 0 ? 1 : total / (total + kids - 1),
    largestShare: total === 0 ? 0 : Math.max(...acceptedPerKid) / total,
    neverUsed: acceptedPerKid.filter((count) => count === 0).length,
  }
}
