/**
 * Tests listeners that programs open and close: which kids are ordered, and when clients are
 * refused.
 */

import t from 'tap'
import { listenAt } from './places.js'
import { names, orders, Scene } from './scene.js'

/** One kid per argument, each up and listening on the given listeners. */
function withPlaces(...places: number[][]): Scene {
  const scene = new Scene({ startKids: places.length, depthKnown: [], programsListen: true })
  for (const _ of places) scene.turn()
  places.forEach((listeners, i) => {
    listenAt(scene, i + 1, listeners)
    scene.says(i + 1, 'idle 1')
  })
  scene.turn()
  return scene
}

t.test('program listeners: only kids whose program listens there are ordered', async (t) => {
  const scene = withPlaces([0], [0, 1])
  t.strictSame(orders(scene.rush(1, 1)), ['2 x 1'])
  t.strictSame(orders(scene.rush(1, 0)), ['1 x 1'])
  t.strictSame(orders(scene.rush(1, 1)), [], 'the other kid is not ordered for this listener')
  scene.answers(2, 1)
  scene.finishes(2)
  t.strictSame(orders(scene.turn()), ['2 x 1'])
})

t.test(
  'program listeners: clients are refused after the last program has closed its server',
  async (t) => {
    const scene = withPlaces([0, 1], [0, 1])
    const close = (kid: number) => scene.feed({ type: 'listens', kid, listener: 1, on: false })
    t.strictSame(names(close(1)), [])
    t.strictSame(names(close(2)), [], 'the program may be about to exit')
    scene.pass(1_000)
    scene.turn()
    t.notOk(scene.listener(1).open)
    scene.feed({ type: 'opened', listener: 1, depthKnown: true })
    listenAt(scene, 1, [1])
    t.strictSame(orders(scene.rush(1, 1)), ['1 x 1'], 'a program may reopen the listener')
  },
)

for (const places of [[0], [0, 1]]) {
  t.test(
    `program listeners: stay open if a program closes one of ${places.length} servers and exits`,
    async (t) => {
      const scene = withPlaces(places)
      scene.pass(60_000)
      scene.feed({ type: 'listens', kid: 1, listener: 0, on: false })
      scene.pass(places.length === 1 ? 20_000 : 900)
      scene.turn()
      scene.reaped(1)
      scene.turn()
      // The successor fails in the same way before it is up.
      listenAt(scene, 2, [0])
      scene.feed({ type: 'listens', kid: 2, listener: 0, on: false })
      scene.pass(2_000)
      scene.turn()
      t.ok(scene.listener(0).open)
    },
  )
}

t.test('program listeners: a port that the program needs back is shut immediately', async (t) => {
  const scene = withPlaces([0])
  const close = { type: 'listens', kid: 1, listener: 0, on: false, atOnce: true } as const
  t.strictSame(names(scene.feed(close)), ['unwatch', 'shutListener', 'unserved'])
})

t.test(
  'program listeners: a successor gets 10 s longer to listen than its predecessor needed',
  async (t) => {
    const scene = withPlaces([0])
    scene.pass(20_000)
    listenAt(scene, 1, [1])
    scene.reaped(1)
    scene.turn()
    listenAt(scene, 2, [0])
    scene.says(2, 'idle 1')
    scene.pass(29_000)
    scene.turn()
    t.ok(scene.listener(1).open)
    scene.pass(1_000)
    scene.turn()
    t.notOk(scene.listener(1).open)
  },
)

t.test('program listeners: clients wait while a kid is replaced', async (t) => {
  const scene = withPlaces([0])
  scene.reaped(1)
  t.notMatch(names(scene.turn()), ['shutListener'])
  t.ok(scene.listener().open)
  listenAt(scene, 2, [0])
  scene.says(2, 'idle 1')
  t.strictSame(orders(scene.rush()), ['2 x 1'])
})

t.test(
  'program listeners: the old listener is shut if the new code listens elsewhere',
  async (t) => {
    const scene = withPlaces([0])
    scene.feed({ type: 'reload', settings: scene.state.settings })
    scene.turn()
    listenAt(scene, 2, [1])
    scene.says(2, 'idle 1')
    scene.turn()
    t.equal(scene.does(1), 'leaving')
    t.ok(scene.listener(0).open, 'the program may still listen there shortly')
    scene.pass(9_000)
    scene.turn()
    t.ok(scene.listener(0).open, 'the program may still listen there after a slow setup')
    scene.pass(1_000)
    scene.turn()
    t.strictSame([scene.listener(0).open, scene.listener(1).open], [false, true])
  },
)

t.test(
  'program listeners: one that is opened during a stop is closed like the others',
  async (t) => {
    const scene = withPlaces([0])
    scene.feed({ type: 'stop', graceful: true, depths: [0] })
    t.match(names(scene.turn()), ['leave', 'closeListener'])
    t.strictSame(names(scene.feed({ type: 'opened', listener: 1, depthKnown: true })), [
      'closeListener',
    ])
    t.notOk(scene.listener(1).open)
  },
)
