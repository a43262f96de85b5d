/** Listeners that programs open and close: who is ordered there, and when clients are refused. */

import t from 'tap'
import { listenAt } from './places.js'
import { names, orders, Scene } from './scene.js'

/** Kids that are up, and whose programs listen at these listeners. */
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

t.test('only kids are ordered whose program listens there', async (t) => {
  const scene = withPlaces([0], [0, 1])
  t.strictSame(orders(scene.rush(1, 1)), ['2 x 1'])
  t.strictSame(orders(scene.rush(1, 0)), ['1 x 1'])
  t.strictSame(orders(scene.rush(1, 1)), [], 'the other cannot help, and nobody waits for it')
  scene.answers(2, 1)
  scene.finishes(2)
  t.strictSame(orders(scene.turn()), ['2 x 1'])
})

t.test('clients are refused when the last program has closed its server', async (t) => {
  const scene = withPlaces([0, 1], [0, 1])
  const close = (kid: number) => scene.feed({ type: 'listens', kid, listener: 1, on: false })
  t.strictSame(names(close(1)), [])
  t.strictSame(names(close(2)), [], 'it may be about to exit')
  scene.pass(1_000)
  scene.turn()
  t.notOk(scene.listener(1).open)
  scene.feed({ type: 'opened', listener: 1, depthKnown: true })
  listenAt(scene, 1, [1])
  t.strictSame(orders(scene.rush(1, 1)), ['1 x 1'], 'it may listen there again')
})

for (const places of [[0], [0, 1]]) {
  t.test(
    `clients wait if a program closes one of ${places.length} servers and exits`,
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

t.test('a port that the program needs for itself is shut at once', async (t) => {
  const scene = withPlaces([0])
  const close = { type: 'listens', kid: 1, listener: 0, on: false, atOnce: true } as const
  t.strictSame(names(scene.feed(close)), ['unwatch', 'shutListener', 'unserved'])
})

t.test('a successor has 10 s more for a port than its predecessor needed', async (t) => {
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
})

t.test('they wait while a kid is replaced', async (t) => {
  const scene = withPlaces([0])
  scene.reaped(1)
  t.notMatch(names(scene.turn()), ['shutListener'])
  t.ok(scene.listener().open)
  listenAt(scene, 2, [0])
  scene.says(2, 'idle 1')
  t.strictSame(orders(scene.rush()), ['2 x 1'])
})

t.test('new code that listens elsewhere ends the old place', async (t) => {
  const scene = withPlaces([0])
  scene.feed({ type: 'reload', settings: scene.state.settings })
  scene.turn()
  listenAt(scene, 2, [1])
  scene.says(2, 'idle 1')
  scene.turn()
  t.equal(scene.does(1), 'leaving')
  t.ok(scene.listener(0).open, 'it may still listen there, a moment later')
  scene.pass(9_000)
  scene.turn()
  t.ok(scene.listener(0).open, 'or when it has its database')
  scene.pass(1_000)
  scene.turn()
  t.strictSame([scene.listener(0).open, scene.listener(1).open], [false, true])
})

t.test('one that is opened while the server stops is closed like the others', async (t) => {
  const scene = withPlaces([0])
  scene.feed({ type: 'stop', graceful: true, depths: [0] })
  t.match(names(scene.turn()), ['leave', 'closeListener'])
  t.strictSame(names(scene.feed({ type: 'opened', listener: 1, depthKnown: true })), [
    'closeListener',
  ])
  t.notOk(scene.listener(1).open)
})
