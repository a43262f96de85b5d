/**
 * The arithmetic of QueueDelay, with a fake clock. queue-delay.long.test.ts uses real CPU
 * contention.
 */

import { test } from 'tap'
import { QueueDelay } from '../../../../../src/kid/runtime/loop/queue-delay.js'
import { FakeWorld } from './fake-world.js'

/** At this time, the request has this age, and the kid has waited this long for a CPU in total. */
type Measurement = [atMs: number, ageMs: number, cpuWaitMs: number]

function measureLast(measurements: Measurement[]): number | undefined {
  const world = new FakeWorld()
  const startedAt = world.now()
  const queueDelay = new QueueDelay(world)
  const results = measurements.map(([atMs, msSinceReceived, cpuWaitMs]) => {
    world.cpuWaitedMs = cpuWaitMs
    const fd = world.connect(3, { ages: { msSinceSent: 0, msSinceReceived } })
    return queueDelay.measureWaitMs(fd, startedAt + atMs)
  })
  return results.pop()
}

test('QueueDelay: measures the age of a request, minus the CPU wait since it arrived', async (t) => {
  // biome-ignore format: one row a line
  const table: [string, Measurement[], number][] = [
    ['the shortest wait that counts', [[15, 10, 0]], 10],
    ['a shorter one', [[25, 9, 0]], 0],
    ['partly a wait for a CPU', [[50, 40, 25]], 15],
    ['mostly a wait for a CPU', [[50, 40, 31]], 0],
    ['within a millisecond of the last', [[50, 40, 0], [50.5, 40, 0]], 0],
    ['a millisecond after the last', [[50, 40, 0], [51, 40, 0]], 40],
    ['before a short wait can have become long', [[50, 3, 0], [56.5, 40, 0]], 0],
    ['once it can have', [[50, 3, 0], [57, 40, 0]], 40],
    ['a CPU wait before the request came', [[20, 0, 15], [50, 30, 15]], 30],
    ['one that may have come after it', [[20, 0, 15], [50, 31, 15]], 16],
    ['one that was not sampled yet', [[19, 10, 15], [50, 30, 15]], 15],
    ['one before the last two samples', [[20, 0, 15], [40, 0, 20], [60, 30, 20]], 25],
  ]
  for (const [title, measurements, waitedMs] of table)
    t.equal(measureLast(measurements), waitedMs, title)
})

test('QueueDelay: reports a wait at most every 100 ms, and not for a second after `room`', async (t) => {
  const world = new FakeWorld()
  const queueDelay = new QueueDelay(world)
  const mayAskAfter = (durationMs: number) => {
    world.advance(durationMs)
    return queueDelay.mayReportWait(world.now())
  }
  t.strictSame([0, 99, 1].map(mayAskAfter), [true, false, true])
  queueDelay.onFreeSlotNotice()
  t.strictSame([999, 1].map(mayAskAfter), [false, true])
})
