/** Tests that kids are not killed for a suspended parent or for CPU starvation. */

import { test } from 'tap'
import { compensateForSuspend, postponeDeadlines } from '../../../src/core/kids/deadline-clock.js'
import { ofType, Scenario } from './scenario.js'

test('suspended parent: an open order keeps its remaining time after parent and kids resume', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
  scenario.arriveAndTurn(1)
  // The parent and its kid were stopped for three seconds, so the order looks long overdue.
  scenario.now += 3_000
  t.strictSame(ofType(scenario.turn(), 'kill'), [])
  scenario.answerOrder(1, 1)
  t.equal(scenario.state.counters.accepted, 1)
})

test('suspended parent: a kid that still does not answer is killed one timeout after resuming', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
  scenario.arriveAndTurn(1)
  scenario.now += 3_000
  scenario.turn()
  t.strictSame(ofType(scenario.advance(999), 'kill'), [])
  t.strictSame(
    ofType(scenario.advance(1), 'kill').map(({ reason }) => reason),
    ['accept timeout'],
  )
})

test('suspended parent: a parent that is delayed repeatedly still kills eventually', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
  scenario.arriveAndTurn(1)
  let killed = 0
  for (let i = 0; i < 8; i++) {
    scenario.now += 1_500
    killed += ofType(scenario.turn(), 'kill').length
  }
  t.equal(killed, 1)
})

test('suspended parent: a short pause extends deadlines only by that pause', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1, connectionTimeout: 60_000 })
  scenario.arriveAndTurn(1)
  scenario.answerOrder(1, 1)
  scenario.turn()
  scenario.advance(59_500)
  scenario.dispatch({ type: 'tick' })
  scenario.now += 1_000
  t.strictSame(ofType(scenario.turn(), 'kill'), [])
  scenario.dispatch({ type: 'tick' })
  t.equal(ofType(scenario.advance(1_000), 'kill').length, 1)
})

test('suspended parent: a starting kid keeps its remaining readyTimeout', async (t) => {
  const scenario = new Scenario({ startKids: 1, maxKids: 1 })
  scenario.turn()
  scenario.now += 60_000
  t.strictSame(ofType(scenario.turn(), 'kill'), [])
  scenario.receiveLine(1, 'idle 1')
  t.equal(scenario.kidState(1), 'idle')
})

test('CPU starvation: a kid gets more time to answer, but at most ten times as much', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
  scenario.arriveAndTurn(1)
  const startedAt = scenario.now
  let killed: unknown[] = []
  while (killed.length === 0) {
    // Before it kills a kid, the parent checks for CPU starvation.
    const before = scenario.now
    scenario.now = Math.max(scenario.nextDeadline(), before + 1)
    scenario.dispatch({ type: 'starved', kid: 1, cpuWaitMs: scenario.now - before })
    killed = ofType(scenario.turn(), 'kill')
  }
  t.match(killed, [{ detail: 'did not answer order 1 within 1000 ms' }])
  const elapsedMs = scenario.now - startedAt
  t.ok(elapsedMs > 9_000 && elapsedMs < 11_100, `killed after ${elapsedMs} ms`)
})

test('CPU starvation: extends only timeouts that had already started, and only once', async (t) => {
  const scenario = Scenario.ready({
    slots: 2,
    startKids: 1,
    maxKids: 1,
    connectionTimeout: 10_000,
  })
  scenario.arriveAndTurn(1)
  scenario.answerOrder(1, 1)
  scenario.turn()
  const { dueAt = 0 } = scenario.kid(1).activeBatches[0] ?? {}
  scenario.now += 3_000
  scenario.dispatch({ type: 'starved', kid: 1, cpuWaitMs: 1_000 })
  scenario.dispatch({ type: 'starved', kid: 1, cpuWaitMs: 1_000 })
  t.equal(scenario.kid(1).activeBatches[0]?.dueAt, dueAt + 1_000)
  scenario.now += 50
  scenario.arriveAndTurn(1)
  const { dueAt: answer = 0 } = scenario.kid(1).order ?? {}
  scenario.dispatch({ type: 'starved', kid: 1, cpuWaitMs: 50 })
  t.equal(scenario.kid(1).order?.dueAt, answer)
})

test('CPU starvation: a starting kid is credited exactly the time that it waited', async (t) => {
  const scenario = new Scenario({ startKids: 1, maxKids: 1, readyTimeout: 10_000 })
  scenario.turn()
  const killedAfter = (ms: number, cpuWaitMs: number) => {
    scenario.advance(ms - 1)
    scenario.now += 1
    scenario.dispatch({ type: 'starved', kid: 1, cpuWaitMs })
    return ofType(scenario.turn(), 'kill').map(({ reason }) => reason)
  }
  t.strictSame(killedAfter(10_000, 7_000), [])
  t.strictSame(killedAfter(7_000, 5_000), [])
  t.strictSame(killedAfter(5_000, 0), ['ready timeout'])
})

test('CPU starvation: does not extend stopTimeout', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1, stopTimeout: 10_000 })
  scenario.arriveAndTurn(1)
  scenario.answerOrder(1, 1)
  scenario.stop()
  scenario.turn()
  scenario.now += 10_000
  scenario.dispatch({ type: 'starved', kid: 1, cpuWaitMs: 9_000 })
  t.match(ofType(scenario.turn(), 'kill'), [{ reason: 'stop timeout' }])
})

test('suspended parent: deadlines move after a delay of 100 ms or more, by 90 % of a repeated one', async (t) => {
  for (const [delayMs, awakeMs, creditMs] of [
    [99, 100, 0],
    [100, 100, 100],
    [100, 99, 90],
  ] as const) {
    const { state } = new Scenario()
    Object.assign(state, { nextTurnAt: 1_000, lastStepAt: 1_000, wokeAt: 1_000 - awakeMs })
    state.shutdown.stopBy = 5_000
    compensateForSuspend(state, 1_000 + delayMs)
    t.equal(state.shutdown.stopBy, 5_000 + creditMs)
  }
})

test('postponeDeadlines: adds at most the time since each timeout began, and never passes a stop', async (t) => {
  const scenario = Scenario.ready({
    startKids: 1,
    slots: 2,
    acceptTimeout: 1_000,
    connectionTimeout: 1_000,
  })
  scenario.arriveAndTurn()
  scenario.answerOrder(1, 1)
  scenario.arriveAndTurn()
  const { state, now } = scenario
  const kid = Object.assign(scenario.kid(1), { deadline: now + 500 })
  const postpone = (pausedMs: number, elapsedMs: number) => {
    postponeDeadlines(state, kid, pausedMs, now + elapsedMs)
    return [kid.deadline, kid.order?.dueAt, kid.activeBatches[0]?.dueAt].map((at = 0) => at - now)
  }
  t.strictSame(postpone(10, 50), [510, 1_010, 2_010])
  t.strictSame(postpone(90, 50), [560, 1_060, 2_060])
  t.strictSame(postpone(90, -50), [560, 1_060, 2_060])
  state.shutdown.stopBy = now + 570
  t.equal(postpone(50, 50)[0], 570)
  state.shutdown.stopBy = now
  t.equal(postpone(50, 50)[0], 570, 'a deadline never moves back')
})
