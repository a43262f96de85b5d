/**
 * Tests that plots are well-formed SVG, have a mark for each value, and escape their text, for any
 * input.
 */

import t from 'tap'
import { sweepKidCounts } from '../../../../../src/tools/herd/load-shapes.js'
import {
  downsample,
  MAX_SAMPLES,
  type QueueSample,
} from '../../../../../src/tools/herd/queue-samples.js'
import type { MeasurementLine } from '../../../../../src/tools/herd/results.js'
import {
  groupMeasurements,
  type MeasurementGroup,
} from '../../../../../src/tools/herd/show/aggregate.js'
import { drawBurstDrainPlot } from '../../../../../src/tools/herd/show/plots/drain-plot.js'
import { drawLinePlot } from '../../../../../src/tools/herd/show/plots/line-plot.js'
import { drawParetoPlot } from '../../../../../src/tools/herd/show/plots/pareto-plot.js'
import { drawPercentilesPlot } from '../../../../../src/tools/herd/show/plots/percentiles-plot.js'
import {
  layOutLabels,
  type Plot,
  renderSvg,
} from '../../../../../src/tools/herd/show/plots/plot.js'
import { buildPlots } from '../../../../../src/tools/herd/show/plots/plots.js'
import { drawBacklogPlot } from '../../../../../src/tools/herd/show/plots/queue-plot.js'
import {
  formatMicroseconds,
  formatNumber,
  linearScale,
  logScale,
} from '../../../../../src/tools/herd/show/plots/scales.js'
import {
  connectionShares,
  drawConnectionSharesPlot,
  drawLorenzPlot,
} from '../../../../../src/tools/herd/show/plots/shares-plot.js'
import { drawContextSwitchPlot } from '../../../../../src/tools/herd/show/plots/switches-plot.js'
import { formatTimelines } from '../../../../../src/tools/herd/show/plots/text-timelines.js'
import {
  drawTimelinePlot,
  timelineText,
} from '../../../../../src/tools/herd/show/plots/timeline-plot.js'
import {
  sampleMeasurement,
  sampleRun,
  sampleTimeline,
} from '../../../../support/fakes/herd-results.js'
import fc from '../../../../support/harness/fast-check.js'
import { findElements, parseXml, type XmlNode } from '../../../../support/harness/xml.js'

function draw(plot: Plot): XmlNode {
  const svg = parseXml(renderSvg(plot, true))
  t.equal(svg.name, 'svg')
  const { width = '', height = '' } = findElements(svg, { class: 'paper' })[0]?.attributes ?? {}
  for (const text of findElements(svg, { name: 'text' })) {
    const [x, y] = [Number(text.attributes.x), Number(text.attributes.y)]
    if (!(x >= 0 && x <= Number(width) && y >= 0 && y <= Number(height)))
      t.fail(`${plot.title}: ${JSON.stringify(text.text)} is outside, at ${x}, ${y}`)
  }
  return svg
}

function textLabels(node: XmlNode): string[] {
  return findElements(node, { name: 'text' }).map(({ text }) => text)
}

function cells(...lines: MeasurementLine[]): MeasurementGroup[] {
  return groupMeasurements(lines)
}

const plotters: Readonly<
  Record<string, (cells: readonly MeasurementGroup[], title: string) => Plot>
> = {
  switchesPlot: drawContextSwitchPlot,
  percentilesPlot: drawPercentilesPlot,
  drainPlot: drawBurstDrainPlot,
  sharesPlot: drawConnectionSharesPlot,
  lorenzPlot: drawLorenzPlot,
  paretoPlot: drawParetoPlot,
  queuePlot: drawBacklogPlot,
}

t.test('herd plots: every plot of a run is well-formed and has a unique file name', async (t) => {
  const groups = buildPlots(sampleRun())
  t.equal(groups.length, 8, 'each kind of plot')
  const files = groups.flatMap(({ plots }) => plots)
  t.equal(new Set(files.map(([file]) => file)).size, files.length)
  for (const [file, plot] of files) {
    t.match(file, /^[a-z0-9-]+$/)
    const svg = draw(plot)
    t.notMatch(textLabels(svg), ['nothing was measured'], file)
  }
})

t.test('herd plots: handle empty, zero, huge and tiny values', async (t) => {
  const nullLatencies = { p50: null, p90: null, p99: null, p999: null, max: null }
  const zeroCosts = { ...sampleMeasurement('accept', 'burst').perConnection }
  for (const key of Object.keys(zeroCosts)) Object.assign(zeroCosts, { [key]: 0 })
  const hugeCosts = { ...zeroCosts, kidCpuUs: 1e15, kidSwitchesVoluntary: 1e15 }
  const measurement = sampleMeasurement('accept', 'burst')
  const hugeLatencies = { p50: 1e12, p90: 1e12, p99: 1e12, p999: 1e12, max: 1e12 }
  const inputs: Record<string, MeasurementGroup[]> = {
    nothing: [],
    'nothing answered': cells({
      ...measurement,
      connections: 0,
      latencyUs: nullLatencies,
      histogram: [],
      perConnection: zeroCosts,
      kidsAccepted: [0, 0, 0, 0, 0, 0, 0, 0],
      drain: null,
    }),
    'one of everything': cells(sampleMeasurement('accept', 'burst', 1)),
    zeros: cells({
      ...measurement,
      perConnection: zeroCosts,
      histogram: [[0, 3]],
      latencyUs: { p50: 0, p90: 0, p99: 0, p999: 0, max: 0 },
      drain: { bursts: 1, lastReplyMs: { p50: 0, p90: 0, max: 0 }, curve: [[0, 0]] },
    }),
    'zero beside huge': cells(
      { ...measurement, perConnection: zeroCosts },
      {
        ...sampleMeasurement('poll', 'burst'),
        perConnection: hugeCosts,
        latencyUs: hugeLatencies,
        histogram: [
          [1, 1e12],
          [1e12, 1],
        ],
        drain: { bursts: 1, lastReplyMs: { p50: 1e9, p90: 1e9, max: 1e9 }, curve: [[1e9, 1e9]] },
      },
    ),
    'no schedstat': cells({ ...measurement, perConnection: { ...zeroCosts, kidCpuUs: null } }),
  }
  for (const [inputName, some] of Object.entries(inputs)) {
    for (const [name, plot] of Object.entries(plotters)) {
      const svg = draw(plot(some, inputName))
      if (some.length === 0) t.ok(textLabels(svg).includes('nothing was measured'), name)
      else t.ok(findElements(svg, { name: 'text' }).length > 1, `${name}: ${inputName}`)
    }
  }
})

t.test('switches plot: no line crosses pool sizes that were not measured', async (t) => {
  const lines = [
    sampleMeasurement('epoll', 'sweep', 1, 1),
    ...sweepKidCounts.map((kids) => sampleMeasurement('accept', 'sweep', kids, 1)),
  ]
  const svg = draw(drawContextSwitchPlot(cells(...lines), 'sweep'))
  const epoll = findElements(svg, { class: 'c2' })[0] as XmlNode
  for (const { attributes } of findElements(epoll, { name: 'path' })) {
    const xs = [...String(attributes.d).matchAll(/[ML]([\d.]+)/g)].map(([, x]) => Number(x))
    t.ok(Math.max(...xs) - Math.min(...xs) < 20, `${attributes.d} is short`)
  }
  t.strictSame(textLabels(epoll), ['epoll'])
})

t.test('plots: mark their logarithmic axes, and have a key if they have error bars', async (t) => {
  const logAxesByKind: Record<string, number> = { switches: 2, latency: 2, cost: 2 }
  for (const [file, plot] of buildPlots(sampleRun()).flatMap(({ plots }) => plots)) {
    const svg = draw(plot)
    const labels = textLabels(svg)
    const logAxes = labels.filter((label) => label.endsWith(' (log scale)')).length
    t.equal(logAxes, logAxesByKind[file.split('-')[0] as string] ?? 0, file)
    const hasBars = findElements(svg, { class: 'range' }).length > 0
    t.equal(labels.includes('bars: range of rounds'), hasBars, file)
  }
})

t.test('switches plot: has a dot per kid count, error bars, and a label per line', async (t) => {
  const lines = [1, 2, 3].flatMap((round) =>
    (['accept', 'epoll'] as const).flatMap((name) =>
      sweepKidCounts.map((kids) => sampleMeasurement(name, 'sweep', kids, round)),
    ),
  )
  const svg = draw(drawContextSwitchPlot(cells(...lines), 'sweep'))
  t.equal(findElements(svg, { class: 'curve' }).length, 2)
  t.equal(findElements(svg, { class: 'dot' }).length, 2 * sweepKidCounts.length)
  t.equal(
    findElements(svg, { class: 'range' }).length,
    2 * sweepKidCounts.length + 1,
    'one is in the key',
  )
  for (const text of [
    'accept',
    'epoll',
    'kids (log scale)',
    'switches per connection (log scale)',
    '1',
    '64',
  ])
    t.ok(textLabels(svg).includes(text), text)
  const [accept, epoll] = ['c0', 'c2'].map((name) => {
    const dots = findElements(findElements(svg, { class: name })[0] as XmlNode, { class: 'dot' })
    return dots.map(({ attributes }) => Number(attributes.cy))
  })
  t.ok((epoll?.[0] ?? 0) - (epoll?.at(-1) ?? 0) > 150, 'epoll climbs')
  t.ok(Math.abs((accept?.[0] ?? 0) - (accept?.at(-1) ?? 0)) < 30, 'accept does not')
})

t.test(
  'shares plot: has one bar per kid, scaled to its share, and a fair-share line',
  async (t) => {
    const evenShares = sampleMeasurement('accept', 'open', 4, 1, { kidsAccepted: [10, 10, 10, 10] })
    const oneKidShares = sampleMeasurement('epollexclusive', 'open', 4, 1, {
      kidsAccepted: [0, 40, 0, 0],
    })
    t.strictSame(cells(evenShares, oneKidShares).map(connectionShares), [
      [0.25, 0.25, 0.25, 0.25],
      [1, 0, 0, 0],
    ])
    const svg = draw(drawConnectionSharesPlot(cells(evenShares, oneKidShares), 'shares'))
    const bars = findElements(svg, { class: 'bar' }).map(({ attributes }) =>
      Number(attributes.height),
    )
    t.strictSame(bars, [30, 30, 30, 30, 30, 0, 0, 0])
    t.equal(findElements(svg, { class: 'fair' }).length, 2)
    t.ok(textLabels(svg).includes('max 100%'))
  },
)

t.test('queue plot: has one row per strategy, all from one round and on one scale', async (t) => {
  const buildMeasurement = (
    name: 'accept' | 'reuseport',
    round: number,
    depths: readonly number[],
  ) =>
    sampleMeasurement(name, 'stall', 8, round, {
      queueDepth: depths.map((depth, i): QueueSample => [i * 10, depth]),
    })
  const lines = [
    buildMeasurement('accept', 1, [0, 9, 9]),
    buildMeasurement('reuseport', 1, [9, 9, 9]),
    buildMeasurement('accept', 2, [0, 0, 0]),
    buildMeasurement('reuseport', 2, [1, 0, 0]),
    buildMeasurement('accept', 3, [0, 1, 0]),
    buildMeasurement('reuseport', 3, [2, 4, 0]),
    // An interrupted round, which not every strategy has.
    buildMeasurement('accept', 4, [2, 2, 2]),
  ]
  const svg = draw(drawBacklogPlot(cells(...lines), 'stall'))
  const texts = textLabels(svg)
  for (const text of ['accept', 'reuseport', 'max 1', 'max 4', 'rounds: 0 \u2013 9'])
    t.ok(texts.includes(text), text)
  t.ok(texts.includes('milliseconds since the load began, round 3'), 'the median round is shown')
  const heights = ['c0', 'c4'].map((name) => {
    const { d = '' } =
      findElements(findElements(svg, { class: name })[0] as XmlNode, { class: 'bar' })[0]
        ?.attributes ?? {}
    const ys = [...d.matchAll(/[ML]\S+ ([^ML]+)/g)].map(([, y]) => Number(y))
    return Math.max(...ys) - Math.min(...ys)
  })
  t.strictSame(heights, [8, 32])
})

t.test('downsample: keeps the peak backlog', async (t) => {
  const queueSamples: QueueSample[] = [
    [0, 1],
    [10, 5],
    [20, 0],
    [30, 2],
    [40, 3],
  ]
  t.strictSame(downsample(queueSamples), queueSamples)
  t.strictSame(downsample(queueSamples, 3), [
    [0, 5],
    [20, 2],
    [40, 3],
  ])
  t.strictSame(downsample([]), [])
  const depths = fc.array(fc.nat({ max: 4096 }), { minLength: 1, maxLength: 2000 })
  fc.assert(
    fc.property(depths, (depths) => {
      const keptSamples = downsample(depths.map((depth, i): QueueSample => [i, depth]))
      const maxDepth = Math.max(...keptSamples.map(([, depth]) => depth))
      return (
        keptSamples.length <= MAX_SAMPLES &&
        keptSamples.length > Math.min(depths.length, MAX_SAMPLES) / 2 &&
        maxDepth === Math.max(...depths) &&
        keptSamples.every(([ms], i) => i === 0 || ms > (keptSamples[i - 1] as QueueSample)[0])
      )
    }),
  )
})

t.test('Pareto plot: the dashed line joins the strategies on the Pareto front', async (t) => {
  const buildMeasurement = (name: 'accept' | 'poll' | 'epoll', kidCpuUs: number, p99: number) =>
    sampleMeasurement(name, 'open', 8, 1, {
      perConnection: { ...sampleMeasurement(name, 'open').perConnection, kidCpuUs, parentCpuUs: 0 },
      latencyUs: { p50: p99, p90: p99, p99, p999: p99, max: p99 },
    })
  const svg = draw(
    drawParetoPlot(
      cells(
        buildMeasurement('accept', 10, 900),
        buildMeasurement('poll', 20, 100),
        buildMeasurement('epoll', 30, 500),
      ),
      'cost',
    ),
  )
  const dotPosition = (name: string) => {
    const { cx, cy } =
      findElements(findElements(svg, { class: name })[0] as XmlNode, { class: 'dot' })[0]
        ?.attributes ?? {}
    return [cx, cy] as const
  }
  const [[acceptX, acceptY], [pollX, pollY]] = [dotPosition('c0'), dotPosition('c1')]
  const frontPath = findElements(svg, { class: 'front' })[0]?.attributes.d
  t.equal(frontPath, `M${acceptX} ${acceptY}L${pollX} ${acceptY}L${pollX} ${pollY}`)
})

t.test('timeline plot: has a mark per wakeup, filled if the kid got the connection', async (t) => {
  const svg = draw(drawTimelinePlot(sampleTimeline('epoll', 8, 10), 'epoll'))
  t.equal(findElements(svg, { class: 'dot' }).length, 10)
  t.equal(findElements(svg, { class: 'hollow' }).length, 70)
  t.match(textLabels(svg)[1], '80 wakeups for 10 connections, 70 for nothing')
  const longSvg = draw(drawTimelinePlot(sampleTimeline('accept', 64, 500), 'accept'))
  t.equal(findElements(longSvg, { class: 'dot' }).length, 40, 'only the first are shown')
  t.strictSame(timelineText(sampleTimeline('epoll', 3, 4)), [
    ' 1 \u25cf\u25cb\u25cb\u25cf',
    ' 2 \u25cb\u25cb\u25cf\u25cb',
    ' 3 \u25cb\u25cf\u25cb\u25cb',
  ])
  t.strictSame(timelineText({ ...sampleTimeline('accept', 2, 1), wakes: [] }), [' 1', ' 2'])
})

t.test('text timelines: are printed side by side, unless they have too many kids', async (t) => {
  const lines = [
    sampleTimeline('epoll', 2, 3),
    sampleTimeline('accept', 2, 3),
    sampleTimeline('queue', 17, 3),
  ]
  t.strictSame(formatTimelines(lines)?.split('\n').slice(1), [
    `  ${'accept'.padEnd(46)}epoll`,
    `  ${' 1 \u25cf \u25cf'.padEnd(46)} 1 \u25cf\u25cb\u25cf`,
    `  ${' 2  \u25cf'.padEnd(46)} 2 \u25cb\u25cf\u25cb`,
  ])
  t.equal(formatTimelines([]), undefined)
})

t.test('herd plots: markup and invalid characters in names are escaped', async (t) => {
  const name = `</text><script>alert('1')</script>&amp;"\u0000\ud800`
  const svg = draw(
    drawLinePlot({
      title: name,
      description: name,
      axisTitles: { x: name, y: name },
      series: [{ name, points: [[1, 1]] }],
      createXScale: (values, ends) => linearScale(values, ends, formatNumber),
      createYScale: (values, ends) => logScale(values, ends, formatMicroseconds),
    }),
  )
  t.equal(findElements(svg, { name: 'script' }).length, 0)
  const shownName = name.replace('\u0000', '\ufffd').replace('\ud800', '\ufffd')
  t.equal(textLabels(svg).filter((text) => text.startsWith(shownName)).length, 4)
  t.equal(findElements(svg, { name: 'title' })[0]?.text, shownName)
})

t.test('plot scales: 1.5 has a label only on a short logarithmic axis', async (t) => {
  const labels = (values: number[]) =>
    logScale(values, [50, 300], String).ticks.map(({ label }) => label)
  t.strictSame(labels([30, 300]), ['30', '50', '70', '100', '', '200', '300'])
  t.strictSame(labels([70, 200]), ['70', '100', '150', '200'])
})

t.test('plot scales: ticks are in range, ascending and few enough, for any values', async () => {
  const values = fc.array(fc.double({ min: 1e-9, max: 1e18, noNaN: true }), { maxLength: 20 })
  fc.assert(
    fc.property(values, fc.boolean(), (values, isLog) => {
      const scale = (isLog ? logScale : linearScale)(values, [50, 300], formatNumber)
      const positions = scale.ticks.map(({ value }) => scale.toPixel(value))
      const isOrdered = positions.every((at, i) => i === 0 || at > (positions[i - 1] as number))
      const labelCount = scale.ticks.filter(({ label }) => label !== '').length
      const isInRange = [...positions, ...values.map(scale.toPixel)].every(
        (at) => at >= 50 && at <= 300,
      )
      return isOrdered && isInRange && labelCount >= 1 && labelCount <= 11
    }),
  )
})

t.test('herd plots: labels never overlap', async () => {
  const preferredPositions = fc.array(fc.double({ min: 50, max: 290, noNaN: true }), {
    maxLength: 12,
  })
  fc.assert(
    fc.property(preferredPositions, (preferred) => {
      const placedPositions = layOutLabels(preferred, 15, 50, 290)
      const sorted = [...placedPositions].sort((a, b) => a - b)
      return (
        sorted.every((y, i) => i === 0 || y - (sorted[i - 1] as number) > 14.99) &&
        sorted.every((y) => y >= 49.99 && y <= 290.01)
      )
    }),
  )
})

t.test('herd plots: numbers are short and have a suitable unit', async (t) => {
  t.strictSame([0, 0.012345, 1.2345, 12.345, 123.45, 12_345, 1e7].map(formatNumber), [
    '0',
    '0.012',
    '1.23',
    '12.3',
    '123',
    '12345',
    '1e7',
  ])
  t.strictSame([0, 12, 1500, 2_000_000].map(formatMicroseconds), [
    '0 \u00b5s',
    '12 \u00b5s',
    '1.5 ms',
    '2 s',
  ])
})
