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
      gracefulStop: unwatch listener0;
      turn: send leave to kid1, send leave to kid2, close listener0; kid1 dies: gone kid1;
      kid2 dies: gone kid2, serverStopped`,
  ],
  'graceful stop: serves the connections that were waiting when it began, but no later ones': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsNewClient; turn: watch listener0; connect 2 clients + turn: unwatch listener0;
      gracefulStop; connect 5 clients; kid1 finishesConnection: done kid1 count=1;
      turn: order kid1 to accept 1; kid1 accepts 1; kid1 finishesConnection: done kid1 count=1;
      turn: order kid1 to accept 1; kid1 accepts 1;
      turn: send leave to kid1, backlogReset count=5, close listener0;
      counters: accepted=3, abandoned=5`,
  ],
  'graceful stop: an order that is open at its start counts toward the backlog': [
    { startKids: 1, maxKids: 1 },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1; gracefulStop;
      connect 3 clients; turn (its answer is waited for); kid1 accepts 1;
      kid1 finishesConnection: done kid1 count=1;
      turn: order kid1 to accept 1 (it may have been answered before the queue was read)`,
  ],
  'graceful stop: serves a backlog of unknown length until it is seen empty': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [false] },
    `
      connect 3 clients: unwatch listener0; gracefulStop; turn: order kid1 to accept 1;
      kid1 accepts 1; kid1 finishesConnection: done kid1 count=1; turn: order kid1 to accept 1;
      kid1 accepts 1; kid1 finishesConnection: done kid1 count=1; turn: order kid1 to accept 1;
      kid1 accepts 1; kid1 finishesConnection: done kid1 count=1;
      turn: send leave to kid1, close listener0`,
  ],
  'graceful stop: does not mistake a listener in backoff for an empty one': [
    { startKids: 1, maxKids: 1 },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 failsToAccept code=ENFILE: listenerBackoff code=ENFILE; gracefulStop; runFor 100ms;
      runFor 1ms: order kid1 to accept 1; kid1 accepts 1;
      turn: send leave to kid1, close listener0`,
  ],
  'graceful stop: after stopTimeout, kids are killed and their connections count as lost': [
    { startKids: 1, maxKids: 1, stopTimeout: 30000 },
    `
      kid1 acceptsNewClient; connect 4 clients + turn; gracefulStop; runFor 24999ms;
      runFor 1ms: send leave to kid1, backlogReset count=4, close listener0; runFor 4999ms;
      runFor 1ms: kill kid1 reason="stop timeout";
      kid1 dies: lost kid1 connections=1 unanswered=0, gone kid1, serverStopped`,
  ],
  'graceful stop: replaces a kid that dies, but does not grow the pool': [
    { startKids: 2, maxKids: 9, readyTimeout: never },
    `
      connect 9 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      gracefulStop; turn; kid2 dies: lost kid2 connections=0 unanswered=1, gone kid2;
      turn: spawn kid3; turn`,
  ],
  "graceful stop: with autoRestart 'off', finishes if the last kid dies before the backlog is served":
    [
      { startKids: 1, maxKids: 1, autoRestart: 'off' },
      `
      connect 3 clients + turn: unwatch listener0, order kid1 to accept 1; gracefulStop;
      kid1 dies: lost kid1 connections=0 unanswered=1, gone kid1;
      turn: backlogReset count=3, close listener0, serverStopped;
      counters: unanswered=1, abandoned=3`,
    ],
  'quick stop: quits all kids immediately, and kills those still alive after 1 s': [
    { startKids: 2, maxKids: 2 },
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      quickStop: send SIGQUIT to kid1, send SIGQUIT to kid2, close listener0; runFor 999ms;
      runFor 1ms: kill kid1 reason="quick stop", kill kid2 reason="quick stop";
      kid1 dies: gone kid1;
      kid2 dies: lost kid2 connections=0 unanswered=1, gone kid2, serverStopped`,
  ],
  'quick stop: overrides a graceful stop, but not the other way round': [
    { startKids: 1, maxKids: 1 },
    `
      connect 2 clients + turn: unwatch listener0, order kid1 to accept 1; gracefulStop;
      quickStop: send SIGQUIT to kid1, close listener0; gracefulStop;
      quickStop: send SIGQUIT to kid1 (asked again, it is said again);
      runFor 1000ms: kill kid1 reason="quick stop"`,
  ],
  'graceful stop: stopTimeout counts from its start, not from `leave`': [
    { startKids: 1, maxKids: 1, stopTimeout: 3000 },
    `
      connect 2 clients + turn: unwatch listener0, order kid1 to accept 1; kid1 accepts 1; turn;
      gracefulStop; runFor 1999ms (a client waits for the only slot);
      runFor 1ms: send leave to kid1, backlogReset count=1, close listener0; runFor 999ms;
      runFor 1ms: kill kid1 reason="stop timeout"`,
  ],
  'graceful stop: finishes in the next turn if no kid was spawned yet': [
    {},
    'startWithoutKids; gracefulStop; turn: close listener0, serverStopped; turn; quickStop',
  ],
  'quick stop: finishes immediately if no kid was spawned yet': [
    {},
    'startWithoutKids; quickStop: close listener0, serverStopped',
  ],
  'graceful stop: during startup, a pending kid first serves the backlog': [
    {},
    `
      startWithoutKids; turn: watch listener0, spawn kid1; connect 1 client: unwatch listener0;
      gracefulStop; turn; kid1 sends idle slots=1: up kid1; turn: order kid1 to accept 1;
      kid1 accepts 1; turn: send leave to kid1, close listener0`,
  ],
  'draining: a kid that sends `leaving` with an open order may accept, and is not ordered again': [
    { startKids: 1, maxKids: 1, slots: 4, readyTimeout: never },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 sends leaving reason="tired": leaving kid1 reason="tired"; kid1 accepts 1;
      connect 5 clients + turn: spawn kid2; kidStates: leaving, pending`,
  ],
})

const single = { startKids: 1, maxKids: 1 }

testScripts({
  'graceful stop: also ends a parked server': [
    single,
    `
      parkServer: send leave to kid1, unwatch listener0, serverParked; parkServer;
      kid1 dies: gone kid1; gracefulStop; turn: close listener0, serverStopped`,
  ],
  'graceful stop: waits for the answer to an open order, even if the backlog is empty': [
    { ...single, lateAfter: never },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      parentHasShed count=1: shed count=1; gracefulStop; turn; kid1 accepts 0;
      turn: send leave to kid1, close listener0`,
  ],
  'graceful stop: a park, handover or reload cannot interrupt it': [
    single,
    `
      gracefulStop: unwatch listener0; parkServer; handOverToNewParent; reload;
      turn: send leave to kid1, close listener0; kid1 dies: gone kid1, serverStopped`,
  ],
  'quick stop: sends nothing to a killed kid': [
    single,
    'kid1 killRequested: kill kid1 reason="asked"; quickStop: unwatch listener0, close listener0',
  ],
  'parked server: a starting kid that calls accept() itself gets the whole leaveTimeout': [
    { ...single, takesOrders: false },
    `
      startWithoutKids; turn: spawn kid1; parkServer: send leave to kid1, serverParked;
      runFor 29999ms; runFor 1ms: kill kid1 reason="stop timeout"`,
  ],
})

/** The only kid dies during a stop, while two clients wait. */
const diesInStop = `
  kid1 acceptsNewClient; turn: watch listener0; connect 2 clients + turn: unwatch listener0;
  gracefulStop; kid1 dies: lost kid1 connections=1 unanswered=0, gone kid1`
const givesUp = 'turn: backlogReset count=2, close listener0, serverStopped'

testScripts({
  'graceful stop: a replacement serves the backlog of a kid that has died': [
    single,
    `
      ${diesInStop}; turn: spawn kid2; turn; kid2 sends idle slots=2: up kid2;
      turn: order kid2 to accept 2; kid2 accepts 2; turn: send leave to kid2, close listener0;
      counters: abandoned=0`,
  ],
  'graceful stop: starts no kid if no client waits': [
    single,
    `
      kid1 acceptsNewClient; turn: watch listener0; gracefulStop: unwatch listener0;
      kid1 dies: lost kid1 connections=1 unanswered=0, gone kid1;
      turn: close listener0, serverStopped`,
  ],
  'graceful stop: gives up after one failed start': [
    single,
    `${diesInStop}; turn: spawn kid2; kid2 dies: gone kid2; ${givesUp}`,
  ],
  'graceful stop: gives up if a replacement exits before its first client': [
    single,
    `
      ${diesInStop}; turn: spawn kid2; kid2 sends idle slots=1: up kid2; kid2 dies: gone kid2;
      ${givesUp}`,
  ],
  'graceful stop: a replacement waits for restartDelay': [
    { ...single, restartDelay: 500 },
    `${diesInStop}; turn; runFor 499ms; runFor 1ms: spawn kid2`,
  ],
  'graceful stop: does not wait for a restartDelay that ends too late': [
    { ...single, restartDelay: 60_000 },
    `${diesInStop}; ${givesUp}`,
  ],
  'graceful stop: a frozen pool starts no kid, even after its last one has died': [
    single,
    `freezePool; ${diesInStop}; ${givesUp}`,
  ],
  'graceful stop: a parked server starts no kid': [
    single,
    `
      parkServer: send leave to kid1, unwatch listener0, serverParked; kid1 dies: gone kid1;
      connect 2 clients; gracefulStop; ${givesUp}`,
  ],
  'graceful stop: replaces a kid that recycles, without waiting for its exit': [
    single,
    `
      kid1 acceptsNewClient; turn: watch listener0; connect 2 clients + turn: unwatch listener0;
      gracefulStop; kid1 sends leaving reason="tired": leaving kid1 reason="tired";
      turn: spawn kid2`,
  ],
  'graceful stop: with reloadStep 0, a replacement starts only after the exit': [
    { ...single, reloadStep: 0 },
    `
      kid1 acceptsNewClient; turn: watch listener0; connect 2 clients + turn: unwatch listener0;
      gracefulStop; kid1 sends leaving reason="tired": leaving kid1 reason="tired"; turn;
      kid1 finishesConnection: done kid1 count=1; kid1 dies exitCode=0: gone kid1;
      turn: spawn kid2`,
  ],
})

const bothDieInStop =
  'connect 1 client: unwatch listener0; gracefulStop; kid1 dies: gone kid1; kid2 dies: gone kid2'

testScripts({
  'graceful stop: starts only as many replacements as the backlog needs': [
    { startKids: 2, maxKids: 9 },
    `${bothDieInStop}; turn: spawn kid3; turn`,
  ],
  'graceful stop: replaces all kids at once for a backlog of unknown length': [
    { startKids: 2, maxKids: 9, isBacklogLengthKnown: [false] },
    `${bothDieInStop}; turn: spawn kid3; turn: spawn kid4; turn`,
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
