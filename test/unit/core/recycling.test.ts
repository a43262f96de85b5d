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
  while (scenario.turn().some(({ type }) => type === 'again'));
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
      come 4: unwatch, order 1 x 4; 1 accepts 4; 1 finishes: done 1 1; 1 finishes: done 1 1;
      1 finishes: done 1 1; 1 finishes: done 1 1; come 3: order 1 x 1, spawn 2`,
  ],
  'maxAge: the successor comes up first, then the old kid drains': [
    { startKids: 1, maxKids: 1, minKids: 1, maxAge: 60000 },
    `
      pass 59000; pass 1001: spawn 2; kids: idle, pending (it serves on);
      2 says idle 1: up 2, leaving 1 maxAge, leave 1`,
  ],
  'maxAge: a kid that is not needed drains without a successor': [
    { startKids: 3, minKids: 0, minSpare: 1, maxSpare: 3, maxKids: 8, maxAge: 60000 },
    `
      pass 60001: spawn 4 (but for the first of them);
      4 says idle 1: up 4, leaving 1 maxAge, leave 1;
      pass 3000: leaving 2 maxAge, leave 2, leaving 3 maxAge, leave 3`,
  ],
  'maxRss: the kid keeps serving until its successor is up': [
    { startKids: 2, maxKids: 2, minKids: 2 },
    `
      1 fat; 1 fat; turn: spawn 3; come 2: unwatch, order 2 x 1, order 1 x 1; 1 accepts 1;
      2 accepts 1; 3 says idle 1: up 3, leaving 1 maxRss: 300 MB, leave 1;
      1 finishes: done 1 1; 1 dies: gone 1`,
  ],
  'recycling: one kid above maxRss drains for each successor that comes up': [
    { startKids: 3, maxKids: 3, minKids: 3 },
    `
      1 fat; 2 fat; 3 fat; turn: spawn 4; turn: spawn 5; turn: spawn 6;
      4 says idle 1: up 4, leaving 1 maxRss: 300 MB, leave 1;
      kids: leaving, idle, idle, idle, pending, pending;
      5 says idle 1: up 5, leaving 2 maxRss: 300 MB, leave 2;
      kids: leaving, leaving, idle, idle, idle, pending;
      6 says idle 1: up 6, leaving 3 maxRss: 300 MB, leave 3;
      kids: leaving, leaving, leaving, idle, idle, idle`,
  ],
  'recycling: a kid that sends `leaving` is replaced immediately, and gets no more orders': [
    { startKids: 2, maxKids: 2, minKids: 2 },
    '1 says leaving recycle: leaving 1 recycle; turn: spawn 3; come 2: unwatch, order 2 x 1',
  ],
})
