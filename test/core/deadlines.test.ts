/** What is due when, and what happens then; run with the other tests. */

import t from 'tap'
import { testRules } from './rules.js'
import { ofType, Scene } from './scene.js'

const never = Number.POSITIVE_INFINITY

/** A kid with an order out. */
function ordered(changes = {}): Scene {
  const scene = Scene.ready({ startKids: 1, maxKids: 1, ...changes })
  scene.rush()
  return scene
}

t.test('nothing is due when nobody was asked anything', async (t) => {
  const scene = Scene.ready()
  scene.pass(20_000)
  t.equal(scene.state.due, never)
})

t.test('an order that was answered in time has nobody woken to find it late', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxKids: 1, connectionTimeout: 60_000 })
  scene.pass(2_000)
  scene.rush()
  t.ok(scene.state.due <= scene.now + 5, 'while it is out somebody looks')
  scene.answers(1, 1)
  scene.turn()
  t.equal(scene.state.due, scene.now + 60_000, 'and the next thing due is the connection')
})

t.test(
  'the overdue are named before anything happens to them, so that they can be read first',
  async (t) => {
    const scene = ordered()
    scene.now += 1_000
    t.strictSame(scene.overdue(), [1])
    scene.answers(1, 1)
    t.strictSame(scene.overdue(), [])
    t.strictSame(ofType(scene.turn(), 'kill'), [], 'an answer that was waiting saves its kid')
  },
)

t.test('a killed kid is overdue no more', async (t) => {
  const scene = ordered()
  scene.says(1, 'nonsense')
  scene.now += 60_000
  t.strictSame(scene.overdue(), [])
  t.strictSame(ofType(scene.turn(), 'kill'), [])
})

testRules({
  'a kid that is not up within readyTimeout is killed': [
    { readyTimeout: 10000 },
    'begin; turn: watch, spawn 1; pass 9999; pass 1: kill 1 for ready timeout',
  ],
  'an order is late after lateAfter, and its kid killed only after acceptTimeout': [
    { startKids: 1, maxKids: 1 },
    `
      come 1: unwatch, order 1 x 1; pass 4; kids: ordered; pass 1; kids: late; pass 994;
      pass 1: kill 1 for accept timeout, spawn 2`,
  ],
  'a late kid that answers in time lives': [
    { startKids: 1, maxKids: 1 },
    'come 1: unwatch, order 1 x 1; pass 999; 1 accepts 1; pass 5000: watch; kids: busy',
  ],
  'a connection of a kid with one slot may last connectionTimeout': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000 },
    `
      1 takes; 1 says label 1 GET /slow; pass 1999: watch;
      pass 1: kill 1 for connection timeout, spawn 2`,
  ],
  'a kid with several slots has a second more, to close the connection itself': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000, slots: 2 },
    '1 takes; pass 2999: watch; pass 1: kill 1 for connection timeout, spawn 2',
  ],
  'a connection that is done in time is nobody’s fault later': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000 },
    '1 takes; pass 1999: watch; 1 finishes: done 1 1; pass 60000',
  ],
  'the oldest connection counts, not the latest': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000, slots: 2 },
    '1 takes; pass 1000: watch; 1 takes; pass 2000: watch, kill 1 for connection timeout, spawn 2',
  ],
  'a kid that is leaving is killed after stopTimeout': [
    { startKids: 1, maxKids: 1, stopTimeout: 30000, readyTimeout: never },
    `
      1 takes; 1 says leaving tired: leaving 1 tired; pass 29999: watch, spawn 2;
      pass 1: kill 1 for stop timeout`,
  ],
  'a kid that closed its pipe and lives is killed after acceptTimeout': [
    { startKids: 1 },
    '1 hangup; 1 hangup; pass 999: spawn 2; pass 1: kill 1 for closed its pipe',
  ],
  'orders that lapse in one turn make one step': [
    { startKids: 4 },
    `
      come 2: unwatch, order 4 x 1, order 3 x 1; pass 5: order 2 x 1, order 1 x 1;
      kids: ordered, ordered, late, late`,
  ],
})
