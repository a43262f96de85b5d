/**
 * Tests the accept round: which kids are ordered for waiting connections, and what their answers
 * cause.
 */

import t from 'tap'
import { needsBacklogLength } from '../../../src/core/state.js'
import { effectTypes, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

testScripts({
  'accept round: one connection orders exactly one kid': [
    { startKids: 4 },
    `
      connect 1 client: unwatch listener0; turn: order kid4 to accept 1;
      turn (and a second turn orders nobody else)`,
  ],
  'accept round: two connections order two kids, once each': [
    { startKids: 4 },
    `
      connect 2 clients + turn: unwatch listener0, order kid4 to accept 1, order kid3 to accept 1;
      turn`,
  ],
  'accept round: a connection that arrives while orders are open orders another kid immediately': [
    { startKids: 4 },
    `
      connect 2 clients + turn: unwatch listener0, order kid4 to accept 1, order kid3 to accept 1;
      connect 1 client + turn: order kid2 to accept 1`,
  ],
  'accept round: more connections than kids fill the slots evenly': [
    { startKids: 2, slots: 4 },
    'connect 5 clients + turn: unwatch listener0, order kid2 to accept 3, order kid1 to accept 2',
  ],
  'accept round: orders are sent at the end of the turn, after all pending statuses': [
    { startKids: 2 },
    `
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      connect 1 client (the poller is not asked while orders are out); kid1 accepts 1;
      kid2 accepts 1; kid1 finishesConnection: done kid1 count=1;
      kid2 finishesConnection: done kid2 count=1;
      turn: order kid2 to accept 1 (the turn knows of both, and takes the one that became idle last)`,
  ],
  'accept round: a readable event for an unwatched listener is ignored': [
    {},
    'connect 1 client: unwatch listener0; listenerReadable',
  ],
  'accept round: a backlog of unknown length is accepted one connection at a time': [
    { startKids: 3, isBacklogLengthKnown: [false] },
    `
      connect 5 clients + turn: unwatch listener0, order kid3 to accept 1; kid3 accepts 1;
      turn: order kid2 to accept 1`,
  ],
  'accept round: the first kid to come up is ordered for a waiting connection': [
    { startKids: 2 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; turn: spawn kid2; turn;
      connect 1 client + turn: unwatch listener0; kid2 sends idle slots=1: up kid2;
      turn: order kid2 to accept 1; kid1 sends idle slots=1: up kid1; turn`,
  ],
  'accept round: one kid is spawned per turn, and further turns follow while more are needed': [
    { startKids: 3 },
    'startWithoutKids; turn: watch listener0, spawn kid1; turn: spawn kid2; turn: spawn kid3; turn',
  ],
  'accept round: the pool grows up to maxKids while connections wait': [
    { startKids: 1, maxKids: 3 },
    'kid1 acceptsNewClient; connect 9 clients + turn: spawn kid2; turn: spawn kid3; turn',
  ],
  'accept round: no kid is spawned while orders to idle kids are open': [
    { startKids: 2, maxKids: 9 },
    'connect 9 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1',
  ],
  'accept round: each order is counted, and each turn with orders counts as a round': [
    { startKids: 3 },
    `
      connect 2 clients + turn: unwatch listener0, order kid3 to accept 1, order kid2 to accept 1;
      turn; connect 1 client + turn: order kid1 to accept 1; counters: orders=3, rounds=2`,
  ],
  "accept round: a failed write of another command does not cancel the kid's open order": [
    { startKids: 1 },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 commandUnsent pipe=gone; counters: orders=1;
      kid1 dies: lost kid1 connections=0 unanswered=1, gone kid1; counters: unanswered=1`,
  ],
  'accept round: a kid that hangs up gets no more orders, and is replaced': [
    { startKids: 2 },
    `
      kid2 hangsUp; turn: spawn kid3;
      connect 2 clients + turn: unwatch listener0, order kid1 to accept 1`,
  ],
  'accept round: an invalid line kills its kid immediately': [
    {},
    'kid1 violatesProtocol: kill kid1 reason="protocol"',
  ],
})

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
