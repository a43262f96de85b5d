/**
 * Tests kids that accept more connections than they have slots, and the effect on the pool and on
 * overload.
 */

import { test } from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { describeOrders, effectTypes, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/** Two kids with two slots each, all taken. */
function fullPool(changes: Partial<CoreSettings> = {}): Scenario {
  const scenario = Scenario.ready({ slots: 2, ...changes }, ' next clients pings more')
  scenario.arriveAndTurn(4)
  for (const kid of [1, 2]) scenario.answerOrder(kid, 2)
  scenario.turn()
  return scenario
}

test('overcommit: a kid with more connections than slots causes a spawn, but no overload', async (t) => {
  const scenario = fullPool({ minKids: 0, maxKids: 3 })
  scenario.arriveAndTurn(1)
  scenario.answerOrder(2, 1)
  t.equal(ofType(scenario.turn(), 'spawn').length, 1)
  scenario.receiveLine(3, 'idle 2 next clients pings more')
  t.same(describeOrders(scenario.arriveAndTurn(2)), ['3 x 2'])
  scenario.answerOrder(3, 2)
  scenario.arriveAndTurn(1)
  scenario.answerOrder(3, 1)
  t.same(effectTypes(scenario.advance(500)), ['watch'], 'the pool is full, and no client waits')
  t.equal(scenario.state.overload.beganAt, undefined)
})

testScripts({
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
    { slots: 2, minKids: 0, maxKids: 3 },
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
      2 fails EMFILE: listenerBackoff EMFILE; kids: busy, busy; pass 50; pass 51: order 1 x 1`,
  ],
})
