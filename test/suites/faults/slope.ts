/**
 * Detects growth in a time series, such as a memory leak, by linear regression with a standard
 * error.
 */

export interface Sample {
  /** In seconds. */
  readonly at: number
  readonly value: number
}

/** A fitted regression line. */
export interface LinearFit {
  /** The growth per hour. */
  readonly perHour: number
  /** The standard error of `perHour`. */
  readonly error: number
}

export interface Slope extends LinearFit {
  /** The fit of the second half only, which a step in the first half does not affect. */
  readonly secondHalf: LinearFit
  /** Whether the growth is statistically significant. */
  readonly grows: boolean
}

/** The number of blocks into which the samples are averaged. */
const blockCount = 24
/** How many standard errors the slope must exceed: overall, and in each half. */
const minSigmas = 4
const minSigmasPerHalf = 2

/**
 * Fits a least-squares line through block means, because consecutive samples are correlated and
 * carry less information than their number suggests. The remaining correlation between blocks
 * widens the error, as for an AR(1) process. A single step, such as one heap expansion, also
 * produces a slope, so each half must grow on its own too.
 */
export function estimateSlope(samples: readonly Sample[]): Slope {
  const means = blockMeans(samples)
  const { perHour, error } = fitLine(means)
  const halfCount = Math.floor(means.length / 2)
  const [first, secondHalf] = [fitLine(means.slice(0, halfCount)), fitLine(means.slice(halfCount))]
  const inBoth = [first, secondHalf].every((each) => each.perHour > minSigmasPerHalf * each.error)
  return { perHour, error, secondHalf, grows: perHour > minSigmas * error && inBoth }
}

function blockMeans(samples: readonly Sample[]): Sample[] {
  const size = samples.length / blockCount
  if (size < 2) throw new Error(`${samples.length} samples are too few for ${blockCount} blocks`)
  return Array.from({ length: blockCount }, (_, i) => {
    const block = samples.slice(Math.round(i * size), Math.round((i + 1) * size))
    return { at: mean(block.map(({ at }) => at)), value: mean(block.map(({ value }) => value)) }
  })
}

function fitLine(points: readonly Sample[]): LinearFit {
  const [at, value] = [mean(points.map((each) => each.at)), mean(points.map((each) => each.value))]
  const spread = sum(points.map((each) => (each.at - at) ** 2))
  const slope = sum(points.map((each) => (each.at - at) * (each.value - value))) / spread
  const residuals = points.map((each) => each.value - value - slope * (each.at - at))
  const sumOfSquares = sum(residuals.map((residual) => residual ** 2))
  const lagOneSum = sum(
    residuals.slice(1).map((residual, i) => residual * (residuals[i] as number)),
  )
  // A perfect fit has no residuals.
  const autocorrelation =
    sumOfSquares === 0 ? 0 : Math.min(0.9, Math.max(0, lagOneSum / sumOfSquares))
  const errorFactor = Math.sqrt((1 + autocorrelation) / (1 - autocorrelation))
  const error = Math.sqrt(sumOfSquares / (points.length - 2) / spread) * errorFactor
  return { perHour: slope * 3_600, error: error * 3_600 }
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function mean(values: readonly number[]): number {
  return sum(values) / values.length
}
