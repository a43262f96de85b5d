/**
 * Tests kids that accept more connections than they have slots, and the effect on the pool and on
 * overload.
 */

import t from 'tap'
import type { CoreSettings } from '../../src/core/settings.js'
import { testRules } from './rules.js'
import { names, ofType, orders, Scene } from './scene.js'

/** Two kids with two slots each, all taken. */
function full(changes: Partial<CoreSettings> = {}): Scene {
  const scene = Scene.ready({ slots: 2, ...changes }, ' next clients pings more')
  scene.rush(4)
  for (const kid of [1, 2]) scene.answers(kid, 2)
  scene.turn()
  return scene
}

t.test('overcommit: is not an overload, but causes a spawn', async (t) => {
  const scene = full({ leastKids: 0, maxKids: 3 })
  scene.rush(1)
  scene.answers(2, 1)
  t.equal(ofType(scene.turn(), 'spawn').length, 1)
  scene.says(3, 'idle 2 next clients pings more')
  t.same(orders(scene.rush(2)), ['3 x 2'])
  scene.answers(3, 2)
  scene.rush(1)
  scene.answers(3, 1)
  t.same(names(scene.pass(500)), ['watch'], 'the pool is full, and no client waits')
  t.equal(scene.state.overload.began, undefined)
})

testRules({
  'overcommit: if no slot is free, each kid gets one more connection at a time': [
    { slots: 2 },
    `
      up next clients pings more; come 4: unwatch, order 2 x 2, order 1 x 2; 1 accepts 2;
      2 accepts 2; turn: watch; kids: busy, busy; come 9: unwatch, order 2 x 1, order 1 x 1;
      2 accepts 1; turn: order 2 x 1, spawn 3 (and the next as soon as it has answered);
      2 accepts 1; 1 accepts 1;
      turn: order 1 x 1, order 2 x 1 (the one that holds less comes first)`,
  ],
  'overcommit: a kid with a free slot is preferred': [
    { slots: 2 },
    `
      up next clients pings more; come 4: unwatch, order 2 x 2, order 1 x 2; 1 accepts 2;
      2 accepts 2; turn: watch; 1 finishes: done 1 1; come 3: unwatch, order 1 x 1;
      1 accepts 1; turn: order 1 x 1, order 2 x 1`,
  ],
  'overcommit: a CPU-bound kid gets no more connections, and the others do': [
    { slots: 2 },
    `
      up next clients pings more; come 4: unwatch, order 2 x 2, order 1 x 2; 1 accepts 2;
      2 accepts 2; turn: watch; come 1: unwatch, order 2 x 1;
      pass 6: order 1 x 1 (its order is late); 1 accepts 1; come 1: order 1 x 1, spawn 3;
      1 accepts 1; come 1: order 1 x 1; 1 accepts 1; come 1: order 1 x 1; 1 accepts 1`,
  ],
  'overcommit: resumed connections may exceed the slots': [
    { slots: 2, leastKids: 0, maxKids: 3 },
    `
      up next clients pings more; come 4: unwatch, order 2 x 2, order 1 x 2; 1 accepts 2;
      2 accepts 2; turn: watch; 1 says park 2 2; come 2: unwatch, order 1 x 2; 1 accepts 2;
      1 says resume 2 2; turn: watch, spawn 3`,
  ],
  'overcommit: on EMFILE the kid keeps its clients, and the listener backs off': [
    { slots: 2 },
    `
      up next clients pings more; come 4: unwatch, order 2 x 2, order 1 x 2; 1 accepts 2;
      2 accepts 2; turn: watch; come 1: unwatch, order 2 x 1;
      2 fails EMFILE: listenerRests EMFILE; kids: busy, busy; pass 50; pass 51: order 1 x 1`,
  ],
})
