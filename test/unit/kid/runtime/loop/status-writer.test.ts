/** When a kid writes its status lines, and in what pieces. */

import { test } from 'tap'
import { StatusWriter } from '../../../../../src/kid/runtime/loop/status-writer.js'
import type { ReportUrgency } from '../../../../../src/kid/runtime/scheduler/types.js'
import { SchedulerHarness } from '../scheduler/scheduler-harness.js'
import { FakeWorld } from './fake-world.js'
import { repeat } from './test-kid.js'

/** A writer that records the times of its reports, in milliseconds since its creation. */
function createWriter({ hasChanges = true, hasBacklog = false } = {}) {
  const world = new FakeWorld()
  const createdAt = world.now()
  const harness = new SchedulerHarness()
  harness.addParked('a')
  if (hasChanges) harness.complete('a')
  const reportTimes: number[] = []
  const writer = new StatusWriter(world, 1, {
    scheduler: harness.scheduler,
    isBacklogReadableCached: () => hasBacklog,
    dispatch: () => reportTimes.push(world.now() - createdAt),
  })
  return { io: world, writer, reportTimes }
}

test('StatusWriter: joins whole lines into writes of at most 448 bytes', async (t) => {
  for (const [lineCount, sizes] of [
    [0, []],
    [7, [448]],
    [8, [448, 64]],
    [15, [448, 448, 64]],
  ] as const) {
    const { io: world, writer } = createWriter()
    writer.write(repeat(lineCount, () => `${'x'.repeat(63)}\n`))
    t.strictSame(
      world.writes.map(({ length }) => length),
      sizes,
    )
  }
})

test('StatusWriter: sends a scheduled report once, in this turn if urgent and otherwise after 2 ms', async (t) => {
  const table: [ReportUrgency[], Parameters<typeof createWriter>[0], number[]][] = [
    [['now'], {}, [0]],
    [['now', 'now', 'later'], {}, [0]],
    [['later', 'now'], {}, [0]],
    [['later', 'later'], { hasBacklog: true }, [2]],
    [['later'], { hasChanges: false }, []],
    [['ifAwaited'], { hasBacklog: true }, [0]],
    [['ifAwaited'], {}, [2]],
  ]
  for (const [requests, facts, expected] of table) {
    const { io: world, writer, reportTimes } = createWriter(facts)
    for (const when of requests) writer.scheduleReport(when)
    world.advance(10)
    t.strictSame(reportTimes, expected, `${requests} with ${JSON.stringify(facts)}`)
  }
})

test('StatusWriter: a write cancels a scheduled report, and later reports still go out', async (t) => {
  // Each step takes one millisecond.
  const table: [(ReportUrgency | 'write' | 'pause')[], number[]][] = [
    [['later', 'write'], []],
    [['later', 'later'], [2]],
    [['later', 'write', 'later'], [4]],
    [
      ['later', 'pause', 'pause', 'later'],
      [2, 5],
    ],
    [
      ['later', 'now', 'pause'],
      [1, 2],
    ],
    [
      ['now', 'write', 'later'],
      [0, 4],
    ],
  ]
  for (const [steps, expected] of table) {
    const { io: world, writer, reportTimes } = createWriter()
    for (const step of steps) {
      if (step === 'write') writer.write([])
      else if (step !== 'pause') writer.scheduleReport(step)
      world.advance(1)
    }
    world.advance(10)
    t.strictSame(reportTimes, expected, steps.join(', '))
  }
})
