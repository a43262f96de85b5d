/** Tests how an elastic pool grows, shrinks, starts kids on demand and is resized. */

import { test } from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { countPoolMembers } from './invariants.js'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const never = Number.POSITIVE_INFINITY

function elasticSettings(changes: Partial<CoreSettings> = {}): Partial<CoreSettings> {
  return { minKids: 0, minSpare: 1, maxSpare: 4, maxKids: 64, ...changes }
}

function poolSize(scenario: Scenario): number {
  return countPoolMembers(scenario.state)
}

/** Brings all pending kids up, and runs a turn. Returns how many there were. */
function startPendingKids(scenario: Scenario): number {
  const pendingKids = scenario.kidsInState('pending')
  for (const number of pendingKids)
    scenario.receiveLine(number, `idle ${scenario.state.settings.slots}`)
  scenario.turn()
  return pendingKids.length
}

/** Reaps all kids that are leaving or killed. */
function reapExitingKids(scenario: Scenario): void {
  for (const number of [...scenario.kidsInState('leaving'), ...scenario.kidsInState('killed')])
    scenario.reap(number)
}

test('minSpare: while spares are missing, the pool grows by 1, 2, 4 ... kids per second', async (t) => {
  const scenario = Scenario.ready(elasticSettings({ startKids: 1, minSpare: 20, maxSpare: 20 }))
  // The first spare was spawned right after the initial kid.
  const growthSteps = [startPendingKids(scenario)]
  for (let second = 0; second < 5; second++) {
    const before = scenario.counters.spawns
    scenario.now = Math.max(scenario.now + 1, scenario.state.pool.spawnRate.endsAt)
    scenario.runTurns()
    startPendingKids(scenario)
    growthSteps.push(scenario.counters.spawns - before)
  }
  t.same(growthSteps, [1, 2, 4, 8, 4, 0])
  t.equal(scenario.poolSnapshot.idleCount, 20, 'the pool stops growing at minSpare')
})

test('minSpare: a spare kid that becomes busy is replaced within a second, without another event', async (t) => {
  const scenario = Scenario.ready(elasticSettings({ startKids: 1 }))
  scenario.advance(2_000)
  t.equal(scenario.poolSnapshot.idleCount, 1)
  // This turn begins an interval in which no spare is missing.
  scenario.turn()
  scenario.arriveAndTurn()
  t.same(ofType(scenario.answerOrder(1, 1), 'spawn'), [])
  t.same(ofType(scenario.turn(), 'spawn'), [])
  t.ok(scenario.state.nextTurnAt <= scenario.now + 1_000, 'the core schedules a wakeup')
  t.equal(
    ofType(scenario.advance(1_001), 'spawn').length,
    1,
    'a spare is spawned without any other event',
  )
})

test('maxSpare: surplus kids retire one per second, the longest idle first', async (t) => {
  const scenario = Scenario.ready(elasticSettings({ startKids: 8, maxSpare: 4 }))
  t.equal(poolSize(scenario), 8)
  const retiredKids: number[] = []
  for (let second = 0; second < 24; second++) {
    retiredKids.push(...ofType(scenario.advance(1_000), 'leave').map(({ kid }) => kid))
    reapExitingKids(scenario)
  }
  t.same(retiredKids, [2, 3, 4, 5], 'the kid with index 0 stays')
  t.equal(scenario.poolSnapshot.idleCount, 4)
  t.equal(scenario.state.nextTurnAt, never, 'no further wakeup is scheduled')
})

test('maxSpare: kids that become idle are retired without any further event', async (t) => {
  const scenario = Scenario.ready(elasticSettings({ startKids: 6, maxSpare: 2 }))
  scenario.arriveAndTurn(6)
  for (let kid = 1; kid <= 6; kid++) scenario.answerOrder(kid, 1)
  for (let i = 0; i < 3; i++) {
    scenario.advance(1_000)
    startPendingKids(scenario)
  }
  scenario.advance(1_500)
  for (let kid = 1; kid <= 6; kid++) scenario.finishConnection(kid)
  scenario.turn()
  t.ok(scenario.state.nextTurnAt <= scenario.now + 1_000, 'the core schedules a wakeup')
  const effects = scenario.advance(20_000)
  t.ok(ofType(effects, 'leave').length > 0, 'a kid retires without any other event')
})

test('resize: a fixed pool that is enlarged spawns a kid immediately', async (t) => {
  const scenario = Scenario.ready({ startKids: 2, maxKids: 2, minKids: 2 })
  scenario.dispatch({ type: 'resize', by: 1 })
  t.equal(ofType(scenario.turn(), 'spawn').length, 1)
  t.equal(scenario.state.settings.minKids, 3)
})

test('resize: a fixed pool that is shrunk retires a kid within a second', async (t) => {
  const scenario = Scenario.ready({ startKids: 3, maxKids: 3, minKids: 3 })
  scenario.advance(3_000)
  scenario.turn()
  scenario.advance(300)
  scenario.dispatch({ type: 'resize', by: -1 })
  scenario.turn()
  t.ok(scenario.state.nextTurnAt <= scenario.now + 1_000, 'the core schedules a wakeup')
  t.same(
    ofType(scenario.advance(1_001), 'leaving').map(({ reason }) => reason),
    ['retire'],
  )
  reapExitingKids(scenario)
  scenario.advance(10_000)
  t.equal(poolSize(scenario), 2)
})

testScripts({
  'minSpare: a starting kid counts as a spare, so a burst does not spawn one kid per connection': [
    { minKids: 0, minSpare: 2, maxSpare: 4, maxKids: 64, startKids: 2, slots: 4 },
    `
      runFor 2000ms;
      connect 8 clients + turn: unwatch listener0, order kid2 to accept 4, order kid1 to accept 4;
      kid1 accepts 4; kid2 accepts 4; runFor 1001ms: watch listener0, spawn kid3; turn; turn; turn;
      turn; turn; kidStates: busy, busy, pending (the first of its second);
      connect 4 clients + turn: unwatch listener0; turn; turn; turn; turn; turn;
      kidStates: busy, busy, pending (four wait, and it has four slots);
      connect 1 client + turn: spawn kid4; turn; turn; turn; turn; turn;
      kidStates: busy, busy, pending, pending (for the fifth there is another)`,
  ],
  'on-demand pool: no kid is spawned until a client connects': [
    { startKids: 0, minKids: 0, minSpare: 0, maxKids: 4, idleTimeout: 60000 },
    `
      startWithoutKids; turn: watch listener0; runFor 10000ms;
      connect 1 client + turn: unwatch listener0, spawn kid1; kid1 sends idle slots=1: up kid1;
      turn: order kid1 to accept 1; kid1 accepts 1; kid1 finishesConnection: done kid1 count=1;
      turn: watch listener0; kidStates: idle`,
  ],
  'on-demand pool: a kid retires after idleTimeout': [
    { startKids: 0, minKids: 0, minSpare: 0, maxKids: 4, idleTimeout: 60000 },
    `
      startWithoutKids; connect 1 client + turn: spawn kid1; turn; kid1 sends idle slots=1: up kid1;
      turn: order kid1 to accept 1; kid1 accepts 1; runFor 90000ms: watch listener0;
      kid1 finishesConnection: done kid1 count=1; turn; runFor 59000ms (not before);
      runFor 2000ms: leaving kid1 reason="retire", send leave to kid1; kid1 dies: gone kid1;
      kidStates;
      connect 1 client + turn: unwatch listener0, spawn kid2
        (and the next connection starts another)`,
  ],
  'on-demand pool: the server does not give up when its first kid fails to start': [
    { startKids: 0, minKids: 0, minSpare: 0, maxKids: 4, idleTimeout: 60000 },
    `
      startWithoutKids; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, spawn kid1; kid1 dies: gone kid1;
      turn: spawn kid2; kid2 dies: gone kid2; turn: spawn kid3; kid3 dies: gone kid3;
      turn: spawn kid4; kid4 dies: gone kid4; turn: spawn kid5;
      kid5 dies: gone kid5, spawnBackoff 1000ms; turn;
      runFor 999ms: overloadBegan (a backoff follows the fifth); runFor 2ms: spawn kid6`,
  ],
  'poolFull event: is reported once, and only together with an overload': [
    { minKids: 0, minSpare: 1, maxSpare: 2, maxKids: 2, startKids: 2 },
    `
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid1 accepts 1; kid2 accepts 1; connect 3 clients + turn (not at once);
      runFor 5000ms: overloadBegan, poolFull poolSize=2; connect 1 client + turn; runFor 5000ms`,
  ],
  'poolFull: is never reported for a fixed pool': [
    { startKids: 2, maxKids: 2, minKids: 2 },
    `
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid1 accepts 1; kid2 accepts 1; connect 3 clients + turn; runFor 5000ms: overloadBegan`,
  ],
  'resize: a pool never shrinks below one kid': [
    { startKids: 3, maxKids: 3, minKids: 3 },
    `
      resize by=-1: resized maxKids=2; resize by=-1: resized maxKids=1;
      resize by=-1: resized maxKids=1; resize by=-1: resized maxKids=1;
      resize by=-1: resized maxKids=1; resize by=-1: resized maxKids=1;
      resize by=-1: resized maxKids=1; resize by=-1: resized maxKids=1;
      resize by=-1: resized maxKids=1;
      runFor 1000ms: leaving kid2 reason="retire", send leave to kid2; kid2 dies: gone kid2;
      runFor 1000ms: leaving kid3 reason="retire", send leave to kid3; kid3 dies: gone kid3;
      runFor 1000ms; runFor 1000ms; runFor 1000ms; runFor 1000ms; runFor 1000ms;
      runFor 1000ms; runFor 1000ms; kidStates: idle; resize by=1: resized maxKids=2;
      turn: spawn kid4 (and it grows again from there)`,
  ],
  'resize: changes the maximum of an elastic pool, which spawns kids only on demand': [
    { minKids: 0, minSpare: 1, maxSpare: 4, maxKids: 2, startKids: 2 },
    `
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid1 accepts 1; kid2 accepts 1; connect 1 client + turn;
      runFor 3000ms: overloadBegan, poolFull poolSize=2; resize by=1: resized maxKids=3;
      turn: spawn kid3 (for the one who waits); resize by=-1: resized maxKids=2;
      runFor 2000ms: leaving kid2 reason="retire", send leave to kid2, overloadEnded lasted=3000ms;
      kid2 dies: lost kid2 connections=1 unanswered=0, gone kid2`,
  ],
})

test('minSpare: the pool grows by at most 32 kids per second', async (t) => {
  const scenario = Scenario.ready(elasticSettings({ startKids: 1, minSpare: 60, maxSpare: 60 }))
  scenario.advance(8_000)
  t.equal(scenario.state.pool.spawnRate.burst, 32)
})
