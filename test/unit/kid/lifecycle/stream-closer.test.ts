/** How fast a drain closes its streams. */

import { test } from 'tap'
import { StreamCloser } from '../../../../src/kid/lifecycle/stream-closer.js'
import { FakeClock } from '../../../support/harness/fake-clock.js'

for (const [count, lastAt, maxPerPoll] of [
  [1, 0, 1],
  [5, 400, 1],
  [3_000, 5_000, 30],
] as const) {
  test(`StreamCloser: closes each of ${count} streams once, within the given time`, async (t) => {
    const clock = new FakeClock(t)
    const [closer, startedAt, closedAt] = [new StreamCloser(), clock.now, [] as number[]]
    const destroy = () => closedAt.push(clock.now - startedAt)
    const streams = Array.from({ length: count }, () => ({ destroy }))
    let most = 0
    for (let poll = 0; poll < 200; poll++) {
      const before = closedAt.length
      closer.closeDueConnections(streams as never, 5_000)
      most = Math.max(most, closedAt.length - before)
      clock.advance(50)
    }
    t.strictSame([closedAt.length, closedAt.at(-1)], [count, lastAt])
    t.ok(most <= maxPerPoll + 1, `at most ${most} in one poll`)
  })
}
