/** Reloads: one generation beside the other, what becomes of one that fails, parking, resizing, handing over; run with the others. */

import t from 'tap'
import { stateOf } from '../../src/core/kids/kid-states.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { testRules } from './rules.js'
import { ofType, Scene } from './scene.js'

/** Unless `changes` say something else, a reload starts all new kids at once. */
function fixed(kids: number, changes: Partial<CoreSettings> = {}): Scene {
  const sizes = { startKids: kids, maxKids: kids, leastKids: kids }
  return Scene.ready({ ...sizes, reloadStep: kids, ...changes })
}

function reload(scene: Scene, changes: Partial<CoreSettings> = {}): void {
  scene.feed({ type: 'reload', settings: { ...scene.state.settings, ...changes } })
}

/** Kids that can take orders, now or when they are done with what they have. */
function orderable(scene: Scene): number {
  return scene.census.staying - scene.census.pending
}

function turns(scene: Scene): void {
  while (scene.turn().some(({ type }) => type === 'again'));
}

/** Lets everybody do what is due, in many small steps, until nobody is pending or leaving. */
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

t.test('a reload is stuck if no further kid comes up, and the next one replaces all', async (t) => {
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
  t.same(scene.those('idle'), [2, 3, 4], 'one that fails changes nothing')

  reload(scene)
  settle(scene)
  t.equal(scene.state.generations.reload, undefined)
  t.ok([...scene.state.kids.values()].every(({ generation }) => generation === 4))
  t.equal(orderable(scene), 3)
})

t.test('a generation whose first news is a death is given up, and the old goes on', async (t) => {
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
    'what is left of it goes',
  )
  t.equal(scene.state.generations.current, 1)
  t.equal(scene.state.settings, before, 'its settings are those of before')
  for (const kid of [4, 6]) scene.reaped(kid)
  t.same(scene.those('idle'), [1, 2, 3])
  t.equal(ofType(scene.rush(3), 'order').length, 3, 'all of the old take orders')
  for (const kid of [1, 2, 3]) scene.answers(kid, 1)
  for (const kid of [1, 2, 3]) scene.finishes(kid)
  t.same(ofType(scene.pass(30_000), 'leave'), [], 'and none of them leaves')
  t.same(ofType(scene.pass(30_000), 'spawn'), [])
})

t.test('a new kid that is not up in time is a death like any other', async (t) => {
  const scene = fixed(1)
  reload(scene, { readyTimeout: 1_000 })
  turns(scene)
  t.same(
    ofType(scene.pass(1_001), 'kill').map(({ reason }) => reason),
    ['ready timeout'],
  )
  t.equal(ofType(scene.reaped(2), 'reloadFailed').length, 1)
})

t.test('a reload while one is under way is left to whoever asks for it again', async (t) => {
  const scene = fixed(2)
  reload(scene)
  turns(scene)
  reload(scene, { acceptTimeout: 7 })
  t.equal(scene.state.generations.current, 2)
  t.not(scene.state.settings.acceptTimeout, 7)
})

t.test('a busy elastic pool is replaced kid by kid, as large as it is', async (t) => {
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
    'nobody of the old is left',
  )
  t.equal(scene.counters.done, 5)
})

t.test('a pool made smaller during a reload does not keep it from ending', async (t) => {
  const scene = fixed(3)
  reload(scene)
  scene.turn()
  for (let i = 0; i < 2; i++) scene.feed({ type: 'resize', by: -1 })
  settle(scene)
  t.equal(scene.state.generations.reload, undefined)
  t.same(scene.those('idle').length, 1)
})

t.test('a reload to fewer kids lets the surplus go one a second', async (t) => {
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

t.test('parked in the middle of a reload, the next reload is as good as any', async (t) => {
  const scene = fixed(2)
  reload(scene, { stopTimeout: 7 })
  turns(scene)
  scene.feed({ type: 'park' })
  t.equal(scene.state.generations.current, 1, 'nobody has seen the new one up')
  t.not(scene.state.settings.stopTimeout, 7)
  for (const kid of scene.those('leaving')) t.same(ofType(scene.reaped(kid), 'reloaded'), [])
  reload(scene)
  settle(scene)
  t.equal(scene.state.generations.current, 3)
  t.equal(scene.census.idle, 2)
})

for (const graceful of [true, false]) {
  t.test(`a reload under way comes to nothing in a ${graceful ? '' : 'quick '}stop`, async (t) => {
    const scene = fixed(2)
    reload(scene)
    turns(scene)
    scene.stop(graceful)
    const effects = scene.turn()
    for (const kid of [...scene.state.kids.keys()]) effects.push(...scene.reaped(kid))
    t.same(ofType(effects, 'reloaded'), [])
    t.same(ofType(effects, 'reloadFailed'), [])
    t.equal(scene.state.phase, 'stopped')
  })
}

testRules({
  'for each new kid that comes up one old kid leaves, never more': [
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
  'a reload ends although some kid is always pending': [
    { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 2 },
    `
      reload; turn: spawn 3; turn: spawn 4; 3 says idle 1: up 3, leaving 1 reload, leave 1;
      3 says leaving served its time: leaving 3 served its time; turn: spawn 5;
      4 says idle 1: up 4, leaving 2 reload, leave 2, reloaded;
      kids: leaving, leaving, leaving, idle, pending`,
  ],
  'until they leave, old kids take orders': [
    { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 2 },
    `
      reload; turn: spawn 3; turn: spawn 4; come 2: unwatch, order 2 x 1, order 1 x 1;
      1 accepts 1; 2 accepts 1; kids: busy, busy, pending, pending`,
  ],
  'an old kid that is busy leaves last, and finishes what it has': [
    { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 2 },
    `
      2 takes; reload; turn: watch, spawn 3; turn: spawn 4;
      3 says idle 1: up 3, leaving 1 reload, leave 1;
      4 says idle 1: up 4, leaving 2 reload, leave 2, reloaded; 2 finishes: done 2 1`,
  ],
  'the number of a generation that failed is not given out again': [
    { startKids: 1, maxKids: 1, leastKids: 1, reloadStep: 1 },
    `
      reload; turn: spawn 2; 2 dies: gone 2, reloadFailed 2; reload; turn: spawn 3;
      3 says idle 1: up 3, leaving 1 reload, leave 1, reloaded`,
  ],
  'once a kid of it has been up, deaths no longer undo a generation': [
    { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 2 },
    `
      reload; turn: spawn 3; turn: spawn 4; 3 says idle 1: up 3, leaving 1 reload, leave 1;
      4 dies: gone 4; 1 dies: gone 1; turn: spawn 5;
      kids: idle, idle, pending (another takes the place of the one that died);
      5 says idle 1: up 5, leaving 2 reload, leave 2, reloaded`,
  ],
  'a reload on demand tries the new handler with one kid': [
    { startKids: 0, leastKids: 0, minSpare: 0, idleTimeout: 60000 },
    'begin; turn: watch; reload; turn: spawn 1; 1 dies: gone 1, reloadFailed 1',
  ],
  'parked, it has no kids and keeps its listeners; a reload serves who waited': [
    { startKids: 2, maxKids: 2, leastKids: 2, reloadStep: 2 },
    `
      park: leave 1, leave 2, unwatch, parked; 1 dies: gone 1; 2 dies: gone 2;
      arrive 3 (nobody looks); pass 60000; reload; turn: spawn 3; turn: spawn 4;
      3 says idle 1: up 3, reloaded; turn: order 3 x 1`,
  ],
  'handing over leaves the queue alone: nobody is counted as abandoned': [
    { startKids: 1, maxKids: 1, leastKids: 1, reloadStep: 1 },
    `
      1 takes; arrive 5; handOver: leave 1, closeListener; 1 finishes: done 1 1;
      1 dies: gone 1, stopped`,
  ],
  'handed over while parked, it stops at once': [
    { startKids: 1, maxKids: 1, leastKids: 1, reloadStep: 1 },
    'park: leave 1, unwatch, parked; 1 dies: gone 1; handOver: closeListener, stopped',
  ],
})
