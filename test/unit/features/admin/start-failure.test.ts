/** When a server without kids counts as failing, and which kid exits count as crashes. */

import { performance } from 'node:perf_hooks'
import { test } from 'tap'
import type { KidEnding } from '../../../../src/core/events.js'
import { CrashTracker } from '../../../../src/features/admin/report/crashes.js'
import { isPoolFailingToStart } from '../../../../src/features/admin/report/start-failure.js'
import type { KidExit } from '../../../../src/parent/kids/kid-process.js'
import { FakeClock } from '../../../support/harness/fake-clock.js'
import { Scenario } from '../../core/scenario.js'

const oneKid = { startKids: 1, maxKids: 1, minKids: 1, readyTimeout: Number.POSITIVE_INFINITY }

function isScenarioFailing({ state, now }: Scenario, waiting = 0): boolean {
  return isPoolFailingToStart(state, waiting, now)
}

function crash(scene: Scenario, kid: number): void {
  scene.reap(kid)
  scene.advance(100)
  scene.turn()
}

test('isPoolFailingToStart: is true from the first failed start until a kid is up', async (t) => {
  const scene = Scenario.ready(oneKid)
  crash(scene, 1)
  t.notOk(isScenarioFailing(scene), 'the replacement of a crashed kid is starting')
  crash(scene, 2)
  t.ok(isScenarioFailing(scene))
  scene.receiveLine(3, 'idle 1')
  t.notOk(isScenarioFailing(scene))
})

test("isPoolFailingToStart: is true if a kid's start never finishes, except in a reload with reloadStep 0", async (t) => {
  const crashScenario = Scenario.ready(oneKid)
  crash(crashScenario, 1)
  crashScenario.advanceSeconds(11)
  t.ok(isScenarioFailing(crashScenario))
  const reloadScenario = Scenario.ready({ ...oneKid, reloadStep: 0 })
  reloadScenario.dispatch({ type: 'reload', settings: reloadScenario.state.settings })
  reloadScenario.turn()
  crash(reloadScenario, 1)
  reloadScenario.advanceSeconds(11)
  t.strictSame(reloadScenario.states(), ['pending'])
  t.notOk(isScenarioFailing(reloadScenario))
})

test('isPoolFailingToStart: an empty on-demand pool fails only while a client is waiting', async (t) => {
  const scene = Scenario.ready({ startKids: 0, minKids: 0, minSpare: 0, maxKids: 1 })
  t.notOk(isScenarioFailing(scene))
  scene.arriveAndTurn()
  t.notOk(isScenarioFailing(scene, 1))
  scene.reap(1)
  t.ok(isScenarioFailing(scene, 1))
  t.notOk(isScenarioFailing(scene, 0), 'otherwise no client would ever trigger a retry')
})

test('CrashTracker: counts unrequested exits, and records an error only if it explains the exit', async (t) => {
  const recordedMessage = (
    end: Partial<KidExit>,
    ending: KidEnding = 'crashed',
    errorAgeMs = 0,
  ) => {
    const crashes = new CrashTracker()
    const lastError = {
      kind: 'error',
      message: 'boom',
      readAt: performance.now() - errorAgeMs,
    } as const
    const output = { lastError, recentLines: [], withheldLines: [] }
    crashes.recordExit(1, { code: null, signal: null, ...end }, ending, output)
    return crashes.report.last?.message
  }
  t.equal(recordedMessage({ code: 1 }), 'boom')
  t.equal(recordedMessage({ signal: 'SIGABRT' }), 'boom')
  t.equal(
    recordedMessage({ code: 0 }, 'startFailed'),
    'boom',
    'exit code 0 before the kid was up is a crash',
  )
  t.equal(recordedMessage({ code: 1 }, 'crashed', 60_000), '')
  t.equal(recordedMessage({ signal: 'SIGKILL' }), '')
  t.equal(recordedMessage({ signal: 'SIGKILL' }, 'requested'), undefined)
  t.equal(recordedMessage({ code: 0 }, 'finished'), undefined)
})

test('isPoolFailingToStart: is true for a pool without kids until its restart backoff is over', async (t) => {
  const onDemand = { startKids: 0, minKids: 0, minSpare: 0, maxKids: 1 }
  for (const backoff of ['misbehaviorBudget', 'budget'] as const) {
    const { state } = Scenario.ready(onDemand)
    Object.assign(state.pool.budget, { deaths: backoff === 'budget' ? [0] : [] })
    state.pool[backoff].backoffUntil = 5_000
    t.strictSame(
      [isPoolFailingToStart(state, 0, 4_999), isPoolFailingToStart(state, 0, 5_000)],
      [true, false],
      backoff,
    )
    state.phase = 'parked'
    t.notOk(isPoolFailingToStart(state, 0, 4_999))
  }
})

test('isPoolFailingToStart: a cluster worker that does not listen counts as up only if there are no listeners', async (t) => {
  const scene = Scenario.ready(oneKid)
  scene.state.pool.misbehaviorBudget.backoffUntil = 5_000
  Object.assign(scene.kid(1), { workerOf: 9, servedListeners: new Set() })
  t.ok(isScenarioFailing(scene))
  Object.assign(scene.state, { listeners: [] })
  t.notOk(isScenarioFailing(scene))
})

test('CrashTracker: counts crashes after startup separately', async (t) => {
  const clock = new FakeClock(t)
  const crashes = new CrashTracker()
  const lastError = { kind: 'error', message: 'boom', readAt: clock.now - 30_000 } as const
  const output = { lastError, recentLines: [], withheldLines: [] }
  for (const ending of ['crashed', 'startFailed', 'finished', 'crashed'] as const) {
    crashes.recordExit(1, { code: 1, signal: null }, ending, output)
  }
  t.has(crashes.report, { count: 3, afterStart: 2, finished: 1, last: { message: 'boom' } })
})
