/** How the server stops: graceful, quick, in the middle of things; run with the other tests. */

import t from 'tap'
import { testRules } from './rules.js'
import { names, Scene } from './scene.js'

const never = Number.POSITIVE_INFINITY

t.test('a second graceful stop changes nothing', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxKids: 1 })
  scene.rush(2)
  scene.stop()
  const { stopBy } = scene.state.ending
  scene.now += 10
  scene.arrive(5)
  t.strictSame(scene.stop(), [])
  t.equal(scene.state.ending.stopBy, stopBy)
  t.equal(scene.listener().toServe, 3)
})

t.test('a kid that is not up, and for whom nobody waits, has 1 s to leave', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxKids: 2 })
  scene.rush()
  scene.answers(1, 1)
  scene.rush()
  t.strictSame(scene.states(), ['busy', 'pending'])
  scene.queues[0] = 0
  scene.stop()
  t.strictSame(names(scene.turn()), ['leave', 'leave', 'closeListener'])
  t.strictSame(names(scene.pass(999)), [])
  t.match(scene.pass(1), [{ type: 'kill', kid: 2, reason: 'stop timeout' }])
  t.strictSame(names(scene.pass(10_000)), [], 'the other has its client')
})

t.test('a kid that is killed in a stop is told of with the time that it had', async (t) => {
  for (const [graceful, time] of [
    [true, 3_000],
    [false, 1_000],
  ] as const) {
    const scene = Scene.ready({ startKids: 1, maxKids: 1, stopTimeout: 3_000 })
    // In a graceful stop it is told to leave only at the end, because a client waits for its slot.
    scene.rush(2)
    scene.answers(1, 1)
    scene.stop(graceful)
    const kill = [...scene.pass(time), ...scene.turn()].find(({ type }) => type === 'kill')
    t.match(kill, { detail: `did not exit within ${(time / 1_000).toFixed(1)} s` })
  }
})

t.test('a kid that is told to leave while its order is out answers it', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxKids: 1 })
  scene.rush()
  scene.pass(5)
  scene.queues[0] = 0
  scene.stop()
  t.strictSame(names(scene.turn()), ['leave', 'closeListener'])
  scene.queues[0] = 1
  scene.answers(1, 1)
  t.equal(scene.does(1), 'leaving')
  scene.finishes(1)
  t.strictSame(names(scene.reaped(1)), ['gone', 'stopped'])
  t.match(scene.counters, { accepted: 1, done: 1, lost: 0 })
})

t.test('an accept that fails because we closed the listener is nobody’s fault', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxKids: 1 })
  scene.rush()
  scene.pass(5)
  scene.queues[0] = 0
  scene.stop()
  scene.turn()
  t.strictSame(names(scene.fails(1, 'EBADF')), [])
})

testRules({
  'a graceful stop with nothing to do lets every kid go in the next turn': [
    {},
    `
      stop: unwatch; turn: leave 1, leave 2, closeListener; 1 dies: gone 1;
      2 dies: gone 2, stopped`,
  ],
  'it serves what was queued when it began, counted once, and not what came later': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; come 2: unwatch; stop; arrive 5; 1 finishes: done 1 1; turn: order 1 x 1;
      1 accepts 1; 1 finishes: done 1 1; turn: order 1 x 1; 1 accepts 1;
      turn: leave 1, closeListener; count accepted abandoned: 3, 5`,
  ],
  'an order that is out when it begins counts among what was queued': [
    { startKids: 1, maxKids: 1 },
    `
      come 1: unwatch, order 1 x 1; stop; arrive 3; turn (its answer is waited for);
      1 accepts 1; 1 finishes: done 1 1;
      turn: order 1 x 1 (it may have been answered before the queue was read)`,
  ],
  'where the length is unknown it serves until the queue is seen empty': [
    { startKids: 1, maxKids: 1, depthKnown: [false] },
    `
      arrive 3: unwatch; stop; turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1;
      turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1; turn: order 1 x 1; 1 accepts 1;
      1 finishes: done 1 1; turn: leave 1, closeListener`,
  ],
  'a listener that rests is not taken for a dry one': [
    { startKids: 1, maxKids: 1 },
    `
      come 1: unwatch, order 1 x 1; 1 fails ENFILE: listenerRests ENFILE; stop; pass 100;
      pass 1: order 1 x 1; 1 accepts 1; turn: leave 1, closeListener`,
  ],
  'after stopTimeout everybody goes, and what is left is counted': [
    { startKids: 1, maxKids: 1, stopTimeout: 30000 },
    `
      1 takes; come 4; stop; pass 29999; pass 1: leave 1, closeListener;
      pass 1: kill 1 for stop timeout; 1 dies: lost 1 and 0 of 1, gone 1, stopped`,
  ],
  'no kid is spawned once a stop is on': [
    { startKids: 2, maxKids: 9, readyTimeout: never },
    `
      come 9: unwatch, order 2 x 1, order 1 x 1; stop; 2 dies: lost 0 and 1 of 2, gone 2;
      pass 20000: kill 1 for accept timeout, closeListener`,
  ],
  'when the last kid dies before the queue is served, the stop goes on without it': [
    { startKids: 1, maxKids: 1 },
    `
      come 3: unwatch, order 1 x 1; stop; 1 dies: lost 0 and 1 of 1, gone 1;
      turn: closeListener, stopped; count unanswered abandoned: 1, 3`,
  ],
  'a quick stop drops everything at once and kills who is not gone within a second': [
    { startKids: 2, maxKids: 2 },
    `
      come 1: unwatch, order 2 x 1; quit: quit 1, quit 2, closeListener; pass 999;
      pass 1: kill 1 for quick stop, kill 2 for quick stop; 1 dies: gone 1;
      2 dies: lost 0 and 1 of 2, gone 2, stopped`,
  ],
  'a quick stop hurries a graceful one, never the other way round': [
    { startKids: 1, maxKids: 1 },
    `
      come 2: unwatch, order 1 x 1; stop; quit: quit 1, closeListener; stop;
      quit: quit 1 (asked again, it is said again); pass 1000: kill 1 for quick stop`,
  ],
  'a kid that is killed at the end of a stop had the time since the stop began': [
    { startKids: 1, maxKids: 1, stopTimeout: 3000 },
    `
      come 2: unwatch, order 1 x 1; 1 accepts 1; turn; stop;
      pass 2999 (a client waits for the only slot); pass 1: leave 1, closeListener;
      turn: kill 1 for stop timeout`,
  ],
  'a stop before anything was spawned ends in the next turn': [
    {},
    'begin; stop; turn: closeListener, stopped; turn; quit',
  ],
  'a quick stop before anything was spawned ends at once': [
    {},
    'begin; quit: closeListener, stopped',
  ],
  'a stop during start lets pending kids go, and whoever is queued is served first': [
    {},
    `
      begin; turn: watch, spawn 1; arrive 1: unwatch; stop; turn; 1 says idle 1: up 1;
      turn: order 1 x 1; 1 accepts 1; turn: leave 1, closeListener`,
  ],
  'a kid that leaves by itself crossing an order is waited for, and not ordered again': [
    { startKids: 1, maxKids: 1, slots: 4, readyTimeout: never },
    `
      come 1: unwatch, order 1 x 1; 1 says leaving tired: leaving 1 tired; 1 accepts 1;
      come 5: spawn 2; kids: leaving, pending`,
  ],
})
