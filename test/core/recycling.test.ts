/**
 * Tests recycling: by connection count (exactly), by age, by memory, and at the kid's own request.
 */

import t from 'tap'
import { limitOf } from '../../src/core/kids/jitter.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { testRules } from './rules.js'
import { ofType, orders, Scene } from './scene.js'

function fixed(kids: number, changes: Partial<CoreSettings> = {}): Scene {
  return Scene.ready({ startKids: kids, maxKids: kids, leastKids: kids, ...changes })
}

/**
 * Serves connections to completion, with kids starting and exiting instantly. Returns the count per
 * kid.
 */
function serveAll(scene: Scene, connections: number, atOnce = 1): Map<number, number> {
  const taken = new Map<number, number>()
  for (let left = connections; left > 0; ) {
    scene.arrive(Math.min(atOnce, left) - (scene.queues[0] ?? 0))
    scene.turn()
    for (const { number, order } of [...scene.state.kids.values()]) {
      if (order === undefined) continue
      const { count } = order
      scene.answers(number, count)
      taken.set(number, (taken.get(number) ?? 0) + count)
      left -= count
    }
    for (const { number, held } of [...scene.state.kids.values()]) {
      for (let i = 0; i < held; i++) scene.finishes(number)
    }
    for (const kid of scene.those('leaving')) scene.reaped(kid)
    scene.turn()
    for (const kid of scene.those('pending')) scene.says(kid, `idle ${scene.state.settings.slots}`)
    scene.pass(10)
  }
  return taken
}

for (const pick of ['warm', 'fair'] as const) {
  for (const maxConnections of [1, 3, 10]) {
    for (const [slots, atOnce] of [
      [1, 1],
      [1, 4],
      [4, 1],
      [4, 9],
    ] as const) {
      t.test(
        `maxConnections ${maxConnections}: is exact with ${atOnce} at once, ${slots} slots, pick ${pick}`,
        async (t) => {
          const scene = fixed(2, { maxConnections, slots, pick })
          const taken = serveAll(scene, 60, atOnce)
          const alive = new Set(scene.state.kids.keys())
          const gone = [...taken].filter(([kid]) => !alive.has(kid)).map(([, count]) => count)
          t.ok(gone.length >= 60 / maxConnections - 4, 'many kids were recycled')
          t.ok(
            gone.every((count) => count === maxConnections),
            `${gone}`,
          )
          // At most one successor for each kid that is near its limit.
          t.ok(alive.size <= 4, `${alive.size} kids`)
        },
      )
    }
  }
}

t.test('maxConnections: the successor is spawned at 90% of the limit', async (t) => {
  const scene = fixed(1, { maxConnections: 10 })
  for (let i = 1; i <= 8; i++) {
    scene.rush()
    scene.answers(1, 1)
    scene.finishes(1)
    t.same(ofType(scene.turn(), 'spawn'), [], `not after ${i}`)
  }
  scene.rush()
  scene.answers(1, 1)
  scene.finishes(1)
  t.equal(ofType(scene.turn(), 'spawn').length, 1)
  scene.says(2, 'idle 1')
  t.same(orders(scene.rush()), ['1 x 1'], 'the old kid is preferred for its last connection')
  scene.answers(1, 1)
  t.same(scene.states(), ['leaving', 'idle'])
})

t.test('jitter: limits stay within the fraction, are well spread, and are never 0', async (t) => {
  const limits = Array.from({ length: 1_000 }, (_, kid) => limitOf(1_000, 0.1, kid))
  t.ok(limits.every((limit) => limit >= 900 && limit <= 1_100))
  t.ok(new Set(limits).size > 150, `${new Set(limits).size} different limits`)
  t.ok(Math.abs(limits.reduce((sum, limit) => sum + limit, 0) / 1_000 - 1_000) < 5)
  t.ok(
    limits.every((limit, kid) => kid === 0 || Math.abs(limit - (limits[kid - 1] ?? 0)) > 10),
    'consecutive kids get distant limits',
  )
  for (let kid = 0; kid < 100; kid++) {
    t.ok(limitOf(1, 1, kid) >= 1)
    t.equal(limitOf(7, 0, kid), 7)
  }
})

t.test('maxConnections: a reload also drains a kid that is near its limit', async (t) => {
  const scene = fixed(1, { maxConnections: 10 })
  for (let i = 1; i <= 9; i++) {
    scene.rush()
    scene.answers(1, 1)
    scene.finishes(1)
  }
  scene.turn()
  scene.says(2, 'idle 1')
  scene.feed({ type: 'reload', settings: scene.state.settings })
  while (scene.turn().some(({ type }) => type === 'again'));
  for (const kid of scene.those('pending')) scene.says(kid, 'idle 1')
  scene.pass(2_000)
  t.same(scene.those('leaving'), [1, 2])
  t.equal(scene.state.generations.reload, undefined)
})

t.test(
  'maxConnections: after a failed reload, a kid near its limit is marked again, and no kid is drained',
  async (t) => {
    const scene = fixed(1, { maxConnections: 10 })
    for (let i = 1; i <= 9; i++) {
      scene.rush()
      scene.answers(1, 1)
      scene.finishes(1)
    }
    scene.turn()
    scene.says(2, 'idle 1')
    scene.feed({ type: 'reload', settings: scene.state.settings })
    scene.turn()
    scene.reaped(3)
    for (const kid of scene.those('killed')) scene.reaped(kid)
    t.same([scene.kid(1).outgoing, scene.kid(2).outgoing], ['maxConnections', ''])
    t.same(ofType(scene.pass(30_000), 'leave'), [])
  },
)

testRules({
  'maxConnections: no order exceeds the remaining limit': [
    { startKids: 1, maxKids: 1, leastKids: 1, maxConnections: 5, slots: 4 },
    `
      come 4: unwatch, order 1 x 4; 1 accepts 4; 1 finishes: done 1 1; 1 finishes: done 1 1;
      1 finishes: done 1 1; 1 finishes: done 1 1; come 3: order 1 x 1, spawn 2`,
  ],
  'maxAge: the successor comes up first, then the old kid drains': [
    { startKids: 1, maxKids: 1, leastKids: 1, maxAge: 60000 },
    `
      pass 59000; pass 1001: spawn 2; kids: idle, pending (it serves on);
      2 says idle 1: up 2, leaving 1 maxAge, leave 1`,
  ],
  'maxAge: a kid that is not needed drains without a successor': [
    { startKids: 3, leastKids: 0, minSpare: 1, maxSpare: 3, maxKids: 8, maxAge: 60000 },
    `
      pass 60001: spawn 4 (but for the first of them);
      4 says idle 1: up 4, leaving 1 maxAge, leave 1;
      pass 3000: leaving 2 maxAge, leave 2, leaving 3 maxAge, leave 3`,
  ],
  'maxRss: the kid keeps serving until its successor is up': [
    { startKids: 2, maxKids: 2, leastKids: 2 },
    `
      1 fat; 1 fat; turn: spawn 3; come 2: unwatch, order 2 x 1, order 1 x 1; 1 accepts 1;
      2 accepts 1; 3 says idle 1: up 3, leaving 1 maxRss: 300 MB, leave 1;
      1 finishes: done 1 1; 1 dies: gone 1`,
  ],
  'recycling: one marked kid drains for each successor that comes up': [
    { startKids: 3, maxKids: 3, leastKids: 3 },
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
    { startKids: 2, maxKids: 2, leastKids: 2 },
    '1 says leaving recycle: leaving 1 recycle; turn: spawn 3; come 2: unwatch, order 2 x 1',
  ],
})
