/** Tests the formatters of durations, percentages and sizes. */

import t from 'tap'
import { formatBytes, formatDuration, formatPercent } from '../../../src/common/format.js'

t.test('formatDuration: chooses the unit and the precision for each style', async (t) => {
  const rows: [ms: number, plain: string, short: string, seconds: string][] = [
    [0, '0 ms', '0s', '0.0 s'],
    [9.94, '9.9 ms', '0s', '0.0 s'],
    [10.4, '10 ms', '0s', '0.0 s'],
    [999, '999 ms', '1s', '1.0 s'],
    [999.6, '1 s', '1s', '1.0 s'],
    [2_340, '2.3 s', '2s', '2.3 s'],
    [99_000, '99 s', '99s', '99.0 s'],
    [100_000, '1.7 min', '1m', '100.0 s'],
    [5_999_000, '100 min', '99m', '5999.0 s'],
    [6_000_000, '1.7 h', '1h', '6000.0 s'],
    [172_799_000, '48 h', '47h', '172799.0 s'],
    [172_800_000, '2 d', '2d', '172800.0 s'],
    [9e9, '104 d', '104d', '9000000.0 s'],
  ]
  for (const [ms, ...expected] of rows) {
    const texts = [formatDuration(ms), formatDuration(ms, 'short'), formatDuration(ms, 'seconds')]
    t.strictSame(texts, expected, `${ms} ms`)
  }
  t.equal(formatDuration(-5_000, 'short'), '0s', 'an age is not negative after a clock step')
})

t.test('formatPercent: rounds to a whole number, or to significant digits', async (t) => {
  const rows: [fraction: number, whole: string, twoDigits: string][] = [
    [0, '0%', '0%'],
    [0.0002, '0%', '0.02%'],
    [0.0567, '6%', '5.7%'],
    [0.123, '12%', '12%'],
    [1, '100%', '100%'],
  ]
  for (const [fraction, ...expected] of rows) {
    t.strictSame([formatPercent(fraction), formatPercent(fraction, 2)], expected, `${fraction}`)
  }
})

t.test('formatBytes: uses megabytes, or in the short style the unit that fits', async (t) => {
  const rows: [bytes: number, plain: string, short: string][] = [
    [0, '0 MB', '-'],
    [9_900, '0.0 MB', '9.9k'],
    [1e4, '0.0 MB', '10k'],
    [999_000, '1.0 MB', '999k'],
    [1e6, '1.0 MB', '1.0M'],
    [53e6, '53 MB', '53M'],
    [2.5e12, '2500000 MB', '2.5T'],
    [2e15, '2000000000 MB', '2000T'],
  ]
  for (const [bytes, ...expected] of rows) {
    t.strictSame([formatBytes(bytes), formatBytes(bytes, 'short')], expected, `${bytes} bytes`)
  }
})
