/** Kid metrics are aggregated as prom-client does for node:cluster, and totals never decrease. */

import { createRequire } from 'node:module'
import t from 'tap'
import { AddedMetrics } from '../../../src/features/metrics/added-metrics.js'
import { metricsToTell } from '../../../src/features/metrics/share-metrics.js'
import fc from '../../fast-check.js'

const prom = createRequire(import.meta.url)('prom-client')

/** Parses a metrics page into a map by name and sorted labels. */
function samplesOf(page: string): Map<string, unknown> {
  const lines = page.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
  return new Map(
    lines.map((line) => {
      const [, name = '', , labels = '', value] = /^([\w:]+)(\{(.*)\})? (\S+)$/.exec(line) ?? []
      const sorted = labels.match(/\w+="(?:[^"\\]|\\.)*"/g)?.sort() ?? []
      return [`${name}{${sorted}}`, value === 'Nan' ? 'NaN' : value]
    }),
  )
}

/** Special values that gauges get in place of the numbers 1 to 3. */
const unusual = [undefined, Number.NaN, Infinity, -Infinity]

/** Creates one kid's registry from observations, each a label and a number. */
function registryOf(happened: readonly (readonly [string, number])[]) {
  const registers = [new prom.Registry()]
  const also = { help: 'a\\b\nc', labelNames: ['z', 'a'], registers }
  const counters = ['sum', 'first', 'max'].map(
    (aggregator) => new prom.Counter({ ...also, name: `calls_${aggregator}_total`, aggregator }),
  )
  const histogram = new prom.Histogram({ ...also, name: 'seconds', buckets: [0.1, 1, 5] })
  const gauges = ['sum', 'first', 'min', 'max', 'average', 'omit'].map(
    (aggregator) => new prom.Gauge({ ...also, name: `gauge_${aggregator}`, aggregator }),
  )
  for (const [z, number] of happened) {
    for (const counter of counters) counter.inc({ z, a: 1 }, number)
    histogram.observe({ z }, number)
    for (const gauge of gauges) gauge.set({ a: z }, unusual[number] ?? number)
  }
  return registers[0]
}

const text = fc.oneof(
  fc.constantFrom('', 'x', '"', '\\', '\n', 'a="b",c', '__proto__'),
  fc.string(),
)
const kids = fc.array(fc.array(fc.tuple(text, fc.integer({ min: 0, max: 9 })), { maxLength: 8 }), {
  minLength: 1,
  maxLength: 4,
})

t.test("AggregatedMetrics: matches prom-client's aggregation for node:cluster", async (t) => {
  await fc.assert(
    fc.asyncProperty(kids, async (all) => {
      const told = await Promise.all(all.map((each) => registryOf(each).getMetricsAsJSON()))
      const expected = await prom.AggregatorRegistry.aggregate(structuredClone(told)).metrics()
      const added = new AddedMetrics()
      for (const [kid, each] of told.entries()) {
        added.take(kid, JSON.parse(JSON.stringify(metricsToTell(each))))
      }
      t.strictSame(samplesOf(added.text()), samplesOf(expected))
      t.equal(added.refused, 0)
    }),
  )
})

t.test('AggregatedMetrics: validates and bounds what kids report', async (t) => {
  const added = new AddedMetrics()
  const calls = { name: 'calls', help: '', type: 'counter' }
  t.throws(() => added.take(1, { calls }), TypeError)
  const bad = [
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
  for (const each of bad) added.take(1, [each])
  t.equal(added.refused, bad.length)
  t.equal(added.text(), '')

  const series = (from: number, count: number) =>
    Object.fromEntries(Array.from({ length: count }, (_, i) => [`n="${from + i}"`, [1]]))
  added.take(1, [{ ...calls, series: series(0, 30_000) }])
  const lines = added.text().split('\n').length
  t.ok(lines > 19_000 && lines < 20_010)
  t.comment('the series of exited kids make room for those of live ones')
  added.forget(1)
  added.take(2, [{ ...calls, series: series(50_000, 1) }])
  t.match(added.text(), 'calls{n="50000"} 1\n')
})

t.test("AggregatedMetrics: the newest kid's definition of a metric wins", async (t) => {
  const added = new AddedMetrics()
  const say = (kid: number, type: string) =>
    added.take(kid, [{ name: 'jobs', help: '', type, series: { '': [1] } }])
  say(1, 'counter')
  say(3, 'counter')
  say(2, 'gauge')
  t.match(added.text(), 'jobs counter\njobs 2\n')
  say(4, 'gauge')
  t.match(added.text(), 'jobs gauge\njobs 1\n')
})
