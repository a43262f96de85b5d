/** Which metric reports the parent accepts from a kid. */

import { test } from 'tap'
import {
  areValidLabels,
  explainInvalidMetric,
  parseSeriesValues,
} from '../../../../../src/features/monitoring/metrics/protocol.js'

test('explainInvalidMetric: checks every field of a definition', async (t) => {
  const counter = { name: 'a', help: '', type: 'counter', series: {} }
  const histogram = (bounds: unknown) => ({ type: 'histogram', bounds })
  const valid = [{}, { help: 'x'.repeat(2_000) }, { aggregator: 'max' }, histogram([-1, 2])]
  const invalid = [
    ...[['a'], '1a', 'preforkd_a'].map((name) => ({ name })),
    ...[[], 'x'.repeat(2_001)].map((help) => ({ help })),
    ...[undefined, [1, 1], [2, 1], ['1']].map(histogram),
    ...[null, 'a'].map((series) => ({ series })),
    { type: 'info' },
    { aggregator: 'median' },
    { bounds: [1] },
  ]
  const isAccepted = (changes: object) =>
    explainInvalidMetric({ ...counter, ...changes }) === undefined
  t.strictSame(valid.filter(isAccepted), valid)
  t.strictSame(invalid.filter(isAccepted), [])
  t.match(explainInvalidMetric(null), /^its name must be/)
})

test('parseSeriesValues: only gauges and sums may be negative, only gauges infinite', async (t) => {
  for (const [type, reported, parsed] of [
    ['counter', [0], [0]],
    ['counter', [-1], undefined],
    ['counter', ['+Inf'], undefined],
    ['counter', ['1'], undefined],
    ['counter', [1, 2], undefined],
    ['counter', '1', undefined],
    ['gauge', [-1], [-1]],
    ['gauge', ['-Inf'], [-Infinity]],
    ['gauge', ['many'], undefined],
    ['gauge', [['NaN']], undefined],
    ['summary', [1, -1], [1, -1]],
    ['summary', [-1, 1], undefined],
  ] as const) {
    t.strictSame(parseSeriesValues(reported, { name: 'a', help: '', type }), parsed)
  }
})

test('areValidLabels: labels are sorted, unique, quoted, bounded and not reserved', async (t) => {
  const ofLength = (length: number) => `a="${'x'.repeat(length - 4)}"`
  const valid = ['', 'a="",b="\\""', ofLength(2_000)]
  const invalid = ['a=1', 'a="",', 'b="",a=""', 'a="",a=""', ofLength(2_001)]
  t.strictSame(
    [...valid, ...invalid].filter((text) => areValidLabels(text, 'gauge')),
    valid,
  )
  const types = ['counter', 'gauge', 'histogram', 'summary'] as const
  const refusing = (text: string) => types.filter((type) => !areValidLabels(text, type))
  t.strictSame([refusing('le=""'), refusing('quantile=""')], [['histogram'], ['summary']])
})
