/**
 * Tests the parent's keep-alive policy: `room` notices, the drain grace period, pool growth and
 * overload.
 */

import { test } from 'tap'
import { effectTypes, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

type Effects = ReturnType<Scenario['turn']>

const roomNotices = (effects: Effects) => ofType(effects, 'room').map(({ kid }) => kid)

/** Has a kid accept one more connection and park it. Returns the order number. */
function park(scenario: Scenario, kid: number): number {
  scenario.arriveAndTurn()
  const { order } = scenario.kid(kid)
  if (order === undefined) throw new Error(`kid ${kid} was not chosen`)
  scenario.answerOrder(kid, 1)
  scenario.receiveLine(kid, `park ${order.seq} 1`)
  scenario.turn()
  return order.seq
}

/**
 * One-slot kids, of which the last has two connections, one of them resumed. The others are idle.
 */
function fullBesideIdle(startKids = 2, changes = {}): Scenario {
  const scenario = Scenario.ready({ startKids, maxKids: startKids, ...changes })
  const kid = startKids
  park(scenario, kid)
  // Add the second connection by hand, because the core would choose a kid with fewer parked ones.
  const otherKid = scenario.kid(kid)
  otherKid.parked++
  scenario.counters.accepted++
  scenario.advance(1_000)
  scenario.receiveLine(kid, 'resume 1 1')
  scenario.turn()
  return scenario
}

test('keep-alive `room` notice: is sent to a full kid after another has been idle for 5 ms, not before', async (t) => {
  const scenario = fullBesideIdle()
  t.strictSame(roomNotices(scenario.advance(4)), [])
  t.strictSame(roomNotices(scenario.advance(1)), [2])
})

test('keep-alive `room` notice: is repeated every 100 ms while the imbalance lasts', async (t) => {
  const scenario = fullBesideIdle()
  t.strictSame(roomNotices(scenario.advance(5)), [2])
  t.strictSame(roomNotices(scenario.advance(99)), [])
  t.strictSame(roomNotices(scenario.advance(1)), [2])
  t.strictSame(roomNotices(scenario.advance(1_000)), new Array(10).fill(2))
})

test('keep-alive `room` notice: a silent kid gets at most 100 notices', async (t) => {
  const scenario = fullBesideIdle()
  t.equal(roomNotices(scenario.advance(600_000)).length, 100, 'more notices would fill its pipe')
  scenario.receiveLine(2, 'label 1 at work')
  t.strictSame(roomNotices(scenario.turn()), [2], 'any status line resets the limit')
})

test('keep-alive `room` notice: is repeated after 100 ms even if the kid was briefly idle in between', async (t) => {
  const scenario = fullBesideIdle()
  scenario.advance(5)
  for (let i = 1; i <= 9; i++) {
    scenario.advance(10)
    scenario.receiveLine(2, 'park 1 1')
    scenario.receiveLine(2, 'resume 1 1')
    t.strictSame(roomNotices(scenario.turn()), [], 'within the 100 ms')
  }
  t.strictSame(roomNotices(scenario.advance(9)), [])
  t.strictSame(roomNotices(scenario.advance(1)), [2])
})

test('keep-alive `room` notice: is not sent while the other kid has been idle for less than 5 ms', async (t) => {
  const scenario = fullBesideIdle()
  for (let i = 1; i <= 9; i++) {
    scenario.arriveAndTurn()
    t.strictSame(roomNotices(scenario.advance(3)), [])
    scenario.answerOrder(1, 1)
    scenario.turn()
    scenario.finishConnection(1)
    t.strictSame(roomNotices(scenario.advance(4)), [])
  }
  t.strictSame(roomNotices(scenario.advance(1)), [2])
})

test('keep-alive `room` notice: is not sent while no kid is idle', async (t) => {
  const scenario = fullBesideIdle()
  scenario.arriveAndTurn()
  scenario.answerOrder(1, 1)
  t.strictSame(roomNotices(scenario.advance(10_000)), [])
  t.equal(scenario.state.nextTurnAt, Number.POSITIVE_INFINITY, 'no wakeup is scheduled for it')
  scenario.finishConnection(1)
  scenario.turn()
  t.strictSame(roomNotices(scenario.advance(5)), [2])
})

test('keep-alive `room` notice: is not sent if the only idle kid is marked for replacement', async (t) => {
  const scenario = fullBesideIdle()
  scenario.dispatch({ type: 'recycle', kid: 1, reason: 'maxRss: 300 MB' })
  scenario.turn()
  scenario.reap(3)
  t.strictSame(scenario.states(), ['idle', 'busy'])
  t.strictSame(roomNotices(scenario.advance(50)), [])
})

test('keep-alive `room` notice: is not sent to a kid without parked connections', async (t) => {
  const scenario = fullBesideIdle()
  scenario.receiveLine(2, 'done 0 1')
  t.strictSame(roomNotices(scenario.advance(1_000)), [])
})

test('keep-alive `room` notice: is sent immediately on `waiting` if another kid has been idle for 5 ms', async (t) => {
  const scenario = fullBesideIdle()
  t.strictSame(roomNotices(scenario.turn()), [])
  scenario.receiveLine(2, 'waiting 1')
  t.strictSame(roomNotices(scenario.turn()), [2])
})

test('keep-alive `room` notice: is not sent during a stop', async (t) => {
  const scenario = fullBesideIdle()
  scenario.stop()
  t.strictSame(roomNotices(scenario.advance(1_000)), [])
})

test('keep-alive `room` notice: each full kid has its own schedule of notices', async (t) => {
  const scenario = Scenario.ready({ startKids: 3, maxKids: 3, pick: 'fair' })
  for (const kid of [1, 2]) {
    park(scenario, kid)
    scenario.kid(kid).parked++
    scenario.counters.accepted++
  }
  scenario.advance(1_000)
  scenario.receiveLine(1, 'resume 1 1')
  scenario.turn()
  t.strictSame(roomNotices(scenario.advance(5)), [1])
  scenario.advance(10)
  scenario.receiveLine(2, 'resume 2 1')
  scenario.turn()
  t.strictSame(roomNotices(scenario.advance(4)), [])
  t.strictSame(roomNotices(scenario.advance(1)), [2])
  t.strictSame(roomNotices(scenario.advance(85)), [1], 'the first kid keeps its own schedule')
})

/** One-slot kids that are all draining, each with one parked connection. */
function leavingWithParked(count: number, maxKids: number): Scenario {
  const scenario = Scenario.ready({ startKids: count, maxKids: count, pick: 'fair' })
  for (let kid = 1; kid <= count; kid++) park(scenario, kid)
  scenario.state.settings = { ...scenario.state.settings, maxKids, minKids: maxKids }
  for (let kid = 1; kid <= count; kid++) scenario.receiveLine(kid, 'leaving tired')
  return scenario
}

const unparkedKids = (effects: Effects) => ofType(effects, 'unpark').map(({ kid }) => kid)

test('drain grace: up to maxKids draining kids may keep parked connections', async (t) => {
  t.strictSame(unparkedKids(leavingWithParked(3, 3).advance(1_000)), [])
})

test('drain grace: beyond maxKids, the oldest draining kids are sent `unpark` once', async (t) => {
  const scenario = leavingWithParked(5, 2)
  t.strictSame(unparkedKids(scenario.turn()), [1, 2, 3])
  t.strictSame(unparkedKids(scenario.advance(1_000)), [])
})

test("drain grace: a draining kid's parked connections are not closed while it has requests", async (t) => {
  const scenario = leavingWithParked(3, 2)
  scenario.receiveLine(1, 'waiting 1')
  t.strictSame(unparkedKids(scenario.turn()), [], 'a request is waiting in the kid')
  scenario.receiveLine(1, 'resume 1 1')
  t.strictSame(unparkedKids(scenario.turn()), [], 'the request is being served')
  scenario.receiveLine(1, 'park 1 1')
  t.strictSame(unparkedKids(scenario.turn()), [1])
})

/** One full one-slot kid, with `waiting` requests queued in it. */
function withWaitingRequests(waitingCount: number, changes = {}): Scenario {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1, ...changes })
  for (let i = 0; i < waitingCount + 1; i++) park(scenario, 1)
  scenario.receiveLine(1, 'resume 1 1')
  scenario.receiveLine(1, `waiting ${waitingCount}`)
  return scenario
}

test('waiting requests: abrupt overload sheds no extra connections because of them', async (t) => {
  const scenario = withWaitingRequests(5, { overload: 'abrupt' })
  t.strictSame(effectTypes(scenario.turn()), ['overloadBegan'])
  t.strictSame(ofType(scenario.arriveAndTurn(1), 'shedConnections'), [
    { type: 'shedConnections', listener: 0, count: 1 },
  ])
})

test('keep-alive `room` notice: is not sent to a kid with a free slot, even if it has a standing order', async (t) => {
  const scenario = Scenario.ready({ startKids: 2, maxKids: 2 }, ' next')
  park(scenario, 2)
  t.match(ofType(scenario.arriveAndTurn(8), 'order'), [{ kid: 1 }, { kid: 2, isStanding: true }])
  scenario.answerOrder(1, 1)
  scenario.finishConnection(1)
  // The remaining clients disconnect.
  scenario.backlogs[0] = 0
  t.strictSame(roomNotices(scenario.advance(5)), [])
})

testScripts({
  'keep-alive `room` notice: goes to a kid whose requests waited while it was blocked': [
    { startKids: 2, maxKids: 2 },
    `
      kid2 acceptsAndParksNewClient seq=1; runFor 1000ms; kid2 sends waiting count=1;
      kidStates: idle, idle; turn: send roomInOtherKids to kid2; kid2 sends waiting count=0;
      runFor 1000ms`,
  ],
  'keep-alive `room` notice: is not sent while requests are waiting in the other kids too': [
    { startKids: 2, maxKids: 2 },
    `
      kid2 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2; runFor 1000ms;
      kid1 sends waiting count=1; kid2 sends waiting count=1; runFor 1000ms`,
  ],
  'drain grace: the maxKids limit also applies in a stop with an explicit drainGrace': [
    { startKids: 3, maxKids: 3, pick: 'fair', waitsFullDrainGrace: true },
    `
      kid1 acceptsAndParksNewClient seq=1; kid2 acceptsAndParksNewClient seq=2;
      kid3 acceptsAndParksNewClient seq=3; resize by=-1: resized maxKids=2;
      gracefulStop: unwatch listener0;
      runFor 1ms: send leave to kid1, send leave to kid2, send leave to kid3, close listener0,
        send closeParked to kid1 reason="too many"`,
  ],
  'drain grace: without drainGrace, a stop closes idle connections after 1 s': [
    { startKids: 3, maxKids: 3, pick: 'fair' },
    `
      kid1 acceptsAndParksNewClient seq=1; kid2 acceptsAndParksNewClient seq=2;
      kid1 sends leaving reason="tired": leaving kid1 reason="tired"; runFor 1000ms: spawn kid4;
      kid3 acceptsNewClient; turn: watch listener0; gracefulStop: unwatch listener0;
      turn: send leave to kid2, send leave to kid3, send leave to kid4, close listener0,
        send closeParked to kid1 reason="stop" (the first has left a second ago);
      runFor 999ms;
      runFor 1ms: kill kid4 reason="stop timeout", send closeParked to kid2 reason="stop";
      kid3 sends park seq=3 count=1;
      turn: send closeParked to kid3 reason="stop" (also one that becomes idle later);
      runFor 1000ms (and once)`,
  ],
  'drain grace: an upgrade handover does not shorten it': [
    { startKids: 3, maxKids: 3, pick: 'fair' },
    `
      kid1 acceptsAndParksNewClient seq=1; kid2 acceptsAndParksNewClient seq=2;
      kid1 sends leaving reason="tired": leaving kid1 reason="tired"; runFor 1000ms: spawn kid4;
      handOverToNewParent: send leave to kid2, send leave to kid3, send leave to kid4,
        unwatch listener0, close listener0;
      runFor 1000ms: kill kid4 reason="stop timeout"`,
  ],
  'drain grace: a stop after an upgrade handover shortens it': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1;
      handOverToNewParent: send leave to kid1, unwatch listener0, close listener0; runFor 1000ms;
      gracefulStop; turn: send closeParked to kid1 reason="stop"`,
  ],
  'waiting requests: cause a spawn while no kid is idle': [
    { startKids: 1, maxKids: 3 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2;
      kid1 sends resume seq=1 count=1; kid1 sends waiting count=1; turn: spawn kid2;
      runFor 100ms (one on its way will do for one); kid2 sends idle slots=1: up kid2; turn;
      runFor 5ms: send roomInOtherKids to kid1 (and the kid gets a room notice)`,
  ],
  'waiting requests: cause one spawn per request': [
    { startKids: 1, maxKids: 9 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2;
      kid1 acceptsAndParksNewClient seq=3; kid1 sends resume seq=1 count=1;
      kid1 sends waiting count=2; turn: spawn kid2; runFor 100ms: spawn kid3`,
  ],
  'waiting requests: cause no spawn once they are no longer waiting': [
    { startKids: 1, maxKids: 3 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2;
      kid1 sends resume seq=1 count=1; kid1 sends waiting count=1; kid1 sends waiting count=0;
      turn`,
  ],
  'waiting requests: never cause an order': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2;
      kid1 acceptsAndParksNewClient seq=3; kid1 acceptsAndParksNewClient seq=4;
      kid1 sends resume seq=1 count=1; kid1 sends waiting count=3; turn;
      kid1 sends park seq=1 count=1; runFor 1000ms`,
  ],
  'waiting requests: are reported as an overload if the pool is full': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsAndParksNewClient seq=1; kid1 acceptsAndParksNewClient seq=2;
      kid1 sends resume seq=1 count=1; kid1 sends waiting count=1; turn; runFor 99ms;
      runFor 1ms: overloadBegan; kid1 sends done seq=1 count=1: done kid1 count=1;
      kid1 sends resume seq=2 count=1; turn; runFor 1000ms (but every slot is taken);
      kid1 sends done seq=2 count=1: done kid1 count=1; turn: overloadEnded lasted=100ms`,
  ],
  '`pressure` notice: is also sent to kids that have only parked connections': [
    { startKids: 2, maxKids: 2, sendsPressureNotices: true },
    `
      kid2 acceptsAndParksNewClient seq=1;
      connect 2 clients + turn: unwatch listener0, order kid1 to accept 1, order kid2 to accept 1;
      kid1 accepts 1; kid2 sends resume seq=1 count=1; kid2 accepts 0;
      kid2 sends leaving reason="tired": leaving kid2 reason="tired";
      resize by=-1: resized maxKids=1; kid2 sends park seq=1 count=1;
      turn: send closeSomeParked to kid1, send closeSomeParked to kid2`,
  ],
  'shrinking pool: a kid without parked connections is preferred to one that has been idle longer':
    [
      { startKids: 3, maxKids: 4, minKids: 0, minSpare: 1, maxSpare: 2 },
      `
      kid3 acceptsAndParksNewClient seq=1; kid2 acceptsNewClient;
      kid2 finishesConnection: done kid2 count=1;
      runFor 21000ms: watch listener0, leaving kid2 reason="retire", send leave to kid2`,
    ],
})

testScripts({
  'keep-alive `room` notice: is not sent to a kid with waiting requests while its order is open': [
    { startKids: 2, maxKids: 2, lateAfter: 20 },
    `
      kid1 sends adopted count=2; kid2 sends adopted count=1;
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      kid2 sends waiting count=1; runFor 19ms; kidStates: idle, ordered`,
  ],
})

testScripts({
  'stop: idle connections get the whole drainGrace if the user has set it': [
    { startKids: 1, maxKids: 1, waitsFullDrainGrace: true },
    `
      kid1 sends adopted count=1; gracefulStop: unwatch listener0;
      turn: send leave to kid1, close listener0; runFor 5000ms`,
  ],
  'reloadStep 0: does not close the idle connections of a kid that is not being replaced': [
    { startKids: 1, maxKids: 1, reloadStep: 0 },
    'kid1 sends adopted count=1; runFor 5000ms',
  ],
})
