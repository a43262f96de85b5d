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
      1 inspected on; kids: late; come: unwatch; 1 inspected off; turn: order 1 x 1;
      9 inspected on (already gone)`,
  ],
  'kid inspection: a kid is not pinged while its inspector is in use, and an open ping is dropped':
    [
      single,
      `
      up pings; pass 10001; tick: ping 1; 1 inspected on; pass 1000; tick; 1 inspected off;
      tick: ping 1`,
    ],
  'pingAll event: pings an idle kid at once, unless it has just sent a status': [
    single,
    'up pings; tick; pass 1000; pingAll; tick; pass 1; pingAll: ping 1',
  ],
  'pingAll event: a kid counts as blocked 500 ms after the ping': [
    single,
    'up pings; pass 1001; pingAll: ping 1; pass 499; pingAll; kids: idle; pass 1; pingAll; kids: late',
  ],
  'stopped kid: is killed when its order is overdue and clients wait': [
    single,
    `
      up pings; come 2: unwatch, order 1 x 1; pass 999: overloadBegan; 1 stopped; pass 1: ping 1;
      1 stopped: kill 1 for accept timeout`,
  ],
  'stopped kid: is killed only after clients have waited for half the timeout': [
    single,
    `
      up pings; pass 1001; pingAll: ping 1; pass 500; pingAll; pass 500; come: unwatch;
      pass 499: overloadBegan; 1 stopped; pass 1; 1 stopped: kill 1 for accept timeout`,
  ],
  'stopped kid: is not killed while it drains': [
    single,
    `
      up pings; come 2: unwatch, order 1 x 1; pass 1000: overloadBegan, ping 1;
      1 says leaving tired: leaving 1 tired; 1 stopped`,
  ],
  'stopped kid: is not killed for an unanswered standing order': [
    strict,
    `
      up next; come 3: unwatch, order 1 x 1; 1 accepts 1; turn: next 1 x 1;
      pass 2000: overloadBegan; 1 stopped`,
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
