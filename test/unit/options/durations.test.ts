/** Tests parsing and formatting durations, and the error messages. */

import t from 'tap'
import {
  MAX_DURATION_MS,
  parseDuration,
  stringifyDuration,
} from '../../../src/options/durations.js'
import fc from '../../support/harness/fast-check.js'
import { usageErrorOf } from './usage-error.js'

t.test('parseDuration: accepts every unit and common spelling', async (t) => {
  for (const [text, ms] of [
    ['500ms', 500],
    ['5s', 5_000],
    ['2m', 120_000],
    ['1h', 3_600_000],
    ['0ms', 0],
    ['007s', 7_000],
    ['576h', MAX_DURATION_MS],
    [`${MAX_DURATION_MS}ms`, MAX_DURATION_MS],
    // The spellings of people, systemd and other servers.
    ['1d', 86_400_000],
    ['1m30s', 90_000],
    ['1h 30m', 5_400_000],
    ['0.5s', 500],
    ['2 min', 120_000],
    ['5S', 5_000],
    ['10 seconds', 10_000],
    ['250 msec', 250],
  ] as const) {
    t.equal(parseDuration(text), ms, text)
  }
})

t.test(
  'parseDuration: each spelling of a unit means the same, also before another part',
  async (t) => {
    for (const [ms, ...units] of [
      [1, 'ms', 'msec', 'millisecond', 'milliseconds', 'Milliseconds'],
      [1_000, 's', 'sec', 'second', 'seconds'],
      [60_000, 'm', 'min', 'minute', 'minutes'],
      [3_600_000, 'h', 'hour', 'hours'],
      [86_400_000, 'd', 'day', 'days'],
    ] as const) {
      for (const unit of units)
        t.strictSame(
          [parseDuration(`2 ${unit}`), parseDuration(`2${unit}5ms`)],
          [2 * ms, 2 * ms + 5],
          unit,
        )
    }
  },
)

t.test('parseDuration: rejects invalid strings', async (t) => {
  for (const text of ['', '-5s', '+5s', 's', '1e3s', 'never', '5x', '5s x', '1.s', '.5s']) {
    t.equal(
      usageErrorOf(() => parseDuration(text)),
      `a duration must be a duration with a unit, such as 500ms, 5s, 2m or 1h, not "${text}"`,
      text,
    )
  }
})

t.test('stringifyDuration: uses the largest unit that is exact', async (t) => {
  t.equal(stringifyDuration(5), '5ms')
  t.equal(stringifyDuration(1_500), '1500ms')
  t.equal(stringifyDuration(30_000), '30s')
  t.equal(stringifyDuration(120_000), '2m')
  t.equal(stringifyDuration(7_200_000), '2h')
  t.equal(stringifyDuration(0), '0ms')
})

t.test('stringifyDuration: round-trips through parseDuration', async () => {
  fc.assert(
    fc.property(
      fc.integer({ min: 0, max: MAX_DURATION_MS }),
      (ms) => parseDuration(stringifyDuration(ms)) === ms,
    ),
  )
})
