/** Which kids the parent examines and when, and the debuggers of `inspectKids`. */

import { type Test, test } from 'tap'
import type { ReportedEffect } from '../../../../../src/core/events.js'
import {
  debuggerAddress,
  debuggerWarning,
  StackCapturer,
} from '../../../../../src/features/monitoring/stacks/in-parent.js'
import type { KidStack } from '../../../../../src/features/monitoring/stacks/kid-stack.js'
import type { Options } from '../../../../../src/options/registry.js'
import type { KidProcess } from '../../../../../src/parent/kids/kid-process.js'
import type { KidSpec } from '../../../../../src/parent/kids/spawn/kid-spec.js'
import { inspectorFlags } from '../../../../../src/system/processes/inspector-signal.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { useRealTimeScale } from '../../../../support/harness/time-scale.js'
import { ScriptedServer } from '../../scripted-server.js'

useRealTimeScale()

function setUp(t: Test, options: Partial<Options> = {}) {
  const clock = new FakeClock(t)
  const server = new ScriptedServer(options, { startKids: 4 })
  const capturer = new StackCapturer(server.view, () => Buffer.alloc(0))
  const examined: number[] = []
  const spawn = (number: number, workerOf?: number) => {
    const spec = { options: server.options, identifiers: { number, index: number - 1, workerOf } }
    const part = capturer.createKidResource(spec as KidSpec, {} as KidProcess)
    const inspection = capturer.inspections.get(number)
    if (inspection !== undefined)
      Object.assign(inspection.stack, { capture: () => examined.push(number) })
    return part
  }
  const ping = (kid: number) =>
    server.setKid(kid, { lastStatusAt: 0, ping: { timeoutStartedAt: clock.now } })
  return { clock, server, capturer, examined, spawn, ping }
}

test('StackCapturer: examines a silent kid once, without waiting for the next tick', async (t) => {
  const { clock, capturer, examined, spawn, ping } = setUp(t)
  spawn(1)
  ping(1)
  capturer.onTick(clock.now + 500)
  t.equal(clock.timerCount, 0, 'the next tick is early enough')
  capturer.onTick()
  capturer.onTick()
  t.equal(clock.timerCount, 1)
  clock.advance(499)
  t.strictSame(examined, [])
  clock.advance(1)
  capturer.onTick()
  t.strictSame(examined, [1])

  spawn(2)
  ping(2)
  capturer.onTick()
  capturer.close()
  t.equal(clock.timerCount, 0)
})

test('StackCapturer: kids that have exited do not count toward the limit of three captures', async (t) => {
  const { clock, capturer, examined, spawn, ping } = setUp(t)
  for (const kid of [1, 2, 3, 4]) {
    spawn(kid)
    ping(kid)
  }
  capturer.onTick()
  clock.advance(500)
  capturer.onEvent({ type: 'up', kid: 1 } as ReportedEffect)
  capturer.onTick()
  t.strictSame(examined, [1, 2, 3])
  capturer.onEvent({ type: 'gone', kid: 1 } as ReportedEffect)
  capturer.onTick()
  t.strictSame(examined, [1, 2, 3, 4])
  t.notOk(capturer.inspections.has(1))
})

test("StackCapturer: a captured stack is reported only until the kid's next status", async (t) => {
  const { capturer, spawn } = setUp(t)
  t.equal(capturer.getKidActivity(1), undefined)
  spawn(1)
  const activityAfter = (capturedAt: number, stack: string[], whyUnavailable = '') => {
    ;(capturer.inspections.get(1)?.stack as KidStack).lastCapture = {
      capturedAt,
      stack,
      call: 'reading x',
      whyUnavailable,
    }
    return capturer.getKidActivity(1)
  }
  t.strictSame(activityAfter(1_000, ['f']), { missingStackReason: '; no stack trace is available' })
  t.strictSame(activityAfter(1_001, ['f']), { stack: ['f'], stackSummary: 'in f' })
  t.strictSame(activityAfter(1_001, []), { stack: [], stackSummary: 'reading x' })
  t.equal(activityAfter(1_001, [], 'why')?.missingStackReason, '; no stack trace is available: why')
})

test("StackCapturer: a cluster worker shares its primary's stderr, and non-Node.js kids are skipped", async (t) => {
  const { server, capturer, spawn } = setUp(t)
  t.strictSame([spawn(1)?.nodeFlags, spawn(2, 1)?.nodeFlags], [inspectorFlags, inspectorFlags])
  t.equal(
    capturer.inspections.get(2)?.inspector.inspectorNotices,
    capturer.inspections.get(1)?.inspector.inspectorNotices,
  )
  server.options = { ...server.options, serves: { kind: 'server' } as Options['serves'] }
  t.equal(spawn(3), undefined)
})

test('inspectKids: each kid gets its own port, and the parent does not inspect it', async (t) => {
  const { server, capturer, spawn } = setUp(t, { inspectKids: { host: '0.0.0.0', port: 65_534 } })
  t.strictSame(spawn(2)?.nodeFlags, ['--inspect=0.0.0.0:65535', '--inspect-publish-uid=http'])
  t.equal(debuggerAddress(server.options, 2), undefined, 'there is no port left')
  t.strictSame([spawn(3, 2), capturer.inspections.size], [undefined, 0])
  capturer.onReady()
  t.match(server.lines, [/^warn: inspectKids opens debuggers on 0.0.0.0:65534/])
  for (const host of ['127.0.0.1', 'localhost', '[::1]']) {
    t.equal(debuggerWarning({ ...server.options, inspectKids: { host, port: 1 } }), undefined)
  }
})
