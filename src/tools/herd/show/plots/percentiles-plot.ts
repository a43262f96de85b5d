/** Plots latency by percentile. Like HdrHistogram, it stretches the axis toward the tail. */

import type { MeasurementLine } from '../../results.js'
import { commonMetrics, type MeasurementGroup, summarizeMetric } from '../aggregate.js'
import { drawLinePlot, type Series } from './line-plot.js'
import type { Plot } from './plot.js'
import { formatMicroseconds, logScale, type Scale } from './scales.js'

/** Draws the cells of one shape and kid count. */
export function drawPercentilesPlot(cells: readonly MeasurementGroup[], title: string): Plot {
  const series = cells.map((cell): Series => {
    const p99 = summarizeMetric(cell, commonMetrics.p99)
    return {
      name: cell.strategy,
      points: latencyByPercentile(cell.measurements),
      errorRanges:
        p99 === null
          ? []
          : [
              [
                [p99Position, p99.min],
                [p99Position, p99.max],
              ],
            ],
    }
  })
  return drawLinePlot({
    title,
    description:
      'Latency by percentile, all rounds together; bars at 99 % are the range of the rounds.',
    axisTitles: { x: 'percentile of connections', y: 'latency' },
    series,
    barOffsetPx: 4,
    createXScale: percentileScale,
    createYScale: (values, ends) => logScale(values, ends, formatMicroseconds),
  })
}

/** A percentile axis. A fraction p of the connections is given as 1 / (1 - p). */
export function percentileScale(values: readonly number[], ends: readonly [number, number]): Scale {
  const max = values.reduce((a, b) => Math.max(a, b), 10)
  return logScale([1, max], ends, formatPercentile, decadeTicks(max))
}

/** The position of p99 on an axis of 1 / (1 - p). */
const p99Position = 100

function formatPercentile(n: number): string {
  // A label at 0 % would add nothing and overlap the next one.
  return n === 1 ? '' : `${Number((100 - 100 / n).toPrecision(12))} %`
}

function decadeTicks(max: number): number[] {
  const ticks = [1, 2]
  for (let n = 10; n <= max * 1.001; n *= 10) ticks.push(n)
  return max > 1e5 ? ticks.filter((n) => n !== 2) : ticks
}

/** The number of segments in a curve. */
const segmentsPerCurve = 90

/** Returns [1 / (1 - p), microseconds] points, up to where only one connection is slower. */
export function latencyByPercentile(
  rounds: readonly Pick<MeasurementLine, 'histogram'>[],
): [number, number][] {
  const buckets = new Map<number, number>()
  for (const { histogram } of rounds) {
    for (const [us, count] of histogram) buckets.set(us, (buckets.get(us) ?? 0) + count)
  }
  const sortedBuckets = [...buckets].sort(([a], [b]) => a - b)
  const total = sortedBuckets.reduce((sum, [, count]) => sum + count, 0)
  let [bucket, below] = [0, 0]
  return samplePercentiles(total, (rank) => {
    while (bucket < sortedBuckets.length - 1 && below + (sortedBuckets[bucket]?.[1] ?? 0) < rank) {
      below += sortedBuckets[bucket]?.[1] ?? 0
      bucket++
    }
    return sortedBuckets[bucket]?.[0] ?? 0
  })
}

/** The curve of `count` sorted values. `valueAt` gets their ranks, from 1, in ascending order. */
export function samplePercentiles(
  count: number,
  valueAt: (rank: number) => number,
): [number, number][] {
  return Array.from({ length: count === 0 ? 0 : segmentsPerCurve + 1 }, (_, i) => {
    const oneIn = count ** (i / segmentsPerCurve)
    return [oneIn, valueAt(Math.max(1, Math.ceil(count * (1 - 1 / oneIn))))]
  })
}
