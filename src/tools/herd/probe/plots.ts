/** The plots of `herd test`. Pure. */

import { drawLinePlot, plotArea } from '../show/plots/line-plot.js'
import { latencyByPercentile, percentileScale } from '../show/plots/percentiles-plot.js'
import { drawAxes, emptyPlot, type NamedPlot, type Plot, plotWidth } from '../show/plots/plot.js'
import { formatMicroseconds, linearScale, logScale } from '../show/plots/scales.js'
import { renderElement, renderRule } from '../show/plots/svg.js'
import { drawWakeupGrid } from '../show/plots/timeline-plot.js'
import { LatencyHistogram } from '../statistics/histogram.js'
import type { Observations, Outcome } from './observe.js'
import type { HerdTestResult } from './result.js'
import { activityOf, findBusiestWorker, type Probe } from './wakeups.js'

const colorIndex = 3

/** Draws all plots. */
export function buildTestPlots(
  { workerPids, threads, burst }: HerdTestResult,
  { probes, threadProbes, outcomes }: Observations,
): NamedPlot[] {
  const drawTimeline = (kind: keyof Probe) =>
    threads === null
      ? drawWakeups(probes, kind, workerPids, 'worker')
      : drawWakeups(threadProbes, kind, threads.ids, 'thread')
  return [
    ['timeline-connections', drawTimeline('loaded')],
    ['timeline-idle', drawTimeline('idle')],
    ['shares-burst', drawBurst(burst)],
    ['latency-trickle', drawLatency(outcomes)],
  ]
}

function drawWakeups(
  probes: readonly Probe[],
  kind: keyof Probe,
  workers: readonly number[],
  rowName: string,
): Plot {
  const isLoaded = kind === 'loaded'
  const connections = probes.map(({ [kind]: interval }) => {
    const busiest = isLoaded ? findBusiestWorker(interval, workers) : undefined
    const marks = new Map<number, 0 | 1>()
    for (const [row, pid] of workers.entries()) {
      if (activityOf(interval, pid).wakeups > 0) marks.set(row, pid === busiest ? 1 : 0)
    }
    return marks
  })
  return drawWakeupGrid({
    title: isLoaded ? 'With one connection' : 'Without a connection',
    description: `One row for each ${rowName}, one column for each interval, and a mark if it woke.`,
    rowName,
    caption: isLoaded ? 'filled if it used the most CPU' : '',
    axisTitle: `${isLoaded ? 'connections' : 'idle intervals'}, one after another`,
    className: `c${colorIndex}`,
    kids: workers.length,
    connections,
  })
}

function drawBurst(burst: HerdTestResult['burst']): Plot {
  const title = 'Who takes a burst'
  const description = 'The connections of one burst that each worker held, the busiest first.'
  if (burst === null) return emptyPlot(title, description)
  const { size, perWorker } = burst
  const area = { ...plotArea, right: plotWidth - 20 }
  const evenShare = perWorker.reduce((sum, count) => sum + count, 0) / perWorker.length
  const formatTick = (value: number) => (Number.isInteger(value) ? `${value}` : '')
  const y = linearScale([...perWorker, evenShare + 1], [area.bottom, area.top], formatTick)
  const slot = (area.right - area.left) / perWorker.length
  const x = { ticks: [], toPixel: (rank: number) => area.left + rank * slot }
  const bars = perWorker.map((count, rank) =>
    renderElement('rect', {
      class: 'bar',
      x: x.toPixel(rank + 0.1),
      y: y.toPixel(count),
      width: 0.8 * slot,
      height: area.bottom - y.toPixel(count),
    }),
  )
  const evenY = y.toPixel(evenShare)
  const body = [
    drawAxes(area, x, y, {
      x: `${perWorker.length} workers, the busiest first; dashed: an even share`,
      y: `connections, of ${size}`,
    }),
    renderElement('g', { class: `c${colorIndex}` }, ...bars),
    renderRule('fair', area.left, area.right, evenY),
  ].join('')
  return { title, description, width: plotWidth, height: area.bottom + 44, body }
}

function drawLatency(outcomes: readonly Outcome[]): Plot {
  const latencies = new LatencyHistogram()
  for (const { latencyUs } of outcomes) if (latencyUs !== undefined) latencies.add(latencyUs)
  return drawLinePlot({
    title: 'Latency, one connection at a time',
    description: 'The time until the first byte of the reply, by percentile.',
    axisTitles: { x: 'percentile of connections', y: 'latency' },
    series: [{ name: 'first byte', colorIndex, points: latencyByPercentile([latencies]) }],
    createXScale: percentileScale,
    createYScale: (values, ends) => logScale(values, ends, formatMicroseconds),
  })
}
