/**
 * Tests the accept round: which kids are ordered for waiting connections, and what their answers
 * cause.
 */

import t from 'tap'
import { needsBacklogLength } from '../../../src/core/state.js'
import { effectTypes, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

t.test(
  'accept round: the backlog is measured after each answer, and watched only when it is empty',
  async (t) => {
    const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
    scenario.arriveAndTurn(2)
    t.notOk(scenario.listener().watched)
    scenario.answerOrder(1, 1)
    scenario.finishConnection(1)
    t.strictSame(effectTypes(scenario.turn()), ['order'])
    scenario.answerOrder(1, 1)
    t.ok(needsBacklogLength(scenario.state, 0, scenario.now))
    t.strictSame(effectTypes(scenario.turn()), ['watch'])
    t.notOk(needsBacklogLength(scenario.state, 0, scenario.now), 'the poller takes over from here')
  },
)

t.test('accept round: an order that could not be written is not counted', async (t) => {
  for (const [why, state, reason] of [
    ['gone', 'leaving', undefined],
    ['full', 'killed', 'reads nothing'],
  ] as const) {
    const scenario = Scenario.ready({ startKids: 1 })
    scenario.arriveAndTurn()
    const effects = scenario.dispatch({ type: 'unsent', kid: 1, reason: why, seq: 1 })
    t.equal(scenario.kidState(1), state)
    t.equal(ofType(effects, 'kill')[0]?.reason, reason)
    t.match(scenario.counters, { orders: 0, unanswered: 0 })
    t.strictSame(ofType(scenario.reap(1), 'lost'), [])
  }
})

testScripts({
  'accept round: one connection orders exactly one kid': [
    { startKids: 4 },
    'arrive 1: unwatch; turn: order 4 x 1; turn (and a second turn orders nobody else)',
  ],
  'accept round: two connections order two kids, once each': [
    { startKids: 4 },
    'come 2: unwatch, order 4 x 1, order 3 x 1; turn',
  ],
  'accept round: a connection that arrives while orders are open orders another kid immediately': [
    { startKids: 4 },
    'come 2: unwatch, order 4 x 1, order 3 x 1; come 1: order 2 x 1',
  ],
  'accept round: more connections than kids fill the slots evenly': [
    { startKids: 2, slots: 4 },
    'come 5: unwatch, order 2 x 3, order 1 x 2',
  ],
  'accept round: orders are sent at the end of the turn, after all pending statuses': [
    { startKids: 2 },
    `
      come 2: unwatch, order 2 x 1, order 1 x 1;
      arrive 1 (the poller is not asked while orders are out); 1 accepts 1; 2 accepts 1;
      1 finishes: done 1 1; 2 finishes: done 2 1;
      turn: order 2 x 1 (the turn knows of both, and takes the lastIdle)`,
  ],
  'accept round: a readable event for an unwatched listener is ignored': [
    {},
    'arrive 1: unwatch; readable',
  ],
  'accept round: a backlog of unknown length is accepted one connection at a time': [
    { startKids: 3, isBacklogLengthKnown: [false] },
    'come 5: unwatch, order 3 x 1; 3 accepts 1; turn: order 2 x 1',
  ],
  'accept round: the first kid to come up is ordered for a waiting connection': [
    { startKids: 2 },
    `
      begin; turn: watch, spawn 1; turn: spawn 2; turn; come 1: unwatch; 2 says idle 1: up 2;
      turn: order 2 x 1; 1 says idle 1: up 1; turn`,
  ],
  'accept round: one kid is spawned per turn, and further turns follow while more are needed': [
    { startKids: 3 },
    'begin; turn: watch, spawn 1; turn: spawn 2; turn: spawn 3; turn',
  ],
  'accept round: the pool grows up to maxKids while connections wait': [
    { startKids: 1, maxKids: 3 },
    '1 takes; come 9: spawn 2; turn: spawn 3; turn',
  ],
  'accept round: no kid is spawned while orders to idle kids are open': [
    { startKids: 2, maxKids: 9 },
    'come 9: unwatch, order 2 x 1, order 1 x 1',
  ],
  'accept round: each order is counted, and each turn with orders counts as a round': [
    { startKids: 3 },
    `
      come 2: unwatch, order 3 x 1, order 2 x 1; turn; come 1: order 1 x 1;
      count orders rounds: 3, 2`,
  ],
  "accept round: a failed write of another command does not cancel the kid's open order": [
    { startKids: 1 },
    `
      come 1: unwatch, order 1 x 1; 1 unsent gone; count orders: 1;
      1 dies: lost 0 and 1 of 1, gone 1; count unanswered: 1`,
  ],
  'accept round: a kid that hangs up gets no more orders, and is replaced': [
    { startKids: 2 },
    '2 hangup; turn: spawn 3; come 2: unwatch, order 1 x 1',
  ],
  'accept round: an invalid line kills its kid immediately': [{}, '1 broke: kill 1 for protocol'],
})

t.test('status lines: only a valid line that is observed is reported', async (t) => {
  for (const [isObserved, count, expected] of [
    [true, 1, true],
    [false, 1, false],
    [true, 9, false],
  ] as const) {
    const scenario = Scenario.ready({ startKids: 1 })
    scenario.arriveAndTurn()
    const status = { type: 'accepted', seq: 1, count } as const
    const effects = scenario.dispatch({ type: 'status', kid: 1, status, isObserved })
    t.equal(
      effects.some(({ type }) => type === 'statusReceived'),
      expected,
    )
  }
})
