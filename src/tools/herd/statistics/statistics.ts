/** Sums, medians, percentiles and ranges, for everything that reports measurements. */

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

/** The quantile `p` (0 to 1) of the values; NaN if there are none. */
export function percentile(values: readonly number[], p: number): number {
  return quantile(Float64Array.from(values).sort(), p)
}

/** Like `percentile`, for values that are sorted already. */
export function quantile(sorted: Float64Array, p: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(p * sorted.length))] ?? Number.NaN
}

/** The median and range of a value over several rounds. */
export interface Summary {
  median: number
  min: number
  max: number
}

/** The median of an even number of values is the mean of the middle two. */
export function summarize(values: readonly number[]): Summary {
  const sorted = Float64Array.from(values).sort()
  const middle = (sorted.length - 1) / 2
  return {
    median: (Number(sorted[Math.floor(middle)]) + Number(sorted[Math.ceil(middle)])) / 2,
    min: Math.min(...values),
    max: Math.max(...values),
  }
}

/** Rounds to `digits` decimals. A value that is not finite becomes 0, because JSON lacks it. */
export function roundTo(value: number, digits: number): number {
  const scale = 10 ** digits
  return Number.isFinite(value) ? Math.round(value * scale) / scale : 0
}
