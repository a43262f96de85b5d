/**
 * Tests the classic round (`maxOrders: 1`, `lateAfter: 'never'`): one order at a time, always
 * awaited.
 */

import t from 'tap'
import { classicRoundSettings, describeOrders, effectTypes, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const readyScenario = (changes = {}) =>
  Scenario.ready({ startKids: 3, ...classicRoundSettings, ...changes })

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

testScripts({
  'maxOrders 1, lateAfter never: only one order is open, however many connections wait': [
    { startKids: 3, ...classicRoundSettings },
    `
      come 3: unwatch, order 3 x 1; come 3; 3 accepts 1; turn: order 2 x 1; 2 accepts 1;
      turn: order 1 x 1`,
  ],
  'maxOrders 1, lateAfter never: an order is never late, so no other kid is ordered before acceptTimeout':
    [
      { startKids: 3, ...classicRoundSettings },
      'come 2: unwatch, order 3 x 1; pass 999; kids: idle, idle, ordered',
    ],
  'maxOrders 1, lateAfter never: no other kid is ordered until a killed kid with an open order is reaped':
    [
      { startKids: 3, ...classicRoundSettings },
      `
      come 1: unwatch, order 3 x 1; pass 1000: kill 3 for accept timeout, spawn 4;
      kids: idle, idle, killed, pending; pass 500 (it may have accepted);
      3 dies: lost 0 and 1 of 3, gone 3; count unanswered: 1; turn: order 2 x 1`,
    ],
  'maxOrders 1, lateAfter never: once a draining kid answers its order, another kid is ordered': [
    { startKids: 3, ...classicRoundSettings },
    `
      come 1: unwatch, order 3 x 1; 3 says leaving tired: leaving 3 tired; 3 accepts 0;
      turn: order 2 x 1, spawn 4`,
  ],
  'maxOrders 1, lateAfter never: an empty answer moves the order to the next kid, each once per attempt':
    [
      { startKids: 3, ...classicRoundSettings },
      `
      come 1: unwatch, order 3 x 1; kids: idle, idle, ordered; 3 accepts 0; turn: order 2 x 1;
      kids: idle, ordered, idle; 2 accepts 0; turn: order 1 x 1; kids: ordered, idle, idle;
      1 accepts 0; turn; kids: idle, idle, idle (then the listener backs off); pass 1: order 3 x 1`,
    ],
  'maxOrders 1, lateAfter never: with several slots, each order is for one connection and the least loaded kid':
    [
      { startKids: 3, ...classicRoundSettings, slots: 4 },
      `
      come 4: unwatch, order 3 x 1; 3 accepts 1; turn: order 2 x 1; 2 accepts 1;
      turn: order 1 x 1; 1 accepts 1; turn: order 1 x 1; 1 accepts 1; turn: watch`,
    ],
  'maxOrders 1, lateAfter never: a pending kid gets the order when it comes up': [
    { startKids: 1, ...classicRoundSettings },
    'begin; turn: watch, spawn 1; come 2: unwatch; 1 says idle 1: up 1; turn: order 1 x 1',
  ],
  'maxOrders 1, lateAfter never: each listener has its own open order': [
    { startKids: 3, ...classicRoundSettings, isBacklogLengthKnown: [true, true] },
    `
      arrive 2: unwatch; arrive 2 at 1: unwatch 1; turn: order 3 x 1, order 2 x 1 of 1;
      kids: idle, ordered, ordered`,
  ],
})
