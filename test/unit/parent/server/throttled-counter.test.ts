/** Tests that frequent events are counted and reported as one total. */

import { test } from 'tap'
import { ThrottledCounter } from '../../../../src/parent/kids/throttled-counter.js'
import { FakeClock } from '../../../support/harness/fake-clock.js'

test('ThrottledCounter: reports a thousand events once, a second after the first', async (t) => {
  const clock = new FakeClock(t)
  const reportedCounts: number[] = []
  const counter = new ThrottledCounter((count) => reportedCounts.push(count))
  for (const expected of [[2_000], [2_000, 2_000]]) {
    for (let i = 0; i < 1_000; i++) counter.add(2)
    await clock.advanceAsync(999)
    t.strictSame(reportedCounts, expected.slice(1))
    await clock.advanceAsync(1)
    t.strictSame(reportedCounts, expected)
  }
})

test('ThrottledCounter: flush reports at once, unless there is nothing to report', async (t) => {
  const clock = new FakeClock(t)
  const reportedCounts: number[] = []
  const counter = new ThrottledCounter((count) => reportedCounts.push(count))
  counter.add(1)
  counter.flush()
  counter.flush()
  t.strictSame([reportedCounts, clock.timerCount], [[1], 0])
})
