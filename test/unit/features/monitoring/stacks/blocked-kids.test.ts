/** Which kids the parent examines, and when: before they are killed, and only a few at a time. */

import { test } from 'tap'
import {
  assumedBlockedAt,
  findPossiblyBlockedKids,
} from '../../../../../src/features/monitoring/stacks/blocked-kids.js'
import { Scenario } from '../../../core/scenario.js'

const fiveKids = { slots: 4, startKids: 5, minKids: 5, maxKids: 5 }
const never = Number.POSITIVE_INFINITY

/** Returns the kids that are due to be examined now. */
function dueKids(scene: Scenario, examined = new Map<number, number>()): readonly number[] {
  return findPossiblyBlockedKids(scene.state.kids.values(), examined, scene.now).kids
}

test('stack capture: a kid with an unanswered ping is examined once, and not after it responds', async (t) => {
  const scene = Scenario.ready({ ...fiveKids, hangTimeout: 5_000 }, ' pings')
  t.strictSame(dueKids(scene), [])
  scene.advanceSeconds(12, 2)
  t.strictSame(dueKids(scene), [2])
  t.strictSame(dueKids(scene, new Map([[2, scene.now]])), [], 'a kid is examined only once')
  scene.receiveLine(2, 'pong')
  t.strictSame(dueKids(scene), [])
  t.equal(assumedBlockedAt(scene.kid(2)), never)
})

test('stack capture: a silent kid is examined after at most half of its hangTimeout or readyTimeout', async (t) => {
  const scene = Scenario.ready({ ...fiveKids, hangTimeout: 600 }, ' pings')
  for (let second = 0; second < 15 && scene.kid(1).ping === undefined; second++) {
    scene.advanceSeconds(1, 1)
  }
  t.equal(assumedBlockedAt(scene.kid(1)) - (scene.kid(1).ping?.timeoutStartedAt ?? 0), 300)
  const startingScene = new Scenario({ ...fiveKids, readyTimeout: 8_000 })
  startingScene.turn()
  t.equal(assumedBlockedAt(startingScene.kid(1)) - startingScene.kid(1).since, 4_000)
  const { kids, next } = findPossiblyBlockedKids(
    startingScene.state.kids.values(),
    new Map(),
    startingScene.now,
  )
  t.strictSame(
    [kids, next],
    [[], assumedBlockedAt(startingScene.kid(1))],
    'the next check is scheduled for that time',
  )
})

test('stack capture: if many kids block at once, three are examined per ten seconds', async (t) => {
  const scene = Scenario.ready({ ...fiveKids, hangTimeout: 60_000 }, ' pings')
  scene.advanceSeconds(13, 1, 2, 3, 4, 5)
  t.strictSame(dueKids(scene), [1, 2, 3])
  const examinedAtByKid = new Map([1, 2, 3].map((kid) => [kid, scene.now]))
  t.strictSame(dueKids(scene, examinedAtByKid), [])
  scene.advanceSeconds(10, 1, 2, 3, 4, 5)
  t.strictSame(dueKids(scene, examinedAtByKid), [4, 5])
})

test('blocked kids: a kid that is being inspected gets no orders and is not killed', async (t) => {
  const scene = Scenario.ready({ ...fiveKids, hangTimeout: 5_000 }, ' pings')
  scene.dispatch({ type: 'inspected', kid: 1, on: true })
  scene.advanceSeconds(100, 1)
  scene.arrive(4)
  scene.turn()
  t.equal(scene.kid(1).order, undefined)
  t.strictSame([dueKids(scene), scene.kidState(1)], [[], 'late'])
  scene.dispatch({ type: 'inspected', kid: 1, on: false })
  t.equal(scene.kidState(1), 'idle')
  scene.dispatch({ type: 'inspected', kid: 99, on: true })
  t.strictSame(scene.counters.kills, {})
})

test('blocked kids: pinging all kids detects a blocked one within 600 ms', async (t) => {
  const scene = Scenario.ready(fiveKids, ' pings')
  scene.advanceSeconds(3)
  scene.dispatch({ type: 'pingAll' })
  t.equal(scene.kidState(1), 'idle')
  for (const kid of [2, 3, 4, 5]) scene.receiveLine(kid, 'pong')
  scene.now += 600
  scene.dispatch({ type: 'pingAll' })
  t.strictSame(scene.states(), ['late', 'idle', 'idle', 'idle', 'idle'])
})

test("assumedBlockedAt: counts from a kid's earliest unanswered ping or order", async (t) => {
  const kid = Scenario.ready().kid(1)
  const timeouts = { hangTimeoutMs: 9_000, orderTimeoutMs: 9_000, mayMissOrderTimeout: false }
  const order = { timeoutStartedAt: 100, isStanding: false }
  for (const [changes, expected] of [
    [{ order }, 600],
    [{ order, ping: { timeoutStartedAt: 50 } }, 550],
    [{ order, timeouts: { ...timeouts, orderTimeoutMs: 200 } }, 200],
    [{ order, timeouts: { ...timeouts, mayMissOrderTimeout: true } }, never],
    [{ order: { ...order, isStanding: true } }, never],
    [{ stage: 'leaving', since: 100, lastStatusAt: 300, deadline: 900 }, 600],
    [{ stage: 'leaving', since: 300, lastStatusAt: 100, deadline: 900 }, 600],
    [{ stage: 'killed', deadline: 900 }, never],
    [{ order, inspectedAt: 1 }, never],
  ] as const) {
    t.equal(assumedBlockedAt({ ...kid, timeouts, ...changes } as never), expected)
  }
})

test('stack capture: a kid that has responded since its last capture is examined again', async (t) => {
  const scene = Scenario.ready()
  Object.assign(scene.kid(1), { ping: { timeoutStartedAt: 0 }, lastStatusAt: 900 })
  t.strictSame(dueKids(scene, new Map([[1, 900]])), [1])
  Object.assign(scene.kid(1), { ping: { timeoutStartedAt: 600 } })
  Object.assign(scene.kid(2), { ping: { timeoutStartedAt: 700 } })
  t.equal(findPossiblyBlockedKids(scene.state.kids.values(), new Map(), scene.now).next, 1_100)
})
