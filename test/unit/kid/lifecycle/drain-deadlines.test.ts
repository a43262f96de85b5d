/** When the steps of a drain end, and how fast its streams are closed. */

import { test } from 'tap'
import {
  computeDrainDeadlines,
  type DrainInputs,
} from '../../../../src/kid/lifecycle/drain-deadlines.js'
import { StreamCloser } from '../../../../src/kid/lifecycle/stream-closer.js'
import { FakeClock } from '../../../support/harness/fake-clock.js'

const reload: DrainInputs = {
  startedAt: 0,
  lastResponseAt: 1_000,
  lastRawActivityAt: 0,
  killDeadline: 30_000,
  timeoutMs: 30_000,
  isExitUrgent: false,
  isBlockingClients: false,
  hasShutdownCode: true,
  hasAppDrainGrace: false,
  waitForWork: 'on',
}

// biome-ignore format: one per line
const rows: [title: string, facts: Partial<DrainInputs>, workTimersPollsRawStallSignalCloseExitLingerGrace: number[]][] = [
  ['a reload', {}, [16_000, 25_000, 5_000, 25_000, 15_000, 25_000, 27_000, 29_500, 15_000, 27_000]],
  ['a stop', { isExitUrgent: true }, [4_000, 4_000, 0, 5_000, 0, 25_000, 27_000, 29_500, 15_000, 27_000]],
  ['a duration in a reload', { waitForWork: 8_000 }, [9_000, 25_000, 5_000, 25_000, 15_000, 25_000, 27_000, 29_500, 15_000, 27_000]],
  ['a duration in a stop', { waitForWork: 8_000, isExitUrgent: true }, [9_000, 9_000, 0, 5_000, 0, 25_000, 27_000, 29_500, 15_000, 27_000]],
  ['a duration beyond the timeout', { waitForWork: 60_000 }, [25_000, 25_000, 5_000, 25_000, 15_000, 25_000, 27_000, 29_500, 15_000, 27_000]],
  ['a late response', { lastResponseAt: 24_000, isExitUrgent: true }, [25_000, 25_000, 0, 5_000, 0, 25_000, 27_000, 29_500, 15_000, 27_000]],
  ['raw traffic in a reload', { lastRawActivityAt: 8_000 }, [23_000, 25_000, 5_000, 25_000, 15_000, 25_000, 27_000, 29_500, 15_000, 27_000]],
  ['raw traffic in a stop', { lastRawActivityAt: 8_000, isExitUrgent: true }, [5_000, 11_000, 0, 5_000, 0, 25_000, 27_000, 29_500, 15_000, 27_000]],
  ['no shutdown code', { hasShutdownCode: false }, [16_000, 25_000, 5_000, 25_000, 25_000, 25_000, 29_000, 29_500, 29_000, 29_000]],
  ['a stop without shutdown code', { hasShutdownCode: false, isExitUrgent: true }, [4_000, 4_000, 0, 5_000, 0, 25_000, 29_000, 29_500, 29_000, 29_000]],
  ['an app with drainGrace', { hasAppDrainGrace: true }, [16_000, 25_000, 5_000, 25_000, 15_000, 25_000, 27_000, 29_500, 15_000, 15_000]],
  ['a short timeout', { killDeadline: 4_000, timeoutMs: 4_000 }, [2_000, 2_000, 2_000, 2_000, 2_000, 2_000, 3_000, 3_600, 2_000, 3_000]],
  ['a --single reload', { isExitUrgent: true, isBlockingClients: true }, [4_000, 4_000, 0, 5_000, 0, 25_000, 27_000, 29_500, 0, 27_000]],
  ['a stop whose backlog took 10 s', { isExitUrgent: true, killDeadline: 20_000 }, [4_000, 4_000, 0, 5_000, 0, 15_000, 17_000, 19_500, 5_000, 17_000]],
]
for (const [title, facts, expected] of rows) {
  test(`computeDrainDeadlines: ${title}`, async (t) => {
    const deadlines = Object.values(computeDrainDeadlines({ ...reload, ...facts }))
    t.strictSame(deadlines.slice(0, expected.length), expected)
  })
}

// biome-ignore format: one per line
const waitRows: [title: string, facts: Partial<DrainInputs>, flushCatchUpPrimary: number[]][] = [
  ['a reload', {}, [15_000, 15_000, 15_000]],
  ['a reload without shutdown code', { hasShutdownCode: false }, [15_000, 15_000, 29_500]],
  ['a stop', { isExitUrgent: true }, [15_000, 5_000, 5_000]],
  ['a stop without shutdown code', { isExitUrgent: true, hasShutdownCode: false }, [15_000, 5_000, 29_500]],
  ['a stop in a container', { isExitUrgent: true, killDeadline: 9_000, timeoutMs: 9_000 }, [4_500, 4_500, 4_500]],
  ['a reload that new clients wait for', { isExitUrgent: true, isBlockingClients: true }, [0, 0, 0]],
  ['a stop with waitForWork off', { isExitUrgent: true, waitForWork: 'off' }, [15_000, 5_000, 0]],
]
for (const [title, facts, expected] of waitRows) {
  test(`computeDrainDeadlines: the waits for WebSockets and other kids in ${title}`, async (t) => {
    const deadlines = computeDrainDeadlines({ ...reload, ...facts })
    const { flushDeadline, catchUpDeadline, primaryDeadline } = deadlines
    t.strictSame([flushDeadline, catchUpDeadline, primaryDeadline], expected)
  })
}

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
