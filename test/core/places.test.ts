/**
 * Tests `reloadStep: 0`: a kid never runs at the same time as its successor, whatever replaces it.
 */

import t from 'tap'
import type { CoreSettings } from '../../src/core/settings.js'
import { testRules } from './rules.js'
import { Scene } from './scene.js'

/** A fixed pool with in-place replacement. */
function inPlace(kids: number, changes: Partial<CoreSettings> = {}): Scene {
  const sizes = { startKids: kids, maxKids: kids, leastKids: kids }
  return Scene.ready({ ...sizes, reloadStep: 0, ...changes })
}

function turns(scene: Scene): void {
  while (scene.turn().some(({ type }) => type === 'again'));
}

function reload(scene: Scene, changes: Partial<CoreSettings> = {}): void {
  scene.feed({ type: 'reload', settings: { ...scene.state.settings, ...changes } })
  turns(scene)
}

t.test('reloadStep 0: an empty pool retries every second, even after many failures', async (t) => {
  const scene = inPlace(1)
  reload(scene)
  scene.reaped(1)
  turns(scene)
  let tries = 0
  for (let second = 0; second < 60; second++) {
    for (const kid of scene.those('pending')) scene.reaped(kid)
    const { spawns } = scene.counters
    scene.pass(1_000)
    if (scene.counters.spawns > spawns) tries++
  }
  t.ok(tries >= 59, `${tries} seconds with a try`)
  for (const kid of scene.those('pending')) scene.says(kid, 'idle 1')
  t.equal(scene.those('idle').length, 1, 'the first kid that comes up serves')
})

for (const [what, replace] of Object.entries({
  recycled: (scene: Scene) => scene.feed({ type: 'recycle', kid: 1 }),
  'over maxRss': (scene: Scene) =>
    scene.feed({ type: 'recycle', kid: 1, reason: 'maxRss: 300 MB' }),
  'killed and not reaped yet': (scene: Scene) => scene.feed({ type: 'kill', kid: 1 }),
  'leaving by itself': (scene: Scene) => scene.says(1, 'leaving tired'),
})) {
  t.test(`reloadStep 0: a kid that is ${what} gets no successor until it has exited`, async (t) => {
    const scene = inPlace(1)
    replace(scene)
    turns(scene)
    scene.pass(3_000)
    t.same([...scene.state.kids.keys()], [1])
    t.notSame(scene.states(), ['idle'])
    scene.reaped(1)
    turns(scene)
    t.same(scene.those('pending'), [2])
  })
}

t.test(
  'reloadStep 0: a kid near maxConnections gets no successor until it has exited',
  async (t) => {
    const scene = inPlace(1, { maxConnections: 10 })
    for (let served = 0; served < 10; served++) {
      t.same(scene.states(), ['idle'])
      scene.rush()
      scene.answers(1, 1)
      scene.finishes(1)
      turns(scene)
    }
    t.same(scene.states(), ['leaving'])
    scene.reaped(1)
    turns(scene)
    t.same(scene.states(), ['pending'])
  },
)

testRules({
  'reloadStep 0: the only kid exits before its successor starts, and clients wait': [
    { startKids: 1, maxKids: 1, leastKids: 1, reloadStep: 0 },
    `
      reload; turn: leaving 1 reload, leave 1; kids: leaving; come 3: unwatch;
      pass 5000 (that is no overload); kids: leaving (however long it takes); 1 dies: gone 1;
      turn: spawn 2; kids: pending; 2 says idle 1: up 2, reloaded;
      turn: order 2 x 1 (who has waited is served)`,
  ],
  'reloadStep 0: kids are replaced one at a time, while the others serve': [
    { startKids: 3, maxKids: 3, leastKids: 3, reloadStep: 0 },
    `
      reload; turn: leaving 1 reload, leave 1; kids: leaving, idle, idle; 1 dies: gone 1;
      turn: spawn 4; kids: idle, idle, pending; 4 says idle 1: up 4;
      turn: leaving 2 reload, leave 2; kids: leaving, idle, idle; 2 dies: gone 2;
      turn: spawn 5; kids: idle, idle, pending; 5 says idle 1: up 5;
      turn: leaving 3 reload, leave 3; kids: leaving, idle, idle; 3 dies: gone 3;
      turn: spawn 6; kids: idle, idle, pending; 6 says idle 1: up 6, reloaded; turn;
      kids: idle, idle, idle`,
  ],
  'reloadStep 0: if the first successor fails, no further old kid is drained': [
    { startKids: 3, maxKids: 3, leastKids: 3, reloadStep: 0 },
    `
      reload; turn: leaving 1 reload, leave 1; 1 dies: gone 1; turn: spawn 4;
      4 dies: gone 4, reloadFailed 4; turn: spawn 5;
      kids: idle, idle, pending (another try, in the place that is free)`,
  ],
  'reloadStep 0: an elastic pool has the same size after the reload': [
    { startKids: 4, reloadStep: 0, leastKids: 0, minSpare: 1, maxSpare: 4, maxKids: 12 },
    `
      reload; turn: leaving 1 reload, leave 1; 1 dies: gone 1; turn: spawn 5;
      5 says idle 1: up 5; turn: leaving 2 reload, leave 2; 2 dies: gone 2; turn: spawn 6;
      6 says idle 1: up 6; turn: leaving 3 reload, leave 3; 3 dies: gone 3; turn: spawn 7;
      7 says idle 1: up 7; turn: leaving 4 reload, leave 4; 4 dies: gone 4; turn: spawn 8;
      8 says idle 1: up 8, reloaded; turn; kids: idle, idle, idle, idle;
      come 9: unwatch, order 8 x 1, order 7 x 1, order 6 x 1, order 5 x 1, spawn 9;
      turn (it grows if connections wait)`,
  ],
  "reloadStep 0: the old kid's idle connections are closed after a second": [
    { startKids: 1, maxKids: 1, leastKids: 1, reloadStep: 0, pressure: true },
    `
      1 takes; 1 says park 1 1; reload; turn: watch, leaving 1 reload, leave 1; pass 990;
      pass 20: unpark 1 stop`,
  ],
})
