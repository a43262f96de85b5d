/** Tests when an overload is reported, when it ends, and which connections are shed. */

import t from 'tap'
import type { Effect } from '../../../src/core/events.js'
import { totalOverloadMs } from '../../../src/core/listeners/overload.js'
import { effectTypes, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/** One busy one-slot kid, with `waiting` more connections in the backlog. */
function saturatedPool(waitingCount: number, changes = {}): Scenario {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1, ...changes })
  scenario.arriveAndTurn()
  scenario.answerOrder(1, 1)
  scenario.turn()
  scenario.arriveAndTurn(waitingCount)
  return scenario
}

t.test('graceful overload: the listener is not watched, and no kid is ordered', async (t) => {
  const scenario = saturatedPool(50)
  t.notOk(scenario.listener().watched)
  t.strictSame(effectTypes(scenario.turn()), [])
  scenario.advance(50)
  t.equal(
    scenario.state.nextTurnAt,
    scenario.now + 50,
    'the only wakeup is for reporting the overload',
  )
})

t.test(
  '`pressure` notice: a silent kid gets at most 100, and more after its next status',
  async (t) => {
    const scenario = Scenario.ready({ startKids: 2, maxKids: 2, sendsPressureNotices: true })
    scenario.arriveAndTurn(2)
    scenario.answerOrder(1, 1)
    scenario.answerOrder(2, 1)
    const pressed = new Map<number, number>()
    const overloads = (times: number) => {
      for (let i = 0; i < times; i++) {
        const effects = [...scenario.arriveAndTurn(), ...scenario.advance(10)]
        for (const { kid } of ofType(effects, 'pressure')) {
          pressed.set(kid, (pressed.get(kid) ?? 0) + 1)
        }
        scenario.finishConnection(2)
        scenario.turn()
        scenario.answerOrder(2, 1)
        scenario.turn()
      }
    }
    overloads(150)
    t.strictSame(
      [...pressed],
      [
        [1, 100],
        [2, 150],
      ],
    )
    scenario.receiveLine(1, `label ${scenario.kid(1).activeBatches[0]?.seq} at work`)
    overloads(1)
    t.equal(pressed.get(1), 101)
  },
)

t.test('overload: if it recurs within a second, it is not reported again', async (t) => {
  const scenario = saturatedPool(1)
  scenario.advance(100)
  scenario.finishConnection(1)
  scenario.turn()
  scenario.answerOrder(1, 1)
  scenario.advance(500)
  t.strictSame(effectTypes(scenario.arriveAndTurn()), ['unwatch'])
  t.strictSame(effectTypes(scenario.advance(900)), [])
  t.equal(
    totalOverloadMs(scenario.state, scenario.now),
    1_000,
    'the gaps do not count as overload time',
  )
})

t.test('overload: ends with every way to stop serving, if its start was reported', async (t) => {
  const endings: Record<string, (scenario: Scenario) => Effect[]> = {
    'graceful stop': (scenario) => {
      scenario.stop()
      scenario.finishConnection(1)
      scenario.turn()
      scenario.answerOrder(1, 1)
      return scenario.turn()
    },
    'quick stop': (scenario) => scenario.stop(false),
    park: (scenario) => scenario.dispatch({ type: 'park' }),
    upgrade: (scenario) => scenario.dispatch({ type: 'handOver' }),
  }
  for (const [name, end] of Object.entries(endings)) {
    for (const [waitedMs, reportCount] of [
      [99, 0],
      [100, 1],
    ] as const) {
      const scenario = saturatedPool(1)
      t.equal(ofType(scenario.advance(waitedMs), 'overloadBegan').length, reportCount)
      t.equal(ofType(end(scenario), 'overloadEnded').length, reportCount, name)
      const { state, now } = scenario
      t.equal(totalOverloadMs(state, now + 1_000), totalOverloadMs(state, now), 'the clock stops')
    }
  }
})

testScripts({
  "abrupt overload: a late kid's free slot saves one connection of all listeners together": [
    { startKids: 1, maxKids: 1, overload: 'abrupt', isBacklogLengthKnown: [true, true] },
    `
      come 1: unwatch, order 1 x 1; pass 100; arrive 1;
      come 2 of 1: unwatch 1, overloadBegan, shedConnections 2, shedConnections 1 1`,
  ],
  'overload: is reported once, after 100 ms': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; come 1: unwatch; 1 says label 1 GET /slow; pass 99; pass 1: overloadBegan;
      pass 10000 (once)`,
  ],
  '`pressure` notice: is sent immediately, once per overload period': [
    { startKids: 2, maxKids: 2, slots: 2, sendsPressureNotices: true },
    `
      come 4: unwatch, order 2 x 2, order 1 x 2; 1 accepts 2; 2 accepts 2; turn: watch;
      come 1: unwatch, pressure 1, pressure 2; pass 1000: overloadBegan (once);
      2 finishes: done 2 1; turn: order 2 x 1; 2 accepts 1; turn: watch; pass 1;
      come 1: unwatch, pressure 1, pressure 2 (and again when it comes back);
      1 finishes: done 1 1; turn: order 1 x 1; 1 accepts 1; turn: watch;
      come 1: unwatch (but not within a moment); pass 10: pressure 1, pressure 2`,
  ],
  '`pressure` notice: is not sent to kids that cannot park connections': [
    { startKids: 1, maxKids: 1 },
    '1 serves; come 1: unwatch; pass 1000: overloadBegan',
  ],
  'overload: one shorter than 100 ms is not reported': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; come 1: unwatch; pass 99; 1 finishes: done 1 1; turn: order 1 x 1; 1 accepts 1;
      pass 5000: watch`,
  ],
  'overload: ends after a second without unserved connections': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; come 1: unwatch; pass 100: overloadBegan; 1 finishes: done 1 1; turn: order 1 x 1;
      1 accepts 1; pass 999: watch; pass 1: overloadEnded 100`,
  ],
  'overload: does not end while all slots are taken, even if the backlog was shed': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      1 takes; come 1: overloadBegan, shedConnections 1; shed 1: shed 1; turn: watch; pass 10000;
      1 finishes: done 1 1; turn: overloadEnded 0 (but once one is free)`,
  ],
  'overload: is reported when all five kids hold a connection and another one waits': [
    { startKids: 5, maxKids: 5 },
    `
      come 1: unwatch, order 5 x 1; pass 1; 5 accepts 1; pass 1: watch;
      come 1: unwatch, order 4 x 1; pass 1; 4 accepts 1; pass 1: watch;
      come 1: unwatch, order 3 x 1; pass 1; 3 accepts 1; pass 1: watch;
      come 1: unwatch, order 2 x 1; pass 1; 2 accepts 1; pass 1: watch;
      come 1: unwatch, order 1 x 1; pass 1; 1 accepts 1; pass 1: watch; come 1: unwatch;
      pass 100: overloadBegan`,
  ],
  'abrupt overload: is reported immediately, and sheds exactly the waiting connections': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    '1 serves; come 5: unwatch, overloadBegan, shedConnections 5; shed 5: shed 5; turn: watch',
  ],
  'abrupt overload: backs off if the backlog looks non-empty but nothing can be shed': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      1 serves; come 5: unwatch, overloadBegan, shedConnections 5; shed 0; turn; pass 1: shedConnections 5;
      turn: shedConnections 5 (it tries a millisecond later)`,
  ],
  'abrupt overload: sheds a bounded batch per turn, and schedules another turn': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      1 serves; come 74: unwatch, overloadBegan, shedConnections 64; shed 64: shed 64; turn: shedConnections 10;
      shed 10: shed 10`,
  ],
  'abrupt overload: sheds nothing while a kid is idle, ordered, starting or can be spawned': [
    { startKids: 1, maxKids: 2, overload: 'abrupt' },
    `
      begin; turn: watch, spawn 1; come 9: unwatch; kids: pending; 1 says idle 1: up 1;
      come 9: order 1 x 1; 1 accepts 1; turn: spawn 2; turn (pending); 2 says idle 1: up 2;
      turn: order 2 x 1; 2 accepts 1; turn: overloadBegan, shedConnections 16`,
  ],
  'abrupt overload: spares as many waiting connections as late kids have free slots': [
    { startKids: 1, maxKids: 1, slots: 4, overload: 'abrupt' },
    `
      come 1: unwatch, order 1 x 1; pass 5; come 3 (four wait and four slots are there);
      come 2: overloadBegan, shedConnections 2`,
  ],
  'abrupt overload: EMFILE while shedding makes the listener back off': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      1 serves; come 5: unwatch, overloadBegan, shedConnections 5;
      shed 2 EMFILE: shed 2, listenerBackoff EMFILE; pass 99; pass 1: shedConnections 3`,
  ],
})

testScripts({
  '`pressure` notice: goes only to living kids with connections': [
    { startKids: 3, maxKids: 3, sendsPressureNotices: true, lateAfter: Number.POSITIVE_INFINITY },
    `
      1 says leaving tired: leaving 1 tired; 2 says adopted 1; 2 kill: kill 2 for asked;
      resize -1: resized 2; resize -1: resized 1; come 2: unwatch, order 3 x 1; 3 accepts 1;
      turn: pressure 3`,
  ],
})
