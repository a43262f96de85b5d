/** The minimum upload rate, as a pure function of bytes and time. */

import { test } from 'tap'
import { extendTimeoutForBytes } from '../../../../src/kid/runtime/handler/request-time.js'
import { minRequestBytesPerSecond, requestLimits } from '../../../../src/options/request-limits.js'
import fc from '../../../support/harness/fast-check.js'

test('minimum rate: received bytes move the start time forward, but never past now', async (t) => {
  const rows: [since: number, bytes: number, now: number, rate: number, begun: number][] = [
    [0, 0, 9_000, 500, 0],
    [0, 500, 9_000, 500, 1_000],
    [0, 250, 9_000, 500, 500],
    [2_000, 1_500, 9_000, 500, 5_000],
    [0, 1_000_000, 9_000, 500, 9_000],
    [0, 1_000_000, 9_000, Number.POSITIVE_INFINITY, 0],
  ]
  for (const [since, bytes, now, rate, expected] of rows) {
    t.equal(
      extendTimeoutForBytes(since, bytes, now, rate),
      expected,
      `${since} ${bytes} ${now} ${rate}`,
    )
  }
})

const { requestTimeout } = requestLimits
const tickMs = 1_000

/**
 * When a client that sends these pieces times out, checked once per tick; undefined if it never
 * does.
 */
function timeoutAt(pieces: readonly { pause: number; bytes: number }[]): number | undefined {
  let since = 0
  let newBytes = 0
  let at = 0
  let nextTick = tickMs
  for (const { pause, bytes } of pieces) {
    at += pause
    for (; nextTick <= at; nextTick += tickMs) {
      since = extendTimeoutForBytes(since, newBytes, nextTick, minRequestBytesPerSecond)
      newBytes = 0
      if (nextTick - since >= requestTimeout) return nextTick
    }
    newBytes += bytes
  }
  return undefined
}

test('minimum rate: a client that keeps up the rate never times out', async () => {
  const pieces = fc.array(
    fc.record({
      pause: fc.integer({ min: 1, max: requestTimeout - 2 * tickMs }),
      more: fc.integer({ min: 0, max: 100_000 }),
    }),
    { maxLength: 200 },
  )
  fc.assert(
    fc.property(pieces, (all) => {
      const steadyPieces = all.map(({ pause, more }) => ({
        pause,
        bytes: Math.ceil((pause / 1_000) * minRequestBytesPerSecond) + more,
      }))
      return timeoutAt(steadyPieces) === undefined
    }),
  )
})

test('minimum rate: a slower client times out in bounded time, whatever it sent before', async () => {
  const slowClient = fc.record({
    before: fc.integer({ min: 0, max: 1e9 }),
    pause: fc.integer({ min: 1, max: 10_000 }),
    share: fc.double({ min: 0, max: 0.9, noNaN: true }),
  })
  fc.assert(
    fc.property(slowClient, ({ before, pause, share }) => {
      const bytes = Math.floor((pause / 1_000) * minRequestBytesPerSecond * share)
      const upperBoundMs = requestTimeout / (1 - share) + pause + 2 * tickMs
      const drips = Array.from({ length: Math.ceil(upperBoundMs / pause) + 1 }, () => ({
        pause,
        bytes,
      }))
      const timedOutAt = timeoutAt([{ pause: 1, bytes: before }, ...drips])
      return timedOutAt !== undefined && timedOutAt <= upperBoundMs + 1
    }),
  )
})
