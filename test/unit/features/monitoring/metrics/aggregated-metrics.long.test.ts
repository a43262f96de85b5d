/** Kid metrics are aggregated as prom-client does for node:cluster, and totals never decrease. */

import { createRequire } from 'node:module'
import t from 'tap'
import { AggregatedMetrics } from '../../../../../src/features/monitoring/metrics/aggregated-metrics.js'
import { toReportedMetrics } from '../../../../../src/features/monitoring/metrics/share-metrics.js'
import fc from '../../../../support/harness/fast-check.js'

const prom = createRequire(import.meta.url)('prom-client')

/** Parses a metrics page into a map by name and sorted labels. */
function parseSamples(page: string): Map<string, unknown> {
  const lines = page.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
  return new Map(
    lines.map((line) => {
      const [, name = '', , labels = '', value] = /^([\w:]+)(\{(.*)\})? (\S+)$/.exec(line) ?? []
      const sortedLabels = labels.match(/\w+="(?:[^"\\]|\\.)*"/g)?.sort() ?? []
      return [`${name}{${sortedLabels}}`, value === 'Nan' ? 'NaN' : value]
    }),
  )
}

/** Special values that gauges get in place of the numbers 1 to 3. */
const specialValues = [undefined, Number.NaN, Infinity, -Infinity]

/** Creates one kid's registry from observations, each a label and a number. */
function createRegistry(observations: readonly (readonly [string, number])[]) {
  const registers = [new prom.Registry()]
  const commonOptions = { help: 'a\\b\nc', labelNames: ['z', 'a'], registers }
  const counters = ['sum', 'first', 'max'].map(
    (aggregator) =>
      new prom.Counter({ ...commonOptions, name: `calls_${aggregator}_total`, aggregator }),
  )
  const histogram = new prom.Histogram({ ...commonOptions, name: 'seconds', buckets: [0.1, 1, 5] })
  const gauges = ['sum', 'first', 'min', 'max', 'average', 'omit'].map(
    (aggregator) => new prom.Gauge({ ...commonOptions, name: `gauge_${aggregator}`, aggregator }),
  )
  for (const [z, number] of observations) {
    for (const counter of counters) counter.inc({ z, a: 1 }, number)
    histogram.observe({ z }, number)
    for (const gauge of gauges) gauge.set({ a: z }, specialValues[number] ?? number)
  }
  return registers[0]
}

const arbitraryText = fc.oneof(
  fc.constantFrom('', 'x', '"', '\\', '\n', 'a="b",c', '__proto__'),
  fc.string(),
)
const arbitraryKidMetrics = fc.array(
  fc.array(fc.tuple(arbitraryText, fc.integer({ min: 0, max: 9 })), { maxLength: 8 }),
  {
    minLength: 1,
    maxLength: 4,
  },
)

t.test("AggregatedMetrics: matches prom-client's aggregation for node:cluster", async (t) => {
  await fc.assert(
    fc.asyncProperty(arbitraryKidMetrics, async (all) => {
      const reports = await Promise.all(all.map((each) => createRegistry(each).getMetricsAsJSON()))
      const expected = await prom.AggregatorRegistry.aggregate(structuredClone(reports)).metrics()
      const aggregated = new AggregatedMetrics()
      for (const [kid, each] of reports.entries()) {
        aggregated.mergeReport(kid, JSON.parse(JSON.stringify(toReportedMetrics(each))))
      }
      t.strictSame(parseSamples(aggregated.toPrometheusText()), parseSamples(expected))
      t.equal(aggregated.rejectedCount, 0)
    }),
  )
})

t.test('AggregatedMetrics: validates and bounds what kids report', async (t) => {
  const aggregated = new AggregatedMetrics()
  const calls = { name: 'calls', help: '', type: 'counter' }
  t.throws(() => aggregated.mergeReport(1, { calls }), TypeError)
  const invalidMetrics = [
    null,
    { ...calls, series: null },
    { ...calls, series: { '': [-1] } },
    { ...calls, series: { '': [1, 2] } },
    { ...calls, series: { '': ['1'] } },
    { ...calls, series: { 'a="1"} 7\nother': [1] } },
    { ...calls, series: { 'a="1",a="2"': [1] } },
    { ...calls, name: 'preforkd_connections', series: { '': [1] } },
    { ...calls, name: 'two words', series: { '': [1] } },
    { ...calls, type: 'histogram', bounds: [2, 1], series: { '': [1, 1, 1, 1] } },
  ]
  for (const invalidMetric of invalidMetrics) aggregated.mergeReport(1, [invalidMetric])
  t.equal(aggregated.rejectedCount, invalidMetrics.length)
  t.equal(aggregated.toPrometheusText(), '')

  const makeSeries = (from: number, count: number) =>
    Object.fromEntries(Array.from({ length: count }, (_, i) => [`n="${from + i}"`, [1]]))
  aggregated.mergeReport(1, [{ ...calls, series: makeSeries(0, 30_000) }])
  const lines = aggregated.toPrometheusText().split('\n').length
  t.ok(lines > 19_000 && lines < 20_010)
  t.comment('the series of exited kids make room for those of live ones')
  aggregated.removeKid(1)
  aggregated.mergeReport(2, [{ ...calls, series: makeSeries(50_000, 1) }])
  t.match(aggregated.toPrometheusText(), 'calls{n="50000"} 1\n')
})

t.test("AggregatedMetrics: the newest kid's definition of a metric wins", async (t) => {
  const aggregated = new AggregatedMetrics()
  const report = (kid: number, type: string) =>
    aggregated.mergeReport(kid, [{ name: 'jobs', help: '', type, series: { '': [1] } }])
  report(1, 'counter')
  report(3, 'counter')
  report(2, 'gauge')
  t.match(aggregated.toPrometheusText(), 'jobs counter\njobs 2\n')
  report(4, 'gauge')
  t.match(aggregated.toPrometheusText(), 'jobs gauge\njobs 1\n')
})

for (const [what, before, after] of [
  ['type', { type: 'counter' }, { type: 'gauge' }],
  ['aggregator', { type: 'gauge' }, { type: 'gauge', aggregator: 'max' }],
] as const) {
  t.test(`AggregatedMetrics: a new ${what} applies only while its kids live`, async (t) => {
    const aggregated = new AggregatedMetrics()
    const valueAfter = (kid: number, definition: object, value: number) => {
      aggregated.mergeReport(kid, [
        { name: 'jobs', help: '', ...definition, series: { '': [value] } },
      ])
      return Number(parseSamples(aggregated.toPrometheusText()).get('jobs{}'))
    }
    t.strictSame(
      [valueAfter(1, before, 1), valueAfter(2, after, 10), valueAfter(1, before, 2)],
      [1, 10, 10],
    )
    aggregated.removeKid(2)
    t.equal(valueAfter(1, before, 3), 3, 'the old kid counts again after a failed reload')
  })
}

t.test('AggregatedMetrics: a total grows by each increase, and survives a reset', async (t) => {
  const aggregated = new AggregatedMetrics()
  const totalAfter = (count: number, type = 'counter') => {
    aggregated.mergeReport(1, [{ name: 'jobs', help: '', type, series: { '': [count] } }])
    return Number(parseSamples(aggregated.toPrometheusText()).get('jobs{}'))
  }
  t.strictSame(
    [3, 3, 5, 1].map((count) => totalAfter(count)),
    [3, 3, 5, 6],
  )
  t.strictSame([totalAfter(1, 'gauge'), totalAfter(4)], [1, 4], 'a kid may redefine its metric')
})
