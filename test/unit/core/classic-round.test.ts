/**
 * Tests the classic round (`maxOrders: 1`, `lateAfter: 'never'`): one order at a time, always
 * awaited.
 */

import t from 'tap'
import { classicRoundSettings, describeOrders, effectTypes, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const readyScenario = (changes = {}) =>
  Scenario.ready({ startKids: 3, ...classicRoundSettings, ...changes })

testScripts({
  'maxOrders 1, lateAfter never: a pending kid gets the order when it comes up': [
    { startKids: 1, ...classicRoundSettings },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      connect 2 clients + turn: unwatch listener0; kid1 sends idle slots=1: up kid1;
      turn: order kid1 to accept 1`,
  ],
  'maxOrders 1, lateAfter never: only one order is open, however many connections wait': [
    { startKids: 3, ...classicRoundSettings },
    `
      connect 3 clients + turn: unwatch listener0, order kid3 to accept 1; connect 3 clients + turn;
      kid3 accepts 1; turn: order kid2 to accept 1; kid2 accepts 1; turn: order kid1 to accept 1`,
  ],
  'maxOrders 1, lateAfter never: an order is never late, so no other kid is ordered before acceptTimeout':
    [
      { startKids: 3, ...classicRoundSettings },
      `
      connect 2 clients + turn: unwatch listener0, order kid3 to accept 1; runFor 999ms;
      kidStates: idle, idle, ordered`,
    ],
  'maxOrders 1, lateAfter never: no other kid is ordered until a killed kid with an open order is reaped':
    [
      { startKids: 3, ...classicRoundSettings },
      `
      connect 1 client + turn: unwatch listener0, order kid3 to accept 1;
      runFor 1000ms: kill kid3 reason="accept timeout", spawn kid4;
      kidStates: idle, idle, killed, pending; runFor 500ms (it may have accepted);
      kid3 dies: lost kid3 connections=0 unanswered=1, gone kid3; counters: unanswered=1;
      turn: order kid2 to accept 1`,
    ],
  'maxOrders 1, lateAfter never: once a draining kid answers its order, another kid is ordered': [
    { startKids: 3, ...classicRoundSettings },
    `
      connect 1 client + turn: unwatch listener0, order kid3 to accept 1;
      kid3 sends leaving reason="tired": leaving kid3 reason="tired"; kid3 accepts 0;
      turn: order kid2 to accept 1, spawn kid4`,
  ],
  'maxOrders 1, lateAfter never: an empty answer moves the order to the next kid, each once per attempt':
    [
      { startKids: 3, ...classicRoundSettings },
      `
      connect 1 client + turn: unwatch listener0, order kid3 to accept 1;
      kidStates: idle, idle, ordered; kid3 accepts 0; turn: order kid2 to accept 1;
      kidStates: idle, ordered, idle; kid2 accepts 0; turn: order kid1 to accept 1;
      kidStates: ordered, idle, idle; kid1 accepts 0; turn;
      kidStates: idle, idle, idle (then the listener backs off);
      runFor 1ms: order kid3 to accept 1`,
    ],
  'maxOrders 1, lateAfter never: with several slots, each order is for one connection and the least loaded kid':
    [
      { startKids: 3, ...classicRoundSettings, slots: 4 },
      `
      connect 4 clients + turn: unwatch listener0, order kid3 to accept 1; kid3 accepts 1;
      turn: order kid2 to accept 1; kid2 accepts 1; turn: order kid1 to accept 1; kid1 accepts 1;
      turn: order kid1 to accept 1; kid1 accepts 1; turn: watch listener0`,
    ],
  'maxOrders 1, lateAfter never: each listener has its own open order': [
    { startKids: 3, ...classicRoundSettings, isBacklogLengthKnown: [true, true] },
    `
      connect 2 clients: unwatch listener0; connect 2 clients to listener1: unwatch listener1;
      turn: order kid3 to accept 1, order kid2 to accept 1 from listener1;
      kidStates: idle, ordered, ordered`,
  ],
})

t.test(
  'maxOrders 1, lateAfter never: a misbehaving or draining kid blocks further orders until it is reaped',
  async (t) => {
    const failures: [string, (scenario: Scenario) => unknown][] = [
      ['nonsense', (scenario) => scenario.receiveLine(3, 'nonsense')],
      ['hangup', (scenario) => scenario.dispatch({ type: 'hangup', kid: 3 })],
      ['leaving', (scenario) => scenario.receiveLine(3, 'leaving tired')],
    ]
    for (const [name, fail] of failures) {
      const scenario = readyScenario()
      scenario.arriveAndTurn()
      fail(scenario)
      t.strictSame(describeOrders(scenario.turn()), [], name)
      scenario.reap(3)
      t.strictSame(describeOrders(scenario.turn()), ['2 x 1'], name)
    }
  },
)

t.test(
  'maxOrders 1, lateAfter never: the listener is watched again only when the backlog is empty and the order answered',
  async (t) => {
    const scenario = readyScenario()
    scenario.arriveAndTurn()
    scenario.backlogs[0] = 0
    t.strictSame(effectTypes(scenario.turn()), [], 'the kid has accepted but not reported it yet')
    scenario.backlogs[0] = 1
    scenario.answerOrder(3, 1)
    t.strictSame(effectTypes(scenario.turn()), ['watch'])
  },
)
