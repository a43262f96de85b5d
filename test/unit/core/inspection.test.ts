/** Tests kids that are paused: by an inspection, or by a signal. */

import { test } from 'tap'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const single = { startKids: 1, maxKids: 1 }
const strict = { ...single, acceptTimeout: 1_000 }

testScripts({
  'kid inspection: a kid gets no order while its inspector is in use': [
    single,
    `
      kid1 inspectionBegins; kidStates: late; connect 1 client + turn: unwatch listener0;
      kid1 inspectionEnds; turn: order kid1 to accept 1; kid9 inspectionBegins (already gone)`,
  ],
  'kid inspection: a kid is not pinged while its inspector is in use, and an open ping is dropped':
    [
      single,
      `
      kidsSupport pings; runFor 10001ms; tick: send ping to kid1; kid1 inspectionBegins;
      runFor 1000ms; tick; kid1 inspectionEnds; tick: send ping to kid1`,
    ],
  'pingAll event: pings an idle kid at once, unless it has just sent a status': [
    single,
    `
      kidsSupport pings; tick; runFor 1000ms; pingAll; tick; runFor 1ms;
      pingAll: send ping to kid1`,
  ],
  'pingAll event: a kid counts as blocked 500 ms after the ping': [
    single,
    `
      kidsSupport pings; runFor 1001ms; pingAll: send ping to kid1; runFor 499ms; pingAll;
      kidStates: idle; runFor 1ms; pingAll; kidStates: late`,
  ],
  'stopped kid: is killed when its order is overdue and clients wait': [
    single,
    `
      kidsSupport pings; connect 2 clients + turn: unwatch listener0, order kid1 to accept 1;
      runFor 999ms: overloadBegan; kid1 isSuspendedBySignal; runFor 1ms: send ping to kid1;
      kid1 isSuspendedBySignal: kill kid1 reason="accept timeout"`,
  ],
  'stopped kid: is killed only after clients have waited for half the timeout': [
    single,
    `
      kidsSupport pings; runFor 1001ms; pingAll: send ping to kid1; runFor 500ms; pingAll;
      runFor 500ms; connect 1 client + turn: unwatch listener0; runFor 499ms: overloadBegan;
      kid1 isSuspendedBySignal; runFor 1ms;
      kid1 isSuspendedBySignal: kill kid1 reason="accept timeout"`,
  ],
  'stopped kid: is not killed while it drains': [
    single,
    `
      kidsSupport pings; connect 2 clients + turn: unwatch listener0, order kid1 to accept 1;
      runFor 1000ms: overloadBegan, send ping to kid1;
      kid1 sends leaving reason="tired": leaving kid1 reason="tired"; kid1 isSuspendedBySignal`,
  ],
  'stopped kid: is not killed for an unanswered standing order': [
    strict,
    `
      kidsSupport standingOrders;
      connect 3 clients + turn: unwatch listener0, order kid1 to accept 1; kid1 accepts 1;
      turn: standingOrder kid1 to accept 1; runFor 2000ms: overloadBegan;
      kid1 isSuspendedBySignal`,
  ],
})

test("inspector: a kid's accept and connection timeouts pause while it is being inspected", async (t) => {
  for (const isAccepted of [false, true]) {
    const scenario = Scenario.ready({ ...strict, connectionTimeout: 1_000 })
    scenario.arriveAndTurn()
    if (isAccepted) scenario.answerOrder(1, 1)
    scenario.advance(400)
    t.strictSame(scenario.dispatch({ type: 'inspected', kid: 1, on: true }), [{ type: 'again' }])
    t.equal(scenario.poolSnapshot.nextDeadline, Number.POSITIVE_INFINITY)
    scenario.advance(5_000)
    // Another deadline makes the turn check all kids.
    scenario.state.nextTurnAt = scenario.now
    scenario.turn()
    scenario.dispatch({ type: 'stopped', kid: 1, bySignal: true })
    scenario.dispatch({ type: 'inspected', kid: 1, on: false })
    t.strictSame(ofType(scenario.advance(599), 'kill'), [])
    t.equal(ofType(scenario.advance(1), 'kill').length, 1)
  }
})
