/** Tests rolling reloads, failed reloads, parking, resizing and handover. */

import t from 'tap'
import { stateOf } from '../../src/core/kids/kid-states.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { testRules } from './rules.js'
import { ofType, Scene } from './scene.js'

/** A fixed pool whose reloads start all new kids at once, unless `changes` overrides that. */
function fixed(kids: number, changes: Partial<CoreSettings> = {}): Scene {
  const sizes = { startKids: kids, maxKids: kids, leastKids: kids }
  return Scene.ready({ ...sizes, reloadStep: kids, ...changes })
}

function reload(scene: Scene, changes: Partial<CoreSettings> = {}): void {
  scene.feed({ type: 'reload', settings: { ...scene.state.settings, ...changes } })
}

/** The number of kids that can take orders, now or when they have a free slot. */
function orderable(scene: Scene): number {
  return scene.census.staying - scene.census.pending
}

function turns(scene: Scene): void {
  while (scene.turn().some(({ type }) => type === 'again'));
}

/** Advances time in one-second steps, bringing pending kids up and reaping exiting ones. */
function settle(scene: Scene, seconds = 20): void {
  for (let i = 0; i < seconds; i++) {
    turns(scene)
    for (const kid of scene.those('pending')) scene.says(kid, 'idle 1')
    for (const kid of scene.those('leaving')) {
      while (scene.kid(kid).held > 0) scene.finishes(kid)
      scene.reaped(kid)
    }
    for (const kid of scene.those('killed')) scene.reaped(kid)
    scene.pass(1_000)
  }
}

t.test(
  'reload: is stuck if no further kid comes up, and the next reload replaces both generations',
  async (t) => {
    const scene = fixed(3, { reloadStep: 1 })
    reload(scene)
    turns(scene)
    scene.says(4, 'idle 1')
    const stuck: number[] = []
    for (let deaths = 1; deaths <= 4; deaths++) {
      turns(scene)
      const [kid = 0] = scene.those('pending')
      for (const effect of ofType(scene.reaped(kid), 'reloadStuck')) stuck.push(deaths, effect.kid)
    }
    t.same(stuck, [3, 7])
    t.same(scene.those('idle'), [2, 3, 4], 'old and new kids serve')

    reload(scene)
    turns(scene)
    t.equal(ofType(scene.reaped(scene.those('pending')[0] ?? 0), 'reloadFailed').length, 1)
    t.equal(scene.state.generations.current, 2)
    t.same(scene.those('idle'), [2, 3, 4], 'a failed reload changes nothing')

    reload(scene)
    settle(scene)
    t.equal(scene.state.generations.reload, undefined)
    t.ok([...scene.state.kids.values()].every(({ generation }) => generation === 4))
    t.equal(orderable(scene), 3)
  },
)

t.test(
  'reload: if a new kid dies before any is up, the old generation keeps serving',
  async (t) => {
    const scene = fixed(3)
    const before = scene.state.settings
    reload(scene, { stopTimeout: 5 })
    turns(scene)
    const effects = scene.reaped(5)
    t.same(
      ofType(effects, 'reloadFailed').map(({ generation, kid }) => [generation, kid]),
      [[2, 5]],
    )
    t.same(
      ofType(effects, 'kill').map(({ kid, reason }) => [kid, reason]),
      [
        [4, 'failed reload'],
        [6, 'failed reload'],
      ],
      'the remaining new kids are killed',
    )
    t.equal(scene.state.generations.current, 1)
    t.equal(scene.state.settings, before, 'the old settings are restored')
    for (const kid of [4, 6]) scene.reaped(kid)
    t.same(scene.those('idle'), [1, 2, 3])
    t.equal(ofType(scene.rush(3), 'order').length, 3, 'all old kids take orders')
    for (const kid of [1, 2, 3]) scene.answers(kid, 1)
    for (const kid of [1, 2, 3]) scene.finishes(kid)
    t.same(ofType(scene.pass(30_000), 'leave'), [], 'no old kid is drained')
    t.same(ofType(scene.pass(30_000), 'spawn'), [])
  },
)

t.test('reload: a new kid that misses readyTimeout fails the reload', async (t) => {
  const scene = fixed(1)
  reload(scene, { readyTimeout: 1_000 })
  turns(scene)
  t.same(
    ofType(scene.pass(1_001), 'kill').map(({ reason }) => reason),
    ['ready timeout'],
  )
  t.equal(ofType(scene.reaped(2), 'reloadFailed').length, 1)
})

t.test('reload: a second reload is ignored while the first has no kid up', async (t) => {
  const scene = fixed(2)
  reload(scene)
  turns(scene)
  reload(scene, { acceptTimeout: 7 })
  t.equal(scene.state.generations.current, 2)
  t.not(scene.state.settings.acceptTimeout, 7)
})

t.test('reload: a busy elastic pool is replaced at its current size', async (t) => {
  const scene = Scene.ready({
    ...{ startKids: 5, leastKids: 0, minSpare: 1, maxSpare: 5, maxKids: 5, reloadStep: 5 },
  })
  scene.rush(5)
  for (let kid = 1; kid <= 5; kid++) scene.answers(kid, 1)
  reload(scene, { startKids: 1 })
  turns(scene)
  t.equal(scene.census.pending, 5)
  settle(scene)
  t.equal(scene.state.generations.reload, undefined)
  t.ok(
    [...scene.state.kids.values()].every(({ generation }) => generation === 2),
    'no old kid is left',
  )
  t.equal(scene.counters.done, 5)
})

t.test('reload: finishes even if the pool is shrunk meanwhile', async (t) => {
  const scene = fixed(3)
  reload(scene)
  scene.turn()
  for (let i = 0; i < 2; i++) scene.feed({ type: 'resize', by: -1 })
  settle(scene)
  t.equal(scene.state.generations.reload, undefined)
  t.same(scene.those('idle').length, 1)
})

t.test('reload: to a smaller pool retires the surplus old kids one per second', async (t) => {
  const scene = fixed(4)
  reload(scene, { startKids: 2, maxKids: 2, leastKids: 2 })
  settle(scene)
  t.equal(scene.state.generations.reload, undefined)
  t.same(
    [...scene.state.kids.values()].map((kid) => [kid.generation, stateOf(kid)]),
    [
      [2, 'idle'],
      [2, 'idle'],
    ],
  )
})

t.test('reload: works normally after the server was parked during the previous one', async (t) => {
  const scene = fixed(2)
  reload(scene, { stopTimeout: 7 })
  turns(scene)
  scene.feed({ type: 'park' })
  t.equal(
    scene.state.generations.current,
    1,
    'the generation is restored, because no new kid was up',
  )
  t.not(scene.state.settings.stopTimeout, 7)
  for (const kid of scene.those('leaving')) t.same(ofType(scene.reaped(kid), 'reloaded'), [])
  reload(scene)
  settle(scene)
  t.equal(scene.state.generations.current, 3)
  t.equal(scene.census.idle, 2)
})

for (const graceful of [true, false]) {
  t.test(
    `reload: ends without a result in a ${graceful ? 'graceful' : 'quick'} stop`,
    async (t) => {
      const scene = fixed(2)
      reload(scene)
      turns(scene)
      scene.stop(graceful)
      const effects = scene.turn()
      for (const kid of [...scene.state.kids.keys()]) effects.push(...scene.reaped(kid))
      t.same(ofType(effects, 'reloaded'), [])
      t.same(ofType(effects, 'reloadFailed'), [])
      t.equal(scene.state.phase, 'stopped')
    },
  )
}

testRules({
  'reload: each new kid that comes up drains exactly one old kid': [
    { startKids: 3, maxKids: 3, leastKids: 3, reloadStep: 3 },
    `
      reload; turn: spawn 4; turn: spawn 5; turn: spawn 6;
      kids: idle, idle, idle, pending, pending, pending (the new ones stand beside the old);
      4 says idle 1: up 4, leaving 1 reload, leave 1;
      kids: leaving, idle, idle, idle, pending, pending (never fewer than before);
      5 says idle 1: up 5, leaving 2 reload, leave 2;
      kids: leaving, leaving, idle, idle, idle, pending (never fewer than before);
      6 says idle 1: up 6, leaving 3 reload, leave 3, reloaded;
      kids: leaving, leaving, leaving, idle, idle, idle (never fewer than before)`,
  ],
  'reload: finishes even if some kid is always pending': [
    { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 2 },
    `
      reload; turn: spawn 3; turn: spawn 4; 3 says idle 1: up 3, leaving 1 reload, leave 1;
      3 says leaving served its time: leaving 3 served its time; turn: spawn 5;
      4 says idle 1: up 4, leaving 2 reload, leave 2, reloaded;
      kids: leaving, leaving, leaving, idle, pending`,
  ],
  'reload: old kids take orders until they are drained': [
    { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 2 },
    `
      reload; turn: spawn 3; turn: spawn 4; come 2: unwatch, order 2 x 1, order 1 x 1;
      1 accepts 1; 2 accepts 1; kids: busy, busy, pending, pending`,
  ],
  'reload: a busy old kid is drained last, and finishes its connection': [
    { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 2 },
    `
      2 takes; reload; turn: watch, spawn 3; turn: spawn 4;
      3 says idle 1: up 3, leaving 1 reload, leave 1;
      4 says idle 1: up 4, leaving 2 reload, leave 2, reloaded; 2 finishes: done 2 1`,
  ],
  'reload: the number of a failed generation is not reused': [
    { startKids: 1, maxKids: 1, leastKids: 1, reloadStep: 1 },
    `
      reload; turn: spawn 2; 2 dies: gone 2, reloadFailed 2; reload; turn: spawn 3;
      3 says idle 1: up 3, leaving 1 reload, leave 1, reloaded`,
  ],
  'reload: once a new kid has been up, deaths no longer roll it back': [
    { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 2 },
    `
      reload; turn: spawn 3; turn: spawn 4; 3 says idle 1: up 3, leaving 1 reload, leave 1;
      4 dies: gone 4; 1 dies: gone 1; turn: spawn 5;
      kids: idle, idle, pending (another takes the place of the one that died);
      5 says idle 1: up 5, leaving 2 reload, leave 2, reloaded`,
  ],
  'reload: an on-demand pool tests the new handler with one kid': [
    { startKids: 0, leastKids: 0, minSpare: 0, idleTimeout: 60000 },
    'begin; turn: watch; reload; turn: spawn 1; 1 dies: gone 1, reloadFailed 1',
  ],
  'park: drains all kids but keeps the listeners, and a reload serves the backlog': [
    { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 2 },
    `
      park: leave 1, leave 2, unwatch, parked; 1 dies: gone 1; 2 dies: gone 2;
      arrive 3 (nobody looks); pass 60000; reload; turn: spawn 3; turn: spawn 4;
      3 says idle 1: up 3, reloaded; turn: order 3 x 1`,
  ],
  'handover: leaves the backlog alone, and counts no connection as abandoned': [
    { startKids: 1, maxKids: 1, leastKids: 1, reloadStep: 1 },
    `
      1 takes; arrive 5; handOver: leave 1, closeListener; 1 finishes: done 1 1;
      1 dies: gone 1, stopped`,
  ],
  'handover: a parked server stops immediately': [
    { startKids: 1, maxKids: 1, leastKids: 1, reloadStep: 1 },
    'park: leave 1, unwatch, parked; 1 dies: gone 1; handOver: closeListener, stopped',
  ],
})
