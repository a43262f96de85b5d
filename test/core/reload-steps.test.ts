/** Tests `reloadStep`: how many new kids a reload starts at once, and what makes it start more. */

import t from 'tap'
import type { CoreSettings } from '../../src/core/settings.js'
import { ofType, Scene } from './scene.js'

function reloaded(kids: number, changes: Partial<CoreSettings> = {}): Scene {
  const scene = Scene.ready({ startKids: kids, maxKids: kids, leastKids: kids, ...changes })
  scene.feed({ type: 'reload', settings: scene.state.settings })
  turns(scene)
  return scene
}

function turns(scene: Scene): void {
  while (scene.turn().some(({ type }) => type === 'again'));
}

for (const [kids, reloadStep, atOnce] of [
  [1, undefined, 1],
  [3, undefined, 1],
  [8, undefined, 2],
  [11, undefined, 2],
  [16, undefined, 4],
  [8, 1, 1],
  [8, 3, 3],
  [8, 100, 8],
] as const) {
  const given = reloadStep === undefined ? 'by default' : `with reloadStep ${reloadStep}`
  t.test(`reload of ${kids} kids ${given}: runs at most ${atOnce} extra kids`, async (t) => {
    const scene = reloaded(kids, reloadStep === undefined ? {} : { reloadStep })
    t.equal(scene.those('pending').length, atOnce)
    const told: number[] = []
    for (let next = kids + 1; next <= 2 * kids; next++) {
      const effects = scene.says(next, 'idle 1')
      told.push(...ofType(effects, 'leave').map(({ kid }) => kid))
      t.equal(ofType(effects, 'reloaded').length, next === 2 * kids ? 1 : 0)
      turns(scene)
      t.ok(scene.census.staying <= kids + atOnce)
      t.equal(scene.census.staying - scene.census.pending, kids, 'as many kids serve as before')
    }
    t.equal(told.length, kids, 'the reload does not wait for old kids to exit')
    t.equal(scene.counters.spawns, 2 * kids)
  })
}

t.test(
  'reloadStep: if the first batch fails, all old kids keep serving, and no other batch starts',
  async (t) => {
    const scene = reloaded(8)
    t.same(scene.those('pending'), [9, 10])
    t.equal(ofType(scene.reaped(9), 'reloadFailed').length, 1)
    scene.reaped(10)
    turns(scene)
    t.same(scene.those('idle'), [1, 2, 3, 4, 5, 6, 7, 8])
    t.equal(scene.counters.spawns, 10)
  },
)

t.test('reloadStep: old kids that die during the reload are replaced immediately', async (t) => {
  const scene = reloaded(8)
  scene.says(9, 'idle 1')
  turns(scene)
  t.equal(scene.those('pending').length, 2)
  for (const kid of scene.those('idle').slice(0, 5)) scene.reaped(kid)
  turns(scene)
  t.equal(scene.census.staying, 8)
})

t.test(
  'reloadStep: a pool still grows to maxKids for waiting connections during a reload',
  async (t) => {
    const pool = { leastKids: 0, minSpare: 1, maxSpare: 4, maxKids: 12 }
    const scene = reloaded(4, pool)
    t.equal(scene.those('pending').length, 1)
    scene.rush(20)
    for (let kid = 1; kid <= 4; kid++) scene.answers(kid, 1)
    turns(scene)
    t.equal(scene.census.staying, 12)
  },
)

t.test('reloadStep: if memory is short, the reload waits only for old kids to exit', async (t) => {
  const scene = reloaded(8)
  // There is room for ten kids, and ten are running.
  scene.state.pool.memory = { limit: 500e6, used: 500e6, ofKids: 500e6, ofKid: 50e6 }
  for (const kid of [9, 10]) scene.says(kid, 'idle 1')
  turns(scene)
  t.same(scene.those('pending'), [])
  const [first = 0] = scene.those('leaving')
  scene.reaped(first)
  turns(scene)
  t.same(scene.those('pending'), [11], 'one new kid for each that has exited')
})
