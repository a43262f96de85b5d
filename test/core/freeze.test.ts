/** Tests that a pool keeps its current kids after the code on disk was rejected. */

import t from 'tap'
import type { Effect } from '../../src/core/events.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { names, Scene } from './scene.js'

function frozen(changes: Partial<CoreSettings> = {}): Scene {
  const scene = Scene.ready(changes)
  scene.feed({ type: 'freeze' })
  return scene
}

const poolChanges = (effects: readonly Effect[]) =>
  names(effects).filter((name) => name === 'spawn' || name === 'leave')

/** Serves connections sequentially, as long as a kid accepts them. */
function serve(scene: Scene, count: number): Effect[] {
  return Array.from({ length: count }).flatMap(() => {
    const effects = scene.rush()
    const [kid] = scene.those('ordered')
    if (kid === undefined) return effects
    return [...effects, ...scene.answers(kid, 1), ...scene.finishes(kid), ...scene.turn()]
  })
}

const causes: [string, Partial<CoreSettings>, (scene: Scene) => Effect[]][] = [
  ['maxAge', { maxAge: 5_000 }, (scene) => scene.seconds(10)],
  ['maxConnections', { maxConnections: 3 }, (scene) => serve(scene, 10)],
  ['maxRss', {}, (scene) => [...scene.feed({ type: 'recycle', kid: 1 }), ...scene.seconds(3)]],
  [
    'waiting clients',
    {},
    (scene) => [...scene.rush(9), ...scene.answers(1, 1), ...scene.answers(2, 1), ...scene.turn()],
  ],
  ['idleTimeout', { leastKids: 0, idleTimeout: 2_000 }, (scene) => scene.seconds(5)],
  ['a crash', {}, (scene) => [...scene.reaped(1), ...scene.seconds(3)]],
]

for (const [cause, settings, act] of causes) {
  t.test(`freeze: ${cause} changes a normal pool, but not a frozen one`, async (t) => {
    t.notSame(poolChanges(act(Scene.ready(settings))), [])
    t.same(poolChanges(act(frozen(settings))), [])
  })
}

t.test('freeze: a kid near maxConnections keeps serving beyond the limit', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxConnections: 10 })
  serve(scene, 9)
  scene.reaped(2)
  scene.feed({ type: 'freeze' })
  t.same(poolChanges(serve(scene, 5)), [])
  t.equal(scene.kid(1).taken, 14)
})

t.test('freeze: with maxConnections 1, no kid serves a second connection', async (t) => {
  const scene = frozen({ maxConnections: 1 })
  serve(scene, 2)
  t.same(scene.those('leaving'), [1, 2])
})

t.test('freeze: ends when the last kid dies, and the whole pool starts again', async (t) => {
  const scene = frozen()
  scene.reaped(1)
  scene.reaped(2)
  scene.turn()
  scene.says(3, 'idle 1')
  scene.turn()
  t.same(scene.those('pending'), [4])
})

t.test('freeze: a reload replaces the frozen kids, and the new kids can be recycled', async (t) => {
  const scene = frozen({ startKids: 1 })
  scene.feed({ type: 'reload', settings: scene.state.settings })
  scene.turn()
  t.ok(names(scene.says(2, 'idle 1')).includes('reloaded'))
  scene.feed({ type: 'recycle', kid: 2 })
  t.same(poolChanges(scene.turn()), ['spawn'])
})
