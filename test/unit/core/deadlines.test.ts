/** Tests the timeouts of kids, orders and connections. */

import { test } from 'tap'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const never = Number.POSITIVE_INFINITY

/** A pool whose only kid has been ordered to accept, and has not answered yet. */
function withOpenOrder(changes = {}): Scenario {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1, ...changes })
  scenario.arriveAndTurn()
  return scenario
}

test('deadlines: an idle server has none', async (t) => {
  const scenario = Scenario.ready()
  scenario.advance(20_000)
  t.equal(scenario.state.nextTurnAt, never)
})

test('deadlines: an order that is answered in time leaves no wakeup behind', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1, connectionTimeout: 60_000 })
  scenario.advance(2_000)
  scenario.arriveAndTurn()
  t.ok(
    scenario.state.nextTurnAt <= scenario.now + 5,
    'a wakeup is scheduled while the order is open',
  )
  scenario.answerOrder(1, 1)
  scenario.turn()
  t.equal(
    scenario.state.nextTurnAt,
    scenario.now + 60_000,
    'the next deadline is the connection timeout',
  )
})

test('deadlines: overdue kids are listed before they are killed, so that their pipes can be read', async (t) => {
  const scenario = withOpenOrder()
  scenario.now += 1_000
  t.strictSame(scenario.overdue(), [1])
  scenario.answerOrder(1, 1)
  t.strictSame(scenario.overdue(), [])
  t.strictSame(ofType(scenario.turn(), 'kill'), [], 'a pending answer saves the kid')
})

test('deadlines: a killed kid is no longer overdue', async (t) => {
  const scenario = withOpenOrder()
  scenario.receiveLine(1, 'nonsense')
  scenario.now += 60_000
  t.strictSame(scenario.overdue(), [])
  t.strictSame(ofType(scenario.turn(), 'kill'), [])
})

testScripts({
  'readyTimeout: a kid that is not up in time is killed': [
    { readyTimeout: 10000 },
    'begin; turn: watch, spawn 1; pass 9999; pass 1: kill 1 for ready timeout',
  ],
  'acceptTimeout: an order is late after lateAfter, and its kid is killed only after acceptTimeout':
    [
      { startKids: 1, maxKids: 1 },
      `
      come 1: unwatch, order 1 x 1; pass 4; kids: ordered; pass 1; kids: late; pass 994;
      pass 1: kill 1 for accept timeout, spawn 2`,
    ],
  'acceptTimeout: a late kid that answers in time is not killed': [
    { startKids: 1, maxKids: 1 },
    'come 1: unwatch, order 1 x 1; pass 999; 1 accepts 1; pass 5000: watch; kids: busy',
  ],
  'connectionTimeout: a one-slot kid is killed when its connection exceeds it': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000 },
    `
      1 takes; 1 says label 1 GET /slow; pass 1999: watch;
      pass 1: kill 1 for connection timeout, spawn 2`,
  ],
  'connectionTimeout: a kid with several slots gets one more second to close the connection itself':
    [
      { startKids: 1, maxKids: 1, connectionTimeout: 2000, slots: 2 },
      '1 takes; pass 2999: watch; pass 1: kill 1 for connection timeout, spawn 2',
    ],
  'connectionTimeout: a connection that finishes in time causes no later kill': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000 },
    '1 takes; pass 1999: watch; 1 finishes: done 1 1; pass 60000',
  ],
  'connectionTimeout: applies to the oldest connection, not the newest': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000, slots: 2 },
    '1 takes; pass 1000: watch; 1 takes; pass 2000: watch, kill 1 for connection timeout, spawn 2',
  ],
  'stopTimeout: a draining kid is killed when it expires': [
    { startKids: 1, maxKids: 1, stopTimeout: 30000, readyTimeout: never },
    `
      1 takes; 1 says leaving tired: leaving 1 tired; pass 29999: watch, spawn 2;
      pass 1: kill 1 for stop timeout`,
  ],
  'closed status pipe: a kid that closed its pipe but keeps running is killed after acceptTimeout':
    [{ startKids: 1 }, '1 hangup; 1 hangup; pass 999: spawn 2; pass 1: kill 1 for closed its pipe'],
  'lateAfter: orders that become late in the same turn double the extra orders only once': [
    { startKids: 4 },
    `
      come 2: unwatch, order 4 x 1, order 3 x 1; pass 5: order 2 x 1, order 1 x 1;
      kids: ordered, ordered, late, late`,
  ],
})

const program = { startKids: 1, maxKids: 1, drainsOnReadyTimeout: true }
const unlimited = { ...program, readyTimeout: never }

testScripts({
  'readyTimeout: an app that exceeds it is asked to exit, and is killed 5 s later': [
    program,
    `
      begin; turn: watch, spawn 1; pass 9999; pass 1: leave 1, tooSlow 1; pass 4999;
      pass 1: kill 1 for ready timeout`,
  ],
  'readyTimeout: an app that has closed its pipe is killed without being asked to exit': [
    program,
    'begin; turn: watch, spawn 1; 1 hangup; pass 1000: kill 1 for closed its pipe',
  ],
  'leaveTimeout: a draining app is killed when it expires, without a second `leave`': [
    program,
    'park: leave 1, unwatch, parked; turn; pass 30000: kill 1 for stop timeout',
  ],
  'hurried start: a kid without readyTimeout gets 10 s from its spawn': [
    unlimited,
    'begin; turn: watch, spawn 1; pass 4000; hurry; pass 5999; pass 1: leave 1, tooSlow 1',
  ],
  'hurried start: an explicit readyTimeout is not shortened': [
    { ...program, readyTimeout: 20_000 },
    'begin; turn: watch, spawn 1; hurry; pass 19999; pass 1: leave 1, tooSlow 1',
  ],
  "connectionTimeout: restarts for each connection of a sequential kid's batch": [
    { startKids: 1, maxKids: 1, slots: 2, isSequential: true, connectionTimeout: 100 },
    `
      come 2: unwatch, order 1 x 2; 1 accepts 2; pass 60: watch; 1 finishes: done 1 1; kids: busy;
      pass 99; pass 1: kill 1 for connection timeout, spawn 2`,
  ],
  'connectionTimeout: a kid that enforces it itself is killed only 1 s later': [
    { startKids: 1, maxKids: 1, kidEnforcesConnectionTimeout: true, connectionTimeout: 100 },
    '1 serves; pass 1099; pass 1: kill 1 for connection timeout, spawn 2',
  ],
})

test('hurried start: a kid that has already been starting for too long times out in the next turn', async (t) => {
  const scenario = new Scenario(unlimited)
  scenario.turn()
  scenario.advance(20_000)
  scenario.dispatch({ type: 'reloadQueued' })
  t.equal(scenario.state.nextTurnAt, scenario.now)
  t.match(ofType(scenario.turn(), 'tooSlow'), [{ detail: 'did not start within 20000 ms' }])
})

test('findOverdueKids: includes a kid from the exact time of its deadline', async (t) => {
  const scenario = withOpenOrder({ lateAfter: never })
  scenario.now += 999
  t.strictSame(scenario.overdue(), [])
  scenario.now += 1
  t.strictSame(scenario.overdue(), [1])
})
