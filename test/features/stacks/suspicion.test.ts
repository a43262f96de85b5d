/** Which kids the parent examines, and when: before they are killed, and only a few at a time. */

import t from 'tap'
import { suspectedFrom, suspects } from '../../../src/features/stacks/suspicion.js'
import { Scene } from '../../core/scene.js'

const three = { slots: 4, startKids: 5, leastKids: 5, maxKids: 5 }
const never = Number.POSITIVE_INFINITY

/** Returns the kids that are due to be examined now. */
function now(stage: Scene, examined = new Map<number, number>()): readonly number[] {
  return suspects(stage.state.kids.values(), examined, stage.now).kids
}

t.test(
  'blocked kids: a kid is suspected while it owes an answer, and no longer once it responds',
  async (t) => {
    const stage = Scene.ready({ ...three, hangTimeout: 5_000 }, ' pings')
    t.strictSame(now(stage), [])
    stage.seconds(12, 2)
    t.strictSame(now(stage), [2])
    t.strictSame(now(stage, new Map([[2, stage.now]])), [], 'a kid is examined only once')
    stage.says(2, 'pong')
    t.strictSame(now(stage), [])
    t.equal(suspectedFrom(stage.kid(2)), never)
  },
)

t.test('blocked kids: a kid is suspected by half of its timeout', async (t) => {
  const stage = Scene.ready({ ...three, hangTimeout: 600 }, ' pings')
  for (let second = 0; second < 15 && stage.kid(1).ping === undefined; second++) {
    stage.seconds(1, 1)
  }
  t.equal(suspectedFrom(stage.kid(1)) - (stage.kid(1).ping?.since ?? 0), 300)
  const starting = new Scene({ ...three, readyTimeout: 8_000 })
  starting.turn()
  t.equal(suspectedFrom(starting.kid(1)) - starting.kid(1).since, 4_000)
  const { kids, next } = suspects(starting.state.kids.values(), new Map(), starting.now)
  t.strictSame(
    [kids, next],
    [[], suspectedFrom(starting.kid(1))],
    'the next check is scheduled for that time',
  )
})

t.test('blocked kids: if many block at once, three are examined per ten seconds', async (t) => {
  const stage = Scene.ready({ ...three, hangTimeout: 60_000 }, ' pings')
  stage.seconds(13, 1, 2, 3, 4, 5)
  t.strictSame(now(stage), [1, 2, 3])
  const examined = new Map([1, 2, 3].map((kid) => [kid, stage.now]))
  t.strictSame(now(stage, examined), [])
  stage.seconds(10, 1, 2, 3, 4, 5)
  t.strictSame(now(stage, examined), [4, 5])
})

t.test(
  'blocked kids: a kid that is being inspected gets no orders and is not killed',
  async (t) => {
    const stage = Scene.ready({ ...three, hangTimeout: 5_000 }, ' pings')
    stage.feed({ type: 'inspected', kid: 1, on: true })
    stage.seconds(100, 1)
    stage.arrive(4)
    stage.turn()
    t.equal(stage.kid(1).order, undefined)
    t.strictSame([now(stage), stage.does(1)], [[], 'late'])
    stage.feed({ type: 'inspected', kid: 1, on: false })
    t.equal(stage.does(1), 'idle')
    stage.feed({ type: 'inspected', kid: 99, on: true })
    t.match(stage.counters, { kills: {} })
  },
)

t.test('blocked kids: a roll call detects them immediately', async (t) => {
  const stage = Scene.ready(three, ' pings')
  stage.seconds(3)
  stage.feed({ type: 'rollCall' })
  t.equal(stage.does(1), 'idle')
  for (const kid of [2, 3, 4, 5]) stage.says(kid, 'pong')
  stage.now += 600
  stage.feed({ type: 'rollCall' })
  t.strictSame(stage.states(), ['late', 'idle', 'idle', 'idle', 'idle'])
})
