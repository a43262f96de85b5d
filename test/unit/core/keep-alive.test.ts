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
      2 parks 1; pass 1000; 2 says waiting 1; kids: idle, idle; turn: room 2; 2 says waiting 0;
      pass 1000`,
  ],
  'keep-alive `room` notice: is not sent while requests are waiting in the other kids too': [
    { startKids: 2, maxKids: 2 },
    '2 parks 1; 1 parks 2; pass 1000; 1 says waiting 1; 2 says waiting 1; pass 1000',
  ],
  'drain grace: the maxKids limit also applies in a stop with an explicit drainGrace': [
    { startKids: 3, maxKids: 3, pick: 'fair', hasExplicitDrainGrace: true },
    `
      1 parks 1; 2 parks 2; 3 parks 3; resize -1: resized 2; stop: unwatch;
      pass 1: leave 1, leave 2, leave 3, closeListener, unpark 1 too many`,
  ],
  'drain grace: without drainGrace, a stop closes idle connections after 1 s': [
    { startKids: 3, maxKids: 3, pick: 'fair' },
    `
      1 parks 1; 2 parks 2; 1 says leaving tired: leaving 1 tired; pass 1000: spawn 4; 3 serves;
      stop: unwatch;
      turn: leave 2, leave 3, leave 4, closeListener, unpark 1 stop (the first has left a second ago);
      pass 999; pass 1: kill 4 for stop timeout, unpark 2 stop; 3 says park 3 1;
      turn: unpark 3 stop (also one that becomes idle later); pass 1000 (and once)`,
  ],
  'drain grace: an upgrade handover does not shorten it': [
    { startKids: 3, maxKids: 3, pick: 'fair' },
    `
      1 parks 1; 2 parks 2; 1 says leaving tired: leaving 1 tired; pass 1000: spawn 4;
      handOver: leave 2, leave 3, leave 4, unwatch, closeListener;
      pass 1000: kill 4 for stop timeout`,
  ],
  'drain grace: a stop after an upgrade handover shortens it': [
    { startKids: 1, maxKids: 1 },
    '1 parks 1; handOver: leave 1, unwatch, closeListener; pass 1000; stop; turn: unpark 1 stop',
  ],
  'waiting requests: cause a spawn while no kid is idle': [
    { startKids: 1, maxKids: 3 },
    `
      1 parks 1; 1 parks 2; 1 says resume 1 1; 1 says waiting 1; turn: spawn 2;
      pass 100 (one on its way will do for one); 2 says idle 1: up 2; turn;
      pass 5: room 1 (and the kid gets a room notice)`,
  ],
  'waiting requests: cause one spawn per request': [
    { startKids: 1, maxKids: 9 },
    `
      1 parks 1; 1 parks 2; 1 parks 3; 1 says resume 1 1; 1 says waiting 2; turn: spawn 2;
      pass 100: spawn 3`,
  ],
  'waiting requests: cause no spawn once they are no longer waiting': [
    { startKids: 1, maxKids: 3 },
    '1 parks 1; 1 parks 2; 1 says resume 1 1; 1 says waiting 1; 1 says waiting 0; turn',
  ],
  'waiting requests: never cause an order': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; 1 parks 2; 1 parks 3; 1 parks 4; 1 says resume 1 1; 1 says waiting 3; turn;
      1 says park 1 1; pass 1000`,
  ],
  'waiting requests: are reported as an overload if the pool is full': [
    { startKids: 1, maxKids: 1 },
    `
      1 parks 1; 1 parks 2; 1 says resume 1 1; 1 says waiting 1; turn; pass 99;
      pass 1: overloadBegan; 1 says done 1 1: done 1 1; 1 says resume 2 1; turn;
      pass 1000 (but every slot is taken); 1 says done 2 1: done 1 1; turn: overloadEnded 100`,
  ],
  '`pressure` notice: is also sent to kids that have only parked connections': [
    { startKids: 2, maxKids: 2, sendsPressureNotices: true },
    `
      2 parks 1; come 2: unwatch, order 1 x 1, order 2 x 1; 1 accepts 1; 2 says resume 1 1;
      2 accepts 0; 2 says leaving tired: leaving 2 tired; resize -1: resized 1; 2 says park 1 1;
      turn: pressure 1, pressure 2`,
  ],
  'shrinking pool: a kid without parked connections is preferred to one that has been idle longer':
    [
      { startKids: 3, maxKids: 4, minKids: 0, minSpare: 1, maxSpare: 2 },
      '3 parks 1; 2 takes; 2 finishes: done 2 1; pass 21000: watch, leaving 2 retire, leave 2',
    ],
})

testScripts({
  'keep-alive `room` notice: is not sent to a kid with waiting requests while its order is open': [
    { startKids: 2, maxKids: 2, lateAfter: 20 },
    `
      1 says adopted 2; 2 says adopted 1; come: unwatch, order 2 x 1; 2 says waiting 1; pass 19;
      kids: idle, ordered`,
  ],
})

testScripts({
  'stop: idle connections get the whole drainGrace if the user has set it': [
    { startKids: 1, maxKids: 1, hasExplicitDrainGrace: true },
    '1 says adopted 1; stop: unwatch; turn: leave 1, closeListener; pass 5000',
  ],
  'reloadStep 0: does not close the idle connections of a kid that is not being replaced': [
    { startKids: 1, maxKids: 1, reloadStep: 0 },
    '1 says adopted 1; pass 5000',
  ],
})
