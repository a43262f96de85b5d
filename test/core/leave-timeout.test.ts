/** Tests `leaveTimeout` for replaced kids, and how a stop or a memory shortage shortens it. */

import t from 'tap'
import { ofType, Scene } from './scene.js'

/** Two kids, one of which has an endless connection. `leaveTimeout` is ten times `stopTimeout`. */
function streaming(): Scene {
  const sizes = { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 2 }
  const scene = Scene.ready({ ...sizes, stopTimeout: 30_000, leaveTimeout: 300_000 })
  scene.rush()
  scene.answers(scene.those('ordered')[0] ?? 0, 1)
  return scene
}

/** Replaces all kids. Returns the draining kids that still have a connection. */
function reload(scene: Scene): number[] {
  scene.feed({ type: 'reload', settings: scene.state.settings })
  while (scene.turn().some(({ type }) => type === 'again'));
  for (const kid of scene.those('pending')) scene.says(kid, 'idle 1')
  for (const kid of scene.those('leaving')) if (scene.kid(kid).held === 0) scene.reaped(kid)
  return scene.those('leaving')
}

/** Advances time, and returns each killed kid with the elapsed milliseconds. */
function killedWithin(scene: Scene, milliseconds: number): number[][] {
  const begun = scene.now
  const killed: number[][] = []
  while (scene.now < begun + milliseconds) {
    const effects = scene.pass(1_000)
    killed.push(...ofType(effects, 'kill').map(({ kid }) => [kid, scene.now - begun]))
  }
  return killed
}

t.test('leaveTimeout: a replaced kid is killed only after it expires', async (t) => {
  const scene = streaming()
  const [old = 0] = reload(scene)
  t.same(killedWithin(scene, 299_000), [])
  t.same(killedWithin(scene, 2_000), [[old, 1_000]])
})

t.test('leaveTimeout: a stop shortens it to the full stopTimeout', async (t) => {
  const scene = streaming()
  const [old = 0] = reload(scene)
  scene.pass(60_000)
  scene.rush()
  const [serving = 0] = scene.those('ordered')
  scene.answers(serving, 1)
  scene.stop()
  t.same(killedWithin(scene, 29_000), [])
  const killed = killedWithin(scene, 2_000).map(([kid]) => kid)
  t.same([killed.includes(old), killed.includes(serving)], [true, true])
})

t.test('leaveTimeout: a stop after a handover shortens it too', async (t) => {
  const scene = streaming()
  scene.feed({ type: 'handOver' })
  t.same(killedWithin(scene, 60_000), [])
  scene.stop()
  t.equal(killedWithin(scene, 31_000).length, 2)
})

t.test(
  'leaveTimeout: if memory is short, the oldest draining kid quits first, but not before stopTimeout',
  async (t) => {
    const scene = streaming()
    const [first = 0] = reload(scene)
    scene.rush()
    scene.answers(scene.those('ordered')[0] ?? 0, 1)
    scene.pass(10_000)
    const [, second = 0] = reload(scene)
    const crowded = () => ofType(scene.feed({ type: 'crowded' }), 'quit').map(({ kid }) => kid)
    t.same(crowded(), [])
    scene.pass(20_000)
    t.same(crowded(), [first])
    t.same(crowded(), [], 'one at a time')
    scene.reaped(first)
    t.same(crowded(), [])
    scene.pass(10_000)
    t.same(crowded(), [second])
  },
)
