/** Tests graceful and quick stops in various states of the server. */

import t from 'tap'
import { effectTypes, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const never = Number.POSITIVE_INFINITY

t.test('graceful stop: a second stop request changes nothing', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
  scenario.arriveAndTurn(2)
  scenario.stop()
  const { stopBy } = scenario.state.shutdown
  scenario.now += 10
  scenario.arrive(5)
  t.strictSame(scenario.stop(), [])
  t.equal(scenario.state.shutdown.stopBy, stopBy)
  t.equal(scenario.listener().remainingToAccept, 3)
})

t.test('graceful stop: a starting kid without clients has 1 s to exit', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 2 })
  scenario.arriveAndTurn()
  scenario.answerOrder(1, 1)
  scenario.arriveAndTurn()
  t.strictSame(scenario.states(), ['busy', 'pending'])
  scenario.backlogs[0] = 0
  scenario.stop()
  t.strictSame(effectTypes(scenario.turn()), ['leave', 'leave', 'closeListener'])
  t.strictSame(effectTypes(scenario.advance(999)), [])
  t.match(scenario.advance(1), [{ type: 'kill', kid: 2, reason: 'stop timeout' }])
  t.strictSame(effectTypes(scenario.advance(10_000)), [], 'the busy kid keeps its client')
})

t.test('stop: the kill message gives the time since the stop began', async (t) => {
  for (const [graceful, time] of [
    [true, 3_000],
    [false, 1_000],
  ] as const) {
    const scenario = Scenario.ready({ startKids: 1, maxKids: 1, stopTimeout: 3_000 })
    // In a graceful stop the kid gets `leave` only at the end, because a client waits for its slot.
    scenario.arriveAndTurn(2)
    scenario.answerOrder(1, 1)
    scenario.stop(graceful)
    const killEffect = [...scenario.advance(time), ...scenario.turn()].find(
      ({ type }) => type === 'kill',
    )
    t.match(killEffect, { detail: `did not exit within ${(time / 1_000).toFixed(1)} s` })
  }
})

t.test('graceful stop: a kid that is drained with an open order can still accept', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
  scenario.arriveAndTurn()
  scenario.advance(5)
  scenario.backlogs[0] = 0
  scenario.stop()
  t.strictSame(effectTypes(scenario.turn()), ['leave', 'closeListener'])
  scenario.backlogs[0] = 1
  scenario.answerOrder(1, 1)
  t.equal(scenario.kidState(1), 'leaving')
  scenario.finishConnection(1)
  t.strictSame(effectTypes(scenario.reap(1)), ['gone', 'stopped'])
  t.match(scenario.counters, { accepted: 1, done: 1, lost: 0 })
})

t.test(
  'graceful stop: EBADF after the parent closed the listener does not kill the kid',
  async (t) => {
    const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
    scenario.arriveAndTurn()
    scenario.advance(5)
    scenario.backlogs[0] = 0
    scenario.stop()
    scenario.turn()
    t.strictSame(effectTypes(scenario.failOrder(1, 'EBADF')), [])
  },
)

testScripts({
  'graceful stop: an idle server drains all kids in the next turn': [
    {},
    `
      stop: unwatch; turn: leave 1, leave 2, closeListener; 1 dies: gone 1;
      2 dies: gone 2, stopped`,
  ],
  'graceful stop: serves the connections that were waiting when it began, but no later ones': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; come 2: unwatch; stop; arrive 5; 1 finishes: done 1 1; turn: order 1 x 1;
      1 accepts 1; 1 finishes: done 1 1; turn: order 1 x 1; 1 accepts 1;
      turn: leave 1, backlogReset 5, closeListener; count accepted abandoned: 3, 5`,
  ],
  'graceful stop: an order that is open at its start counts toward the backlog': [
    { startKids: 1, maxKids: 1 },
    `
      come 1: unwatch, order 1 x 1; stop; arrive 3; turn (its answer is waited for);
      1 accepts 1; 1 finishes: done 1 1;
      turn: order 1 x 1 (it may have been answered before the queue was read)`,
  ],
  'graceful stop: serves a backlog of unknown length until it is seen empty': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [false] },
    `
      arrive 3: unwatch; stop; turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1;
      turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1; turn: order 1 x 1; 1 accepts 1;
      1 finishes: done 1 1; turn: leave 1, closeListener`,
  ],
  'graceful stop: does not mistake a listener in backoff for an empty one': [
    { startKids: 1, maxKids: 1 },
    `
      come 1: unwatch, order 1 x 1; 1 fails ENFILE: listenerBackoff ENFILE; stop; pass 100;
      pass 1: order 1 x 1; 1 accepts 1; turn: leave 1, closeListener`,
  ],
  'graceful stop: after stopTimeout, kids are killed and their connections count as lost': [
    { startKids: 1, maxKids: 1, stopTimeout: 30000 },
    `
      1 takes; come 4; stop; pass 24999; pass 1: leave 1, backlogReset 4, closeListener; pass 4999;
      pass 1: kill 1 for stop timeout; 1 dies: lost 1 and 0 of 1, gone 1, stopped`,
  ],
  'graceful stop: replaces a kid that dies, but does not grow the pool': [
    { startKids: 2, maxKids: 9, readyTimeout: never },
    `
      come 9: unwatch, order 2 x 1, order 1 x 1; stop; turn; 2 dies: lost 0 and 1 of 2, gone 2;
      turn: spawn 3; turn`,
  ],
  "graceful stop: with autoRestart 'off', finishes if the last kid dies before the backlog is served":
    [
      { startKids: 1, maxKids: 1, autoRestart: 'off' },
      `
      come 3: unwatch, order 1 x 1; stop; 1 dies: lost 0 and 1 of 1, gone 1;
      turn: backlogReset 3, closeListener, stopped; count unanswered abandoned: 1, 3`,
    ],
  'quick stop: quits all kids immediately, and kills those still alive after 1 s': [
    { startKids: 2, maxKids: 2 },
    `
      come 1: unwatch, order 2 x 1; quit: quit 1, quit 2, closeListener; pass 999;
      pass 1: kill 1 for quick stop, kill 2 for quick stop; 1 dies: gone 1;
      2 dies: lost 0 and 1 of 2, gone 2, stopped`,
  ],
  'quick stop: overrides a graceful stop, but not the other way round': [
    { startKids: 1, maxKids: 1 },
    `
      come 2: unwatch, order 1 x 1; stop; quit: quit 1, closeListener; stop;
      quit: quit 1 (asked again, it is said again); pass 1000: kill 1 for quick stop`,
  ],
  'graceful stop: stopTimeout counts from its start, not from `leave`': [
    { startKids: 1, maxKids: 1, stopTimeout: 3000 },
    `
      come 2: unwatch, order 1 x 1; 1 accepts 1; turn; stop;
      pass 1999 (a client waits for the only slot); pass 1: leave 1, backlogReset 1, closeListener;
      pass 999; pass 1: kill 1 for stop timeout`,
  ],
  'graceful stop: finishes in the next turn if no kid was spawned yet': [
    {},
    'begin; stop; turn: closeListener, stopped; turn; quit',
  ],
  'quick stop: finishes immediately if no kid was spawned yet': [
    {},
    'begin; quit: closeListener, stopped',
  ],
  'graceful stop: during startup, a pending kid first serves the backlog': [
    {},
    `
      begin; turn: watch, spawn 1; arrive 1: unwatch; stop; turn; 1 says idle 1: up 1;
      turn: order 1 x 1; 1 accepts 1; turn: leave 1, closeListener`,
  ],
  'draining: a kid that sends `leaving` with an open order may accept, and is not ordered again': [
    { startKids: 1, maxKids: 1, slots: 4, readyTimeout: never },
    `
      come 1: unwatch, order 1 x 1; 1 says leaving tired: leaving 1 tired; 1 accepts 1;
      come 5: spawn 2; kids: leaving, pending`,
  ],
})

const single = { startKids: 1, maxKids: 1 }

testScripts({
  'graceful stop: also ends a parked server': [
    single,
    'park: leave 1, unwatch, parked; park; 1 dies: gone 1; stop; turn: closeListener, stopped',
  ],
  'graceful stop: waits for the answer to an open order, even if the backlog is empty': [
    { ...single, lateAfter: never },
    `
      come: unwatch, order 1 x 1; shed 1: shed 1; stop; turn; 1 accepts 0;
      turn: leave 1, closeListener`,
  ],
  'graceful stop: a park, handover or reload cannot interrupt it': [
    single,
    'stop: unwatch; park; handOver; reload; turn: leave 1, closeListener; 1 dies: gone 1, stopped',
  ],
  'quick stop: sends nothing to a killed kid': [
    single,
    '1 kill: kill 1 for asked; quit: unwatch, closeListener',
  ],
  'parked server: a starting kid that calls accept() itself gets the whole leaveTimeout': [
    { ...single, takesOrders: false },
    'begin; turn: spawn 1; park: leave 1, parked; pass 29999; pass 1: kill 1 for stop timeout',
  ],
})

/** The only kid dies during a stop, while two clients wait. */
const diesInStop = '1 serves; come 2: unwatch; stop; 1 dies: lost 1 and 0 of 1, gone 1'
const givesUp = 'turn: backlogReset 2, closeListener, stopped'

testScripts({
  'graceful stop: a replacement serves the backlog of a kid that has died': [
    single,
    `
      ${diesInStop}; turn: spawn 2; turn; 2 says idle 2: up 2; turn: order 2 x 2; 2 accepts 2;
      turn: leave 2, closeListener; count abandoned: 0`,
  ],
  'graceful stop: starts no kid if no client waits': [
    single,
    '1 serves; stop: unwatch; 1 dies: lost 1 and 0 of 1, gone 1; turn: closeListener, stopped',
  ],
  'graceful stop: gives up after one failed start': [
    single,
    `${diesInStop}; turn: spawn 2; 2 dies: gone 2; ${givesUp}`,
  ],
  'graceful stop: gives up if a replacement exits before its first client': [
    single,
    `${diesInStop}; turn: spawn 2; 2 says idle 1: up 2; 2 dies: gone 2; ${givesUp}`,
  ],
  'graceful stop: a replacement waits for restartDelay': [
    { ...single, restartDelay: 500 },
    `${diesInStop}; turn; pass 499; pass 1: spawn 2`,
  ],
  'graceful stop: does not wait for a restartDelay that ends too late': [
    { ...single, restartDelay: 60_000 },
    `${diesInStop}; ${givesUp}`,
  ],
  'graceful stop: a frozen pool starts no kid, even after its last one has died': [
    single,
    `freeze; ${diesInStop}; ${givesUp}`,
  ],
  'graceful stop: a parked server starts no kid': [
    single,
    `park: leave 1, unwatch, parked; 1 dies: gone 1; arrive 2; stop; ${givesUp}`,
  ],
  'graceful stop: replaces a kid that recycles, without waiting for its exit': [
    single,
    '1 serves; come 2: unwatch; stop; 1 says leaving tired: leaving 1 tired; turn: spawn 2',
  ],
  'graceful stop: with reloadStep 0, a replacement starts only after the exit': [
    { ...single, reloadStep: 0 },
    `
      1 serves; come 2: unwatch; stop; 1 says leaving tired: leaving 1 tired; turn;
      1 finishes: done 1 1; 1 dies code 0: gone 1; turn: spawn 2`,
  ],
})

const bothDieInStop = 'arrive 1: unwatch; stop; 1 dies: gone 1; 2 dies: gone 2'

testScripts({
  'graceful stop: starts only as many replacements as the backlog needs': [
    { startKids: 2, maxKids: 9 },
    `${bothDieInStop}; turn: spawn 3; turn`,
  ],
  'graceful stop: replaces all kids at once for a backlog of unknown length': [
    { startKids: 2, maxKids: 9, isBacklogLengthKnown: [false] },
    `${bothDieInStop}; turn: spawn 3; turn: spawn 4; turn`,
  ],
})

t.test('graceful stop: with forbidsSpawns, no kid is replaced for the backlog', async (t) => {
  for (const forbidsSpawns of [false, true]) {
    const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
    scenario.arrive(2)
    scenario.dispatch({ type: 'stop', graceful: true, backlogLengths: [2], forbidsSpawns })
    scenario.dispatch({ type: 'reaped', kid: 1, ending: 'crashed' })
    t.equal(
      effectTypes([...scenario.turn(), ...scenario.advance(2_000)]).includes('spawn'),
      !forbidsSpawns,
    )
  }
})
