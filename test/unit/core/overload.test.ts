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

testScripts({
  'abrupt overload: is reported immediately, and sheds exactly the waiting connections': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      kid1 acceptsNewClient; turn: watch listener0;
      connect 5 clients + turn: unwatch listener0, overloadBegan, shedConnections count=5;
      parentHasShed count=5: shed count=5; turn: watch listener0`,
  ],
})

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
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1; runFor 100ms;
      connect 1 client;
      connect 2 clients to listener1 + turn: unwatch listener1, overloadBegan,
        shedConnections count=2, shedConnections listener1 count=1`,
  ],
  'overload: is reported once, after 100 ms': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsNewClient; turn: watch listener0; connect 1 client + turn: unwatch listener0;
      kid1 sends label seq=1 text="GET /slow"; runFor 99ms; runFor 1ms: overloadBegan;
      runFor 10000ms (once)`,
  ],
  '`pressure` notice: is sent immediately, once per overload period': [
    { startKids: 2, maxKids: 2, slots: 2, sendsPressureNotices: true },
    `
      connect 4 clients + turn: unwatch listener0, order kid2 to accept 2, order kid1 to accept 2;
      kid1 accepts 2; kid2 accepts 2; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, send closeSomeParked to kid1,
        send closeSomeParked to kid2;
      runFor 1000ms: overloadBegan (once); kid2 finishesConnection: done kid2 count=1;
      turn: order kid2 to accept 1; kid2 accepts 1; turn: watch listener0; runFor 1ms;
      connect 1 client + turn: unwatch listener0, send closeSomeParked to kid1,
        send closeSomeParked to kid2 (and again when it comes back);
      kid1 finishesConnection: done kid1 count=1; turn: order kid1 to accept 1; kid1 accepts 1;
      turn: watch listener0; connect 1 client + turn: unwatch listener0 (but not within a moment);
      runFor 10ms: send closeSomeParked to kid1, send closeSomeParked to kid2`,
  ],
  '`pressure` notice: is not sent to kids that cannot park connections': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsNewClient; turn: watch listener0; connect 1 client + turn: unwatch listener0;
      runFor 1000ms: overloadBegan`,
  ],
  'overload: one shorter than 100 ms is not reported': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsNewClient; turn: watch listener0; connect 1 client + turn: unwatch listener0;
      runFor 99ms; kid1 finishesConnection: done kid1 count=1; turn: order kid1 to accept 1;
      kid1 accepts 1; runFor 5000ms: watch listener0`,
  ],
  'overload: ends after a second without unserved connections': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsNewClient; turn: watch listener0; connect 1 client + turn: unwatch listener0;
      runFor 100ms: overloadBegan; kid1 finishesConnection: done kid1 count=1;
      turn: order kid1 to accept 1; kid1 accepts 1; runFor 999ms: watch listener0;
      runFor 1ms: overloadEnded lasted=100ms`,
  ],
  'overload: does not end while all slots are taken, even if the backlog was shed': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      kid1 acceptsNewClient; connect 1 client + turn: overloadBegan, shedConnections count=1;
      parentHasShed count=1: shed count=1; turn: watch listener0; runFor 10000ms;
      kid1 finishesConnection: done kid1 count=1;
      turn: overloadEnded lasted=0ms (but once one is free)`,
  ],
  'overload: is reported when all five kids hold a connection and another one waits': [
    { startKids: 5, maxKids: 5 },
    `
      connect 1 client + turn: unwatch listener0, order kid5 to accept 1; runFor 1ms;
      kid5 accepts 1; runFor 1ms: watch listener0;
      connect 1 client + turn: unwatch listener0, order kid4 to accept 1; runFor 1ms;
      kid4 accepts 1; runFor 1ms: watch listener0;
      connect 1 client + turn: unwatch listener0, order kid3 to accept 1; runFor 1ms;
      kid3 accepts 1; runFor 1ms: watch listener0;
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1; runFor 1ms;
      kid2 accepts 1; runFor 1ms: watch listener0;
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1; runFor 1ms;
      kid1 accepts 1; runFor 1ms: watch listener0; connect 1 client + turn: unwatch listener0;
      runFor 100ms: overloadBegan`,
  ],
  'abrupt overload: backs off if the backlog looks non-empty but nothing can be shed': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      kid1 acceptsNewClient; turn: watch listener0;
      connect 5 clients + turn: unwatch listener0, overloadBegan, shedConnections count=5;
      parentHasShed count=0; turn; runFor 1ms: shedConnections count=5;
      turn: shedConnections count=5 (it tries a millisecond later)`,
  ],
  'abrupt overload: sheds a bounded batch per turn, and schedules another turn': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      kid1 acceptsNewClient; turn: watch listener0;
      connect 74 clients + turn: unwatch listener0, overloadBegan, shedConnections count=64;
      parentHasShed count=64: shed count=64; turn: shedConnections count=10;
      parentHasShed count=10: shed count=10`,
  ],
  'abrupt overload: sheds nothing while a kid is idle, ordered, starting or can be spawned': [
    { startKids: 1, maxKids: 2, overload: 'abrupt' },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      connect 9 clients + turn: unwatch listener0; kidStates: pending;
      kid1 sends idle slots=1: up kid1; connect 9 clients + turn: order kid1 to accept 1;
      kid1 accepts 1; turn: spawn kid2; turn (pending); kid2 sends idle slots=1: up kid2;
      turn: order kid2 to accept 1; kid2 accepts 1; turn: overloadBegan, shedConnections count=16`,
  ],
  'abrupt overload: spares as many waiting connections as late kids have free slots': [
    { startKids: 1, maxKids: 1, slots: 4, overload: 'abrupt' },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1; runFor 5ms;
      connect 3 clients + turn (four wait and four slots are there);
      connect 2 clients + turn: overloadBegan, shedConnections count=2`,
  ],
  'abrupt overload: EMFILE while shedding makes the listener back off': [
    { startKids: 1, maxKids: 1, overload: 'abrupt' },
    `
      kid1 acceptsNewClient; turn: watch listener0;
      connect 5 clients + turn: unwatch listener0, overloadBegan, shedConnections count=5;
      parentHasShed count=2 code=EMFILE: shed count=2, listenerBackoff code=EMFILE; runFor 99ms;
      runFor 1ms: shedConnections count=3`,
  ],
})

testScripts({
  '`pressure` notice: goes only to living kids with connections': [
    { startKids: 3, maxKids: 3, sendsPressureNotices: true, lateAfter: Number.POSITIVE_INFINITY },
    `
      kid1 sends leaving reason="tired": leaving kid1 reason="tired"; kid2 sends adopted count=1;
      kid2 killRequested: kill kid2 reason="asked"; resize by=-1: resized maxKids=2;
      resize by=-1: resized maxKids=1;
      connect 2 clients + turn: unwatch listener0, order kid3 to accept 1; kid3 accepts 1;
      turn: send closeSomeParked to kid3`,
  ],
})
