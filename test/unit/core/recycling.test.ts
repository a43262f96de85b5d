/**
 * Tests recycling: by connection count (exactly), by age, by memory, and at the kid's own request.
 */

import { test } from 'tap'
import { applyJitter } from '../../../src/core/kids/kid-record.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { describeOrders, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

function fixedPool(kids: number, changes: Partial<CoreSettings> = {}): Scenario {
  return Scenario.ready({ startKids: kids, maxKids: kids, minKids: kids, ...changes })
}

/**
 * Serves connections to completion, with kids starting and exiting instantly. Returns the count per
 * kid.
 */
function serveAll(scenario: Scenario, connections: number, atOnce = 1): Map<number, number> {
  const takenByKid = new Map<number, number>()
  for (let connectionsLeft = connections; connectionsLeft > 0; ) {
    scenario.arrive(Math.min(atOnce, connectionsLeft) - (scenario.backlogs[0] ?? 0))
    scenario.turn()
    for (const { number, order } of [...scenario.state.kids.values()]) {
      if (order === undefined) continue
      const { count } = order
      scenario.answerOrder(number, count)
      takenByKid.set(number, (takenByKid.get(number) ?? 0) + count)
      connectionsLeft -= count
    }
    for (const { number, held } of [...scenario.state.kids.values()]) {
      for (let i = 0; i < held; i++) scenario.finishConnection(number)
    }
    for (const kid of scenario.kidsInState('leaving')) scenario.reap(kid)
    scenario.turn()
    for (const kid of scenario.kidsInState('pending'))
      scenario.receiveLine(kid, `idle ${scenario.state.settings.slots}`)
    scenario.advance(10)
  }
  return takenByKid
}

for (const pick of ['warm', 'fair'] as const) {
  for (const maxConnections of [1, 3, 10]) {
    for (const [slots, atOnce] of [
      [1, 1],
      [1, 4],
      [4, 1],
      [4, 9],
    ] as const) {
      test(`maxConnections ${maxConnections}: is exact with ${atOnce} at once, ${slots} slots, pick ${pick}`, async (t) => {
        const scenario = fixedPool(2, { maxConnections, slots, pick })
        const takenByKid = serveAll(scenario, 60, atOnce)
        const liveKids = new Set(scenario.state.kids.keys())
        const goneKidCounts = [...takenByKid]
          .filter(([kid]) => !liveKids.has(kid))
          .map(([, count]) => count)
        t.ok(goneKidCounts.length >= 60 / maxConnections - 4, 'many kids were recycled')
        t.ok(
          goneKidCounts.every((count) => count === maxConnections),
          `${goneKidCounts}`,
        )
        // At most one successor for each kid that is near its limit.
        t.ok(liveKids.size <= 4, `${liveKids.size} kids`)
      })
    }
  }
}

test('maxConnections: the successor is spawned at 90% of the limit', async (t) => {
  const scenario = fixedPool(1, { maxConnections: 10 })
  for (let i = 1; i <= 8; i++) {
    scenario.arriveAndTurn()
    scenario.answerOrder(1, 1)
    scenario.finishConnection(1)
    t.same(ofType(scenario.turn(), 'spawn'), [], `not after ${i}`)
  }
  scenario.arriveAndTurn()
  scenario.answerOrder(1, 1)
  scenario.finishConnection(1)
  t.equal(ofType(scenario.turn(), 'spawn').length, 1)
  scenario.receiveLine(2, 'idle 1')
  t.same(
    describeOrders(scenario.arriveAndTurn()),
    ['1 x 1'],
    'the old kid is preferred for its last connection',
  )
  scenario.answerOrder(1, 1)
  t.same(scenario.states(), ['busy', 'idle'])
  scenario.finishConnection(1)
  scenario.turn()
  t.same(scenario.states(), ['leaving', 'idle'])
})

test('recycling jitter: limits stay within the fraction, are well spread, and are never 0', async (t) => {
  const limits = Array.from({ length: 1_000 }, (_, kid) => applyJitter(1_000, 0.1, kid))
  t.ok(limits.every((limit) => limit >= 900 && limit <= 1_100))
  t.ok(new Set(limits).size > 150, `${new Set(limits).size} different limits`)
  t.ok(Math.abs(limits.reduce((sum, limit) => sum + limit, 0) / 1_000 - 1_000) < 5)
  t.ok(
    limits.every((limit, kid) => kid === 0 || Math.abs(limit - (limits[kid - 1] ?? 0)) > 10),
    'consecutive kids get distant limits',
  )
  for (let kid = 0; kid < 100; kid++) {
    t.ok(applyJitter(1, 1, kid) >= 1)
    t.equal(applyJitter(7, 0, kid), 7)
  }
})

test('maxConnections: a reload also drains a kid that is near its limit', async (t) => {
  const scenario = fixedPool(1, { maxConnections: 10 })
  for (let i = 1; i <= 9; i++) {
    scenario.arriveAndTurn()
    scenario.answerOrder(1, 1)
    scenario.finishConnection(1)
  }
  scenario.turn()
  scenario.receiveLine(2, 'idle 1')
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  scenario.runTurns()
  for (const kid of scenario.kidsInState('pending')) scenario.receiveLine(kid, 'idle 1')
  scenario.advance(2_000)
  t.same(scenario.kidsInState('leaving'), [1, 2])
  t.equal(scenario.state.rollout, undefined)
})

test('maxConnections: a failed reload leaves a kid near its limit marked for recycling, but serving', async (t) => {
  const scenario = fixedPool(1, { maxConnections: 10 })
  for (let i = 1; i <= 9; i++) {
    scenario.arriveAndTurn()
    scenario.answerOrder(1, 1)
    scenario.finishConnection(1)
  }
  scenario.turn()
  scenario.receiveLine(2, 'idle 1')
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  scenario.turn()
  scenario.reap(3)
  for (const kid of scenario.kidsInState('killed')) scenario.reap(kid)
  t.same([scenario.kid(1).replaceReason, scenario.kid(2).replaceReason], ['maxConnections', ''])
  t.same(ofType(scenario.advance(30_000), 'leave'), [])
})

testScripts({
  'maxConnections: no order exceeds the remaining limit': [
    { startKids: 1, maxKids: 1, minKids: 1, maxConnections: 5, slots: 4 },
    `
      connect 4 clients + turn: unwatch listener0, order kid1 to accept 4; kid1 accepts 4;
      kid1 finishesConnection: done kid1 count=1; kid1 finishesConnection: done kid1 count=1;
      kid1 finishesConnection: done kid1 count=1; kid1 finishesConnection: done kid1 count=1;
      connect 3 clients + turn: order kid1 to accept 1, spawn kid2`,
  ],
  'maxAge: the successor comes up first, then the old kid drains': [
    { startKids: 1, maxKids: 1, minKids: 1, maxAge: 60000 },
    `
      runFor 59000ms; runFor 1001ms: spawn kid2; kidStates: idle, pending (it serves on);
      kid2 sends idle slots=1: up kid2, leaving kid1 reason="maxAge", send leave to kid1`,
  ],
  'maxAge: a kid that is not needed drains without a successor': [
    { startKids: 3, minKids: 0, minSpare: 1, maxSpare: 3, maxKids: 8, maxAge: 60000 },
    `
      runFor 60001ms: spawn kid4 (but for the first of them);
      kid4 sends idle slots=1: up kid4, leaving kid1 reason="maxAge", send leave to kid1;
      runFor 3000ms: leaving kid2 reason="maxAge", send leave to kid2,
        leaving kid3 reason="maxAge", send leave to kid3`,
  ],
  'maxRss: the kid keeps serving until its successor is up': [
    { startKids: 2, maxKids: 2, minKids: 2 },
    `
      kid1 exceedsMaxRss; kid1 exceedsMaxRss; turn: spawn kid3;
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid1 accepts 1; kid2 accepts 1;
      kid3 sends idle slots=1: up kid3, leaving kid1 reason="maxRss: 300 MB", send leave to kid1;
      kid1 finishesConnection: done kid1 count=1; kid1 dies: gone kid1`,
  ],
  'recycling: one kid above maxRss drains for each successor that comes up': [
    { startKids: 3, maxKids: 3, minKids: 3 },
    `
      kid1 exceedsMaxRss; kid2 exceedsMaxRss; kid3 exceedsMaxRss; turn: spawn kid4;
      turn: spawn kid5; turn: spawn kid6;
      kid4 sends idle slots=1: up kid4, leaving kid1 reason="maxRss: 300 MB", send leave to kid1;
      kidStates: leaving, idle, idle, idle, pending, pending;
      kid5 sends idle slots=1: up kid5, leaving kid2 reason="maxRss: 300 MB", send leave to kid2;
      kidStates: leaving, leaving, idle, idle, idle, pending;
      kid6 sends idle slots=1: up kid6, leaving kid3 reason="maxRss: 300 MB", send leave to kid3;
      kidStates: leaving, leaving, leaving, idle, idle, idle`,
  ],
  'recycling: a kid that sends `leaving` is replaced immediately, and gets no more orders': [
    { startKids: 2, maxKids: 2, minKids: 2 },
    `
      kid1 sends leaving reason="recycle": leaving kid1 reason="recycle"; turn: spawn kid3;
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1`,
  ],
})
