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
      kidsSupport standingOrders clientReports pings extraConnections;
      connect 4 clients + turn: unwatch listener0, order kid2 to accept 2, order kid1 to accept 2;
      kid1 accepts 2; kid2 accepts 2; turn: watch listener0; kidStates: busy, busy;
      connect 9 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid2 accepts 1;
      turn: order kid2 to accept 1, spawn kid3 (and the next as soon as it has answered);
      kid2 accepts 1; kid1 accepts 1;
      turn: order kid1 to accept 1, order kid2 to accept 1 (the one that holds less comes first)`,
  ],
  'overcommit: a kid with a free slot is preferred': [
    { slots: 2 },
    `
      kidsSupport standingOrders clientReports pings extraConnections;
      connect 4 clients + turn: unwatch listener0, order kid2 to accept 2, order kid1 to accept 2;
      kid1 accepts 2; kid2 accepts 2; turn: watch listener0;
      kid1 finishesConnection: done kid1 count=1;
      connect 3 clients + turn: unwatch listener0, order kid1 to accept 1; kid1 accepts 1;
      turn: order kid1 to accept 1, order kid2 to accept 1`,
  ],
  'overcommit: a CPU-bound kid gets no more connections, and the others do': [
    { slots: 2 },
    `
      kidsSupport standingOrders clientReports pings extraConnections;
      connect 4 clients + turn: unwatch listener0, order kid2 to accept 2, order kid1 to accept 2;
      kid1 accepts 2; kid2 accepts 2; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      runFor 6ms: order kid1 to accept 1 (its order is late); kid1 accepts 1;
      connect 1 client + turn: order kid1 to accept 1, spawn kid3; kid1 accepts 1;
      connect 1 client + turn: order kid1 to accept 1; kid1 accepts 1;
      connect 1 client + turn: order kid1 to accept 1; kid1 accepts 1`,
  ],
  'overcommit: resumed connections may exceed the slots': [
    { slots: 2, minKids: 0, maxKids: 3 },
    `
      kidsSupport standingOrders clientReports pings extraConnections;
      connect 4 clients + turn: unwatch listener0, order kid2 to accept 2, order kid1 to accept 2;
      kid1 accepts 2; kid2 accepts 2; turn: watch listener0; kid1 sends park seq=2 count=2;
      connect 2 clients + turn: unwatch listener0, order kid1 to accept 2; kid1 accepts 2;
      kid1 sends resume seq=2 count=2; turn: watch listener0, spawn kid3`,
  ],
  'EMFILE: a kid with a slot limit keeps its WebSockets, if those have no limit': [
    { startKids: 1, maxKids: 1, slots: 2, hasNoDetachedLimit: true },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1; kid1 accepts 1;
      kid1 sends detach seq=1 count=1; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 failsToAccept code=EMFILE: listenerBackoff code=EMFILE`,
  ],
  'overcommit: on EMFILE the kid keeps its clients, and the listener backs off': [
    { slots: 2 },
    `
      kidsSupport standingOrders clientReports pings extraConnections;
      connect 4 clients + turn: unwatch listener0, order kid2 to accept 2, order kid1 to accept 2;
      kid1 accepts 2; kid2 accepts 2; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      kid2 failsToAccept code=EMFILE: listenerBackoff code=EMFILE; kidStates: busy, busy;
      runFor 50ms; runFor 51ms: order kid1 to accept 1`,
  ],
})
