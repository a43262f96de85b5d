/** Tests parked connections: slot accounting, races with orders, timeouts and deaths. */

import { test } from 'tap'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/** One kid with `count` parked connections, each from its own order. */
function withParked(count = 1, changes: ConstructorParameters<typeof Scenario>[0] = {}): Scenario {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1, ...changes })
  for (let i = 1; i <= count; i++) park(scenario, 1)
  return scenario
}

/** Has a kid accept one more connection and park it. Returns the order number. */
function park(scenario: Scenario, kid: number): number {
  scenario.arriveAndTurn()
  const seq = scenario.kid(kid).order?.seq ?? 0
  scenario.answerOrder(kid, 1)
  scenario.receiveLine(kid, `park ${seq} 1`)
  scenario.turn()
  return seq
}

for (const [line, counted] of [
  ['done 0 1', { done: 1, cut: 0 }],
  ['cut 0 1', { done: 0, cut: 1 }],
] as const) {
  test(`parked connections: "${line}" ends a parked connection`, async (t) => {
    const scenario = withParked(2)
    t.strictSame(ofType(scenario.receiveLine(1, line), 'lost'), [])
    t.match(scenario.kidSnapshot(1), { state: 'idle', held: 0, parked: 1 })
    t.match(scenario.counters, { accepted: 2, ...counted })
  })
}

for (const [line, counted] of [
  ['done 1 1', { done: 1, cut: 0, skipped: 0 }],
  ['cut 1 1', { done: 0, cut: 1, skipped: 0 }],
  ['skip 1 1', { done: 0, cut: 0, skipped: 1 }],
] as const) {
  test(`parked connections: "${line}" ends a connection in a slot, and frees the slot`, async (t) => {
    const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
    scenario.arriveAndTurn()
    scenario.answerOrder(1, 1)
    t.equal(scenario.kidState(1), 'busy')
    scenario.receiveLine(1, line)
    t.match(scenario.kidSnapshot(1), { state: 'idle', held: 0, served: counted.done })
    t.match(scenario.counters, { accepted: 1, ...counted })
  })
}

test('parked connections: a kid that accepts nothing because one took its slot is never killed', async (t) => {
  const scenario = Scenario.ready({ startKids: 2, maxKids: 2 })
  park(scenario, 2)
  for (let round = 1; round <= 9; round++) {
    scenario.arriveAndTurn(2)
    t.match(scenario.kidState(2), 'ordered')
    scenario.receiveLine(2, 'resume 1 1')
    scenario.answerOrder(2, 0)
    scenario.answerOrder(1, 1)
    t.strictSame(ofType(scenario.turn(), 'kill'), [])
    scenario.finishConnection(1)
    scenario.turn()
    scenario.answerOrder(1, 1)
    scenario.finishConnection(1)
    scenario.receiveLine(2, 'park 1 1')
    scenario.turn()
  }
  t.match(scenario.counters, { empty: 9 })
  t.strictSame(scenario.counters.kills, {})
})

testScripts({
  'parked connection: frees its slot immediately, but still counts as held': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1; kidStates: idle; counters: accepted=1, done=0, lost=0;
      kidStates: idle;
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1 (and others are served)`,
  ],
  "resumed connection: if it takes a kid's last slot, the kid becomes busy and gets no order": [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 sends resume seq=1 count=1; kidStates: busy;
      connect 1 client + turn: unwatch listener0; kid1 sends park seq=1 count=1;
      turn: order kid1 to accept 1`,
  ],
  'resumed connection: a kid with another free slot stays idle': [
    { startKids: 1, maxKids: 1, slots: 2 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2;
      kid1 sends resume seq=2 count=1; kidStates: idle;
      connect 2 clients + turn: unwatch listener0, order kid1 to accept 1
        (for the slot that is left)`,
  ],
  "resumed connection: exceeding the kid's slots is a protocol violation": [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2;
      kid1 sends resume seq=1 count=1;
      kid1 sends resume seq=2 count=1: kill kid1 reason="protocol"`,
  ],
  'resumed connection: if it takes the slot of an open order, accepting nothing is not a fault': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1;
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 sends resume seq=1 count=1; kidStates: ordered; kid1 accepts 0; kidStates: busy;
      counters: empty=1, late=0; turn (no backoff, no other order); kid1 sends park seq=1 count=1;
      turn: order kid1 to accept 1 (and it is asked again in the same step); kid1 accepts 1;
      counters: accepted=2, empty=1`,
  ],
  'resumed connection: if it takes the slot of an open order, the next free kid is ordered': [
    { startKids: 2, maxKids: 2 },
    `
      kid2 acceptsAndParksNewClient seq=1;
      connect 2 clients + turn: unwatch listener0, order kid1 to accept 1, order kid2 to accept 1;
      kid2 sends resume seq=1 count=1; kid1 accepts 1; kid2 accepts 0; turn;
      kid1 finishesConnection: done kid1 count=1; turn: order kid1 to accept 1`,
  ],
  'resumed connection: does not excuse a kid that accepts nothing while a slot is still free': [
    { startKids: 1, maxKids: 1, slots: 2 },
    `
      kid1 acceptsAndParksNewClient seq=1;
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 sends resume seq=1 count=1; kid1 accepts 0; turn`,
  ],
  'resumed connection: if it takes the slot of a late order, accepting nothing is not a fault': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1;
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1; runFor 5ms;
      kid1 sends resume seq=1 count=1; kidStates: late; kid1 accepts 0; kidStates: busy;
      counters: empty=1, late=1; kid1 sends done seq=1 count=1: done kid1 count=1;
      turn: order kid1 to accept 1`,
  ],
  'resumed connection: if it is parked again, the kid may still accept for its open order': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1;
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 sends resume seq=1 count=1; kid1 sends park seq=1 count=1; kidStates: ordered;
      kid1 accepts 1; kidStates: busy`,
  ],
  'resumed connection: accepting more than the remaining free slots is a protocol violation': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1;
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 sends resume seq=1 count=1;
      kid1 sends accepted seq=2 count=1: kill kid1 reason="protocol"`,
  ],
  'connectionTimeout: restarts each time that a parked connection is resumed': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000 },
    `
      kid1 acceptsAndParksNewClient seq=1; runFor 60000ms (what is parked may take its time);
      kid1 sends resume seq=1 count=1; runFor 1999ms; kid1 sends park seq=1 count=1;
      kid1 sends resume seq=1 count=1; runFor 1999ms;
      runFor 1ms: kill kid1 reason="connection timeout", spawn kid2`,
  ],
  "connectionTimeout: of one order's connections, the oldest is assumed to end first": [
    { startKids: 1, maxKids: 1, slots: 2, connectionTimeout: 2000 },
    `
      connect 2 clients + turn: unwatch listener0, order kid1 to accept 2; kid1 accepts 2;
      kid1 sends park seq=1 count=2; kid1 sends resume seq=1 count=1;
      runFor 1000ms: watch listener0; kid1 sends resume seq=1 count=1;
      kid1 sends park seq=1 count=1 (the younger one is left);
      runFor 2999ms (so no limit comes too early);
      runFor 1ms: kill kid1 reason="connection timeout", spawn kid2`,
  ],
  'status `done`: one line can end several resumed connections of the same order': [
    { startKids: 1, maxKids: 1, slots: 3 },
    `
      connect 3 clients + turn: unwatch listener0, order kid1 to accept 3; kid1 accepts 3;
      kid1 sends park seq=1 count=2; kid1 sends resume seq=1 count=1;
      kid1 sends resume seq=1 count=1; kid1 sends done seq=1 count=3: done kid1 count=3;
      kidStates: idle; counters: accepted=3, done=3`,
  ],
  'status `label`: is a protocol violation for a parked connection': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 sends resume seq=1 count=1;
      kid1 sends label seq=1 text="GET /"; kid1 sends park seq=1 count=1;
      kid1 sends label seq=1 text="GET /": kill kid1 reason="protocol"`,
  ],
  'status `waiting`: its count never exceeds the number of parked connections': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2;
      kid1 acceptsAndParksNewClient seq=3; kid1 sends waiting count=3; kidStates: idle;
      kid1 sends resume seq=1 count=1; kidStates: busy;
      kid1 sends done seq=0 count=1: done kid1 count=1;
      kid1 sends cut seq=0 count=1: cut kid1 count=1; kidStates: busy`,
  ],
  'kid death: a parked connection is lost, but not idle if its request waits': [
    { startKids: 1, maxKids: 1, slots: 2 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2;
      kid1 sends waiting count=1; kid1 sends resume seq=1 count=1;
      kid1 sends label seq=1 text="GET /";
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 dies: lost kid1 connections=2 unanswered=1, gone kid1;
      counters: accepted=2, lost=2, lostIdle=0, unanswered=1; kidStates`,
  ],
  'kid death: a killed kid keeps its parked connections until it is reaped': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2;
      kid1 sends nonsense: kill kid1 reason="protocol"; kidStates: killed;
      kid1 sends done seq=0 count=1 (which is ignored);
      kid1 dies: lost kid1 connections=2 unanswered=0, gone kid1; counters: lost=2, lostIdle=2`,
  ],
  'resumed connection: is allowed in a draining kid': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2;
      kid1 sends leaving reason="tired": leaving kid1 reason="tired";
      kid1 sends resume seq=1 count=1; kid1 sends done seq=1 count=1: done kid1 count=1;
      kid1 sends done seq=0 count=1: done kid1 count=1; kid1 dies: gone kid1;
      counters: accepted=2, done=2, lost=0`,
  ],
  'maxConnections: resuming a parked connection does not count toward it': [
    { startKids: 1, maxKids: 2, maxConnections: 3 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 sends resume seq=1 count=1;
      kid1 sends park seq=1 count=1; kid1 sends resume seq=1 count=1; kid1 sends park seq=1 count=1;
      kid1 sends resume seq=1 count=1; kid1 sends park seq=1 count=1;
      kid1 sends resume seq=1 count=1; kid1 sends park seq=1 count=1;
      kid1 sends resume seq=1 count=1; kid1 sends park seq=1 count=1;
      kid1 sends resume seq=1 count=1; kid1 sends park seq=1 count=1;
      kid1 sends resume seq=1 count=1; kid1 sends park seq=1 count=1;
      kid1 sends resume seq=1 count=1; kid1 sends park seq=1 count=1;
      kid1 sends resume seq=1 count=1; kid1 sends park seq=1 count=1; kidStates: idle`,
  ],
})
