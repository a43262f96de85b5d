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

testScripts({
  'acceptTimeout: an order is late after lateAfter, and its kid is killed only after acceptTimeout':
    [
      { startKids: 1, maxKids: 1 },
      `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1; runFor 4ms;
      kidStates: ordered; runFor 1ms; kidStates: late; runFor 994ms;
      runFor 1ms: kill kid1 reason="accept timeout", spawn kid2`,
    ],
  'readyTimeout: a kid that is not up in time is killed': [
    { readyTimeout: 10000 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; runFor 9999ms;
      runFor 1ms: kill kid1 reason="ready timeout"`,
  ],
  'acceptTimeout: a late kid that answers in time is not killed': [
    { startKids: 1, maxKids: 1 },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1; runFor 999ms;
      kid1 accepts 1; runFor 5000ms: watch listener0; kidStates: busy`,
  ],
  'connectionTimeout: a one-slot kid is killed when its connection exceeds it': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000 },
    `
      kid1 acceptsNewClient; kid1 sends label seq=1 text="GET /slow";
      runFor 1999ms: watch listener0;
      runFor 1ms: kill kid1 reason="connection timeout", spawn kid2`,
  ],
  'connectionTimeout: a kid with several slots gets one more second to close the connection itself':
    [
      { startKids: 1, maxKids: 1, connectionTimeout: 2000, slots: 2 },
      `
      kid1 acceptsNewClient; runFor 2999ms: watch listener0;
      runFor 1ms: kill kid1 reason="connection timeout", spawn kid2`,
    ],
  'connectionTimeout: a connection that finishes in time causes no later kill': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000 },
    `
      kid1 acceptsNewClient; runFor 1999ms: watch listener0;
      kid1 finishesConnection: done kid1 count=1; runFor 60000ms`,
  ],
  'connectionTimeout: applies to the oldest connection, not the newest': [
    { startKids: 1, maxKids: 1, connectionTimeout: 2000, slots: 2 },
    `
      kid1 acceptsNewClient; runFor 1000ms: watch listener0; kid1 acceptsNewClient;
      runFor 2000ms: watch listener0, kill kid1 reason="connection timeout", spawn kid2`,
  ],
  'stopTimeout: a draining kid is killed when it expires': [
    { startKids: 1, maxKids: 1, stopTimeout: 30000, readyTimeout: never },
    `
      kid1 acceptsNewClient; kid1 sends leaving reason="tired": leaving kid1 reason="tired";
      runFor 29999ms: watch listener0, spawn kid2; runFor 1ms: kill kid1 reason="stop timeout"`,
  ],
  'closed status pipe: a kid that closed its pipe but keeps running is killed after acceptTimeout':
    [
      { startKids: 1 },
      `
      kid1 hangsUp; kid1 hangsUp; runFor 999ms: spawn kid2;
      runFor 1ms: kill kid1 reason="closed its pipe"`,
    ],
  'lateAfter: orders that become late in the same turn double the extra orders only once': [
    { startKids: 4 },
    `
      connect 2 clients + turn: unwatch listener0, order kid4 to accept 1, order kid3 to accept 1;
      runFor 5ms: order kid2 to accept 1, order kid1 to accept 1;
      kidStates: ordered, ordered, late, late`,
  ],
})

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

const program = { startKids: 1, maxKids: 1, drainsOnReadyTimeout: true }
const unlimited = { ...program, readyTimeout: never }

testScripts({
  'readyTimeout: an app that exceeds it is asked to exit, and is killed 5 s later': [
    program,
    `
      startWithoutKids; turn: watch listener0, spawn kid1; runFor 9999ms;
      runFor 1ms: send leave to kid1, exceededReadyTimeout kid1; runFor 4999ms;
      runFor 1ms: kill kid1 reason="ready timeout"`,
  ],
  'readyTimeout: an app that has closed its pipe is killed without being asked to exit': [
    program,
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 hangsUp;
      runFor 1000ms: kill kid1 reason="closed its pipe"`,
  ],
  'leaveTimeout: a draining app is killed when it expires, without a second `leave`': [
    program,
    `
      parkServer: send leave to kid1, unwatch listener0, serverParked; turn;
      runFor 30000ms: kill kid1 reason="stop timeout"`,
  ],
  'queued reload: a kid without readyTimeout gets 10 s from its spawn': [
    unlimited,
    `
      startWithoutKids; turn: watch listener0, spawn kid1; runFor 4000ms; reloadQueued;
      runFor 5999ms; runFor 1ms: send leave to kid1, exceededReadyTimeout kid1`,
  ],
  'queued reload: an explicit readyTimeout is not shortened': [
    { ...program, readyTimeout: 20_000 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; reloadQueued; runFor 19999ms;
      runFor 1ms: send leave to kid1, exceededReadyTimeout kid1`,
  ],
  "connectionTimeout: restarts for each connection of a sequential kid's batch": [
    { startKids: 1, maxKids: 1, slots: 2, isSequential: true, connectionTimeout: 100 },
    `
      connect 2 clients + turn: unwatch listener0, order kid1 to accept 2; kid1 accepts 2;
      runFor 60ms: watch listener0; kid1 finishesConnection: done kid1 count=1; kidStates: busy;
      runFor 99ms; runFor 1ms: kill kid1 reason="connection timeout", spawn kid2`,
  ],
  'connectionTimeout: a kid that enforces it itself is killed only 1 s later': [
    { startKids: 1, maxKids: 1, kidEnforcesConnectionTimeout: true, connectionTimeout: 100 },
    `
      kid1 acceptsNewClient; turn: watch listener0; runFor 1099ms;
      runFor 1ms: kill kid1 reason="connection timeout", spawn kid2`,
  ],
})

test('queued reload: a kid that has already been starting for too long times out in the next turn', async (t) => {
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
