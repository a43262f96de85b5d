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
      1 parks 1; kids: idle; count accepted done lost: 1, 0, 0; kids: idle;
      come 1: unwatch, order 1 x 1 (and others are served)`,
  ],
  "resumed connection: if it takes a kid's last slot, the kid becomes busy and gets no order": [
    { startKids: 1, maxKids: 1 },
    '1 parks 1; 1 says resume 1 1; kids: busy; come 1: unwatch; 1 says park 1 1; turn: order 1 x 1',
  ],
  'resumed connection: a kid with another free slot stays idle': [
    { startKids: 1, maxKids: 1, slots: 2 },
    `
      1 parks 1; 1 parks 2; 1 says resume 2 1; kids: idle;
      come 2: unwatch, order 1 x 1 (for the slot that is left)`,
  ],
  "resumed connection: exceeding the kid's slots is a protocol violation": [
    { startKids: 1, maxKids: 1 },
    '1 parks 1; 1 parks 2; 1 says resume 1 1; 1 says resume 2 1: kill 1 for protocol',
  ],
  'resumed connection: if it takes the slot of an open order, accepting nothing is not a fault': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; come 1: unwatch, order 1 x 1; 1 says resume 1 1; kids: ordered; 1 accepts 0;
      kids: busy; count empty late: 1, 0; turn (no backoff, no other order); 1 says park 1 1;
      turn: order 1 x 1 (and it is asked again in the same step); 1 accepts 1;
      count accepted empty: 2, 1`,
  ],
  'resumed connection: if it takes the slot of an open order, the next free kid is ordered': [
    { startKids: 2, maxKids: 2 },
    `
      2 parks 1; come 2: unwatch, order 1 x 1, order 2 x 1; 2 says resume 1 1; 1 accepts 1;
      2 accepts 0; turn; 1 finishes: done 1 1; turn: order 1 x 1`,
  ],
  'resumed connection: does not excuse a kid that accepts nothing while a slot is still free': [
    { startKids: 1, maxKids: 1, slots: 2 },
    '1 parks 1; come 1: unwatch, order 1 x 1; 1 says resume 1 1; 1 accepts 0; turn',
  ],
  'resumed connection: if it takes the slot of a late order, accepting nothing is not a fault': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; come 1: unwatch, order 1 x 1; pass 5; 1 says resume 1 1; kids: late; 1 accepts 0;
      kids: busy; count empty late: 1, 1; 1 says done 1 1: done 1 1; turn: order 1 x 1`,
  ],
  'resumed connection: if it is parked again, the kid may still accept for its open order': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; come 1: unwatch, order 1 x 1; 1 says resume 1 1; 1 says park 1 1; kids: ordered;
      1 accepts 1; kids: busy`,
  ],
  'resumed connection: accepting more than the remaining free slots is a protocol violation': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; come 1: unwatch, order 1 x 1; 1 says resume 1 1;
      1 says accepted 2 1: kill 1 for protocol`,
  ],
  'connectionTimeout: restarts each time that a parked connection is resumed': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000 },
    `
      1 parks 1; pass 60000 (what is parked may take its time); 1 says resume 1 1; pass 1999;
      1 says park 1 1; 1 says resume 1 1; pass 1999;
      pass 1: kill 1 for connection timeout, spawn 2`,
  ],
  "connectionTimeout: of one order's connections, the oldest is assumed to end first": [
    { startKids: 1, maxKids: 1, slots: 2, connectionTimeout: 2000 },
    `
      come 2: unwatch, order 1 x 2; 1 accepts 2; 1 says park 1 2; 1 says resume 1 1;
      pass 1000: watch; 1 says resume 1 1; 1 says park 1 1 (the younger one is left);
      pass 2999 (so no limit comes too early); pass 1: kill 1 for connection timeout, spawn 2`,
  ],
  'status `done`: one line can end several resumed connections of the same order': [
    { startKids: 1, maxKids: 1, slots: 3 },
    `
      come 3: unwatch, order 1 x 3; 1 accepts 3; 1 says park 1 2; 1 says resume 1 1;
      1 says resume 1 1; 1 says done 1 3: done 1 3; kids: idle; count accepted done: 3, 3`,
  ],
  'status `label`: is a protocol violation for a parked connection': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; 1 says resume 1 1; 1 says label 1 GET /; 1 says park 1 1;
      1 says label 1 GET /: kill 1 for protocol`,
  ],
  'status `waiting`: its count never exceeds the number of parked connections': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; 1 parks 2; 1 parks 3; 1 says waiting 3; kids: idle; 1 says resume 1 1; kids: busy;
      1 says done 0 1: done 1 1; 1 says cut 0 1: cut 1 1; kids: busy`,
  ],
  'kid death: a parked connection is lost, but not idle if its request waits': [
    { startKids: 1, maxKids: 1, slots: 2 },
    `
      1 parks 1; 1 parks 2; 1 says waiting 1; 1 says resume 1 1; 1 says label 1 GET /;
      come 1: unwatch, order 1 x 1; 1 dies: lost 2 and 1 of 1, gone 1;
      count accepted lost lostIdle unanswered: 2, 2, 0, 1; kids`,
  ],
  'kid death: a killed kid keeps its parked connections until it is reaped': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; 1 parks 2; 1 says nonsense: kill 1 for protocol; kids: killed;
      1 says done 0 1 (which is ignored); 1 dies: lost 2 and 0 of 1, gone 1;
      count lost lostIdle: 2, 2`,
  ],
  'resumed connection: is allowed in a draining kid': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; 1 parks 2; 1 says leaving tired: leaving 1 tired; 1 says resume 1 1;
      1 says done 1 1: done 1 1; 1 says done 0 1: done 1 1; 1 dies: gone 1;
      count accepted done lost: 2, 2, 0`,
  ],
  'maxConnections: resuming a parked connection does not count toward it': [
    { startKids: 1, maxKids: 2, maxConnections: 3 },
    `
      1 parks 1; 1 says resume 1 1; 1 says park 1 1; 1 says resume 1 1; 1 says park 1 1;
      1 says resume 1 1; 1 says park 1 1; 1 says resume 1 1; 1 says park 1 1; 1 says resume 1 1;
      1 says park 1 1; 1 says resume 1 1; 1 says park 1 1; 1 says resume 1 1; 1 says park 1 1;
      1 says resume 1 1; 1 says park 1 1; 1 says resume 1 1; 1 says park 1 1; kids: idle`,
  ],
})
