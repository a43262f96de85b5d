/** How metrics get from the kids to the parent's page, and how much of them it keeps. */

import { EventEmitter } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import * as prom from 'prom-client'
import { test } from 'tap'
import { AggregatedMetrics } from '../../../../../src/features/monitoring/metrics/aggregated-metrics.js'
import { Histogram, percentile } from '../../../../../src/features/monitoring/metrics/histogram.js'
import { KidMetrics } from '../../../../../src/features/monitoring/metrics/in-parent.js'
import { createRefusalLog } from '../../../../../src/features/monitoring/metrics/refusal-log.js'
import {
  type RegistryMetric,
  snapshotRegistry,
} from '../../../../../src/features/monitoring/metrics/registry-snapshot.js'
import {
  shareMetrics,
  toReportedMetrics,
} from '../../../../../src/features/monitoring/metrics/share-metrics.js'
import type { ServerMessages } from '../../../../../src/features/serving/messages/in-parent.js'
import type { Kid } from '../../../../../src/kid/runtime/handler/handler.js'
import { exitHooksKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { useRealTimeScale } from '../../../../support/harness/time-scale.js'
import { createRecordingLog } from '../../scripted-server.js'

useRealTimeScale()

const metric = (name: string, series: object, type = 'counter') => ({
  name,
  help: '',
  type,
  series,
})
const samplesOf = (page: string) => page.split('\n').filter((line) => /^\w/.test(line))

test('KidMetrics: waits at most 100 ms for fresh values, and counts late kids', async (t) => {
  const clock = new FakeClock(t)
  const events = new EventEmitter()
  const onConnected: ((kid: number, channel: object) => void)[] = []
  const askedKids: number[] = []
  const channels = new Map([1, 2].map((kid) => [kid, { send: () => askedKids.push(kid) }]))
  const answer = (_: string, listener: () => void) => events.on('report', listener)
  const metrics = new KidMetrics({
    answer,
    onChannelOpened: onConnected,
    channels,
  } as unknown as ServerMessages)
  const report = (kid: number, value: number) =>
    events.emit('report', { kid, data: [metric('jobs', { '': [value] }, 'gauge')] })
  const page = (late: number, jobs: number) => [
    `preforkd_metrics_late_kids ${late}`,
    'preforkd_metrics_refused_total 0',
    `jobs ${jobs}`,
  ]
  /** Requests the page, and returns it if it is complete after `meanwhile`. */
  const scrape = async (meanwhile: () => void) => {
    clock.advance(100)
    const text = metrics.toPrometheusText()
    await nextTurn()
    meanwhile()
    return samplesOf(await Promise.race([text, nextTurn('incomplete')]))
  }
  t.strictSame(await scrape(() => {}), [])
  onConnected[0]?.(2, { closed: new Promise((resolve) => events.once('exit', resolve)) })
  report(1, 1)
  report(2, 10)
  t.strictSame(await scrape(() => report(1, 2) && report(2, 20)), page(0, 22))
  clock.advance(99)
  void metrics.toPrometheusText()
  t.strictSame(askedKids, [1, 2], 'scrapes within 100 ms share a result')
  t.strictSame(await scrape(() => report(1, 3) && clock.advance(100)), page(1, 23))
  t.strictSame(await scrape(() => report(1, 4) && events.emit('exit')), page(0, 4))
})

test('shareMetrics: sends metrics at startup, on request and at exit, one report at a time', async (t) => {
  const lines: string[] = []
  const exitHooks = new Set<() => unknown>()
  const pending: { resolve(value?: unknown): void; reject(error: Error): void }[] = []
  const kid = Object.assign(new EventEmitter(), {
    [exitHooksKey]: exitHooks,
    log: createRecordingLog(lines),
    ask: () => new Promise((resolve, reject) => pending.push({ resolve, reject })),
  })
  const countAfter = async (action: () => unknown) => {
    action()
    await nextTurn()
    return pending.length
  }
  const request = () => kid.emit('preforkd.metrics')
  const started = shareMetrics(kid as unknown as Kid, { getMetricsAsJSON: async () => [] })
  const failure = t.rejects(started, /refused/)
  t.equal(await countAfter(() => [request(), request(), request()]), 1)
  t.equal(await countAfter(() => pending[0]?.reject(new Error('refused'))), 2)
  await failure
  t.equal(await countAfter(() => pending[1]?.resolve()), 2, 'queued requests share one report')
  t.equal(await countAfter(request), 3)
  await countAfter(() => pending[2]?.reject(new Error('closed')))
  t.strictSame(lines, ['warn: could not send the metrics to the parent'])
  t.equal(await countAfter(() => [...exitHooks].map((hook) => hook())), 4)
})

test('shareMetrics: the kid objects of one process share a report, with each name once', async (t) => {
  const reports: unknown[] = []
  const exitHooks = new Set()
  const share = (...counters: [name: string, value: number][]) => {
    const kid = {
      [exitHooksKey]: exitHooks,
      on() {},
      ask: async (_: string, data: unknown) => reports.push(data),
    }
    const metrics = counters.map(([name, value]) => ({
      name,
      help: '',
      type: 'counter',
      values: [{ value }],
    }))
    return shareMetrics(kid as unknown as Kid, { getMetricsAsJSON: () => metrics })
  }
  await share(['a', 1], ['b', 2])
  await share(['b', 3])
  t.strictSame(reports.at(-1), [metric('a', { '': [1] }), metric('b', { '': [3] })])
  t.equal(exitHooks.size, 1)
})

test('snapshotRegistry: gives the same report as getMetricsAsJSON of prom-client', async (t) => {
  const registry = new prom.Registry()
  registry.setDefaultLabels({ app: 'shop', way: 'default' })
  for (const labelNames of [[], ['way', 'code']]) {
    const define = (name: string) => ({
      name: name + labelNames.length,
      help: 'Help.',
      labelNames,
      registers: [registry],
    })
    const counter = new prom.Counter(define('counter'))
    const gauge = new prom.Gauge({ ...define('gauge'), aggregator: 'max' })
    const histogram = new prom.Histogram({ ...define('histogram'), buckets: [0.5, 2, 10] })
    const summary = new prom.Summary(define('summary'))
    new prom.Histogram(define('unused'))
    for (const value of [0.25, 1, 2, 7, 50]) {
      const labels =
        labelNames.length === 0 ? {} : value > 1 ? { way: 'in', code: 200 } : { code: 500 }
      counter.inc(labels, value)
      gauge.set(labels, value)
      histogram.observe(labels, value)
      summary.observe(labels, value)
    }
  }
  const expected = toReportedMetrics(
    (await registry.getMetricsAsJSON()) as unknown as RegistryMetric[],
  )
  t.equal(expected.length, 9)
  const opaque: { getMetricsAsJSON(): unknown } = registry
  t.strictSame(toReportedMetrics(snapshotRegistry(opaque)), expected)
})

test('snapshotRegistry: reads other registries only as far as it knows them', async (t) => {
  const head = { name: 'a', help: '', type: 'summary' }
  const read = (getMetricsAsJSON: () => unknown) => snapshotRegistry({ getMetricsAsJSON })
  t.strictSame(
    read(() => [head]),
    [head],
  )
  t.strictSame(
    read(() => Promise.reject(new Error('ignored'))),
    [],
  )
  const readStore = (series: object) =>
    toReportedMetrics(
      snapshotRegistry({
        getMetricsAsJSON() {},
        getMetricsAsArray: () => [{ ...head, store: new Set([series]) }],
      }),
    )
  t.strictSame(readStore({ value: { count: 2, sum: 7 } }), [metric('a', { '': [2, 7] }, 'summary')])
  t.strictSame(readStore({ renamed: 2 }), [])
})

test('toReportedMetrics: drops quantiles and empty metrics, and leaves unknown types to the parent', async (t) => {
  const values = [
    { value: 7, metricName: 's_sum' },
    { value: 2, metricName: 's_count' },
    { value: 5, labels: { quantile: 0.5 } },
  ]
  const reported = toReportedMetrics([
    { name: 's', help: '', type: 'summary', values },
    { name: 'h', help: '', type: 'histogram', values: [] },
    { name: 'i', help: '', type: 'info', values: [{ value: 1 }] },
  ])
  t.strictSame(reported, [metric('s', { '': [2, 7] }, 'summary'), metric('i', { '': [1] }, 'info')])
})

test('AggregatedMetrics: when full, drops series that no kid reports, at most once per second', async (t) => {
  const clock = new FakeClock(t)
  const metrics = new AggregatedMetrics()
  // A histogram with 9,997 bounds takes 9,998 values, and 9,999 for each series: 3 are left.
  const bounds = Array.from({ length: 9_997 }, (_, i) => i)
  const large = { ...metric('large', { '': Array(9_999).fill(0) }, 'histogram'), bounds }
  const refusedAfter = (...labels: string[]) => {
    const before = metrics.rejectedCount
    const series = Object.fromEntries(labels.map((label) => [`a="${label}"`, [1]]))
    metrics.mergeReport(2, [metric('small', series)])
    return metrics.rejectedCount - before
  }
  metrics.mergeReport(1, [large])
  t.equal(refusedAfter('a', 'b'), 0, 'exactly 20,000 values fit')
  t.equal(refusedAfter('a', 'c'), 1)
  t.equal(refusedAfter('a', 'c', 'd'), 1, 'b has made room for c')
  metrics.removeKid(1)
  clock.advance(999)
  t.equal(refusedAfter('a', 'c', 'd'), 1)
  clock.advance(1)
  t.equal(refusedAfter('a', 'c', 'd'), 0)
  clock.advance(1_000)
  refusedAfter()
  refusedAfter()
  const kept = ['small{a="a"} 1', 'small{a="c"} 1', 'small{a="d"} 1']
  t.strictSame(
    samplesOf(metrics.toPrometheusText()),
    kept,
    'nothing is dropped while there is room',
  )
})

test('createRefusalLog: names each refused metric once, with its reason, and is bounded', async (t) => {
  const lines: string[] = []
  const metrics = new AggregatedMetrics(createRefusalLog({ log: createRecordingLog(lines) }))
  const many = Object.fromEntries(Array.from({ length: 20_010 }, (_, i) => [`a="${i}"`, [1]]))
  const rows = [
    [null, /^warn: \/metrics lacks values of \(no name\) from kid 1: its name must/],
    [metric(`a\n${'b'.repeat(9_000)}`, {}), /of a\\\w+b{198} from kid 1: its name must/],
    [metric('preforkd_up', {}), /of preforkd_up .*: the prefix preforkd_ is reserved$/],
    [metric('build', {}, 'info'), /of build .*: its type must be one of/],
    [{ ...metric('time', {}, 'histogram'), bounds: [2, 1] }, /of time .* in increasing order$/],
    [metric('jobs', { '': ['NaN'], 'a=""': [-1] }), /of jobs .*: a series has a negative count/],
    [metric('paths', { [`a="${'x'.repeat(2_000)}"`]: [1] }), /of paths .* more than 2000 char/],
    [metric('users', many), /of users .*: all metrics together may have at most 20000 values$/],
  ] as const
  for (const kid of [1, 2, 1])
    metrics.mergeReport(
      kid,
      rows.map(([reported]) => reported),
    )
  t.equal(lines.length, rows.length)
  t.match(
    lines,
    rows.map(([, pattern]) => pattern),
  )
  metrics.mergeReport(
    1,
    Array.from({ length: 500 }, (_, i) => metric(`${i}`, {})),
  )
  t.equal(lines.length, 100)
  t.match(lines[99], /; further refusals are only counted$/)
})

test('AggregatedMetrics: a fractional total does not change unless a count does', async (t) => {
  const metrics = new AggregatedMetrics()
  const totalAfter = (kid: number, value: number) => {
    metrics.mergeReport(kid, [metric('seconds', { '': [value] })])
    return samplesOf(metrics.toPrometheusText())[0]
  }
  totalAfter(1, 0.1)
  const changedBy = Array.from({ length: 50 }, (_, i) => (i + 1) / 10).filter(
    (value) => new Set([value, value].map((same) => totalAfter(2, same))).size > 1,
  )
  t.strictSame(changedBy, [])
})

test('histogram percentile: is the upper bound of the bucket that contains it', async (t) => {
  const histogram = new Histogram()
  t.equal(percentile(0.5, [...histogram.counts]), undefined)
  for (const duration of [-5, 30]) histogram.add(duration)
  t.equal(histogram.sum, 30, 'a negative duration counts as 0')
  t.equal(percentile(0.5, [...histogram.counts]), 0.1)
  t.equal(percentile(0.51, [...histogram.counts]), 50)
})
