/**
 * Tests listeners that programs open and close: which kids are ordered, and when clients are
 * refused.
 */

import { test } from 'tap'
import { hasAvailableKid, portWaitMs } from '../../../src/core/listeners/app-listeners.js'
import { newListenerState } from '../../../src/core/listeners/listener-record.js'
import { newStep } from '../../../src/core/step.js'
import { listenAt } from './listen-at.js'
import { describeOrders, effectTypes, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/** One kid per argument, each up and listening on the given listeners. */
function withListeners(...listenersPerKid: number[][]): Scenario {
  const scenario = new Scenario({
    startKids: listenersPerKid.length,
    isBacklogLengthKnown: [],
    appsCallListen: true,
  })
  for (const _ of listenersPerKid) scenario.turn()
  listenersPerKid.forEach((listeners, i) => {
    listenAt(scenario, i + 1, listeners)
    scenario.receiveLine(i + 1, 'idle 1')
  })
  scenario.turn()
  return scenario
}

test('app listeners: only kids whose app listens there are ordered', async (t) => {
  const scenario = withListeners([0], [0, 1])
  t.strictSame(describeOrders(scenario.arriveAndTurn(1, 1)), ['2 x 1'])
  t.strictSame(describeOrders(scenario.arriveAndTurn(1, 0)), ['1 x 1'])
  t.strictSame(
    describeOrders(scenario.arriveAndTurn(1, 1)),
    [],
    'the other kid is not ordered for this listener',
  )
  scenario.answerOrder(2, 1)
  scenario.finishConnection(2)
  t.strictSame(describeOrders(scenario.turn()), ['2 x 1'])
})

test('app listeners: clients are refused after the last app has closed its server', async (t) => {
  const scenario = withListeners([0, 1], [0, 1])
  scenario.advance(1_000)
  const closeListener = (kid: number) =>
    scenario.dispatch({ type: 'listeningChanged', kid, listener: 1, on: false })
  t.strictSame(effectTypes(closeListener(1)), [])
  t.strictSame(effectTypes(closeListener(2)), [], 'the program may be about to exit')
  scenario.advance(1_000)
  scenario.turn()
  t.notOk(scenario.listener(1).open)
  scenario.dispatch({ type: 'opened', listener: 1, depthKnown: true })
  listenAt(scenario, 1, [1])
  t.strictSame(
    describeOrders(scenario.arriveAndTurn(1, 1)),
    ['1 x 1'],
    'a program may reopen the listener',
  )
})

for (const listeners of [[0], [0, 1]]) {
  test(`app listeners: stay open if an app closes one of ${listeners.length} servers and exits`, async (t) => {
    const scenario = withListeners(listeners)
    scenario.advance(60_000)
    scenario.dispatch({ type: 'listeningChanged', kid: 1, listener: 0, on: false })
    scenario.advance(listeners.length === 1 ? 20_000 : 900)
    scenario.turn()
    scenario.reap(1)
    scenario.turn()
    // The successor fails in the same way before it is up.
    listenAt(scenario, 2, [0])
    scenario.dispatch({ type: 'listeningChanged', kid: 2, listener: 0, on: false })
    scenario.advance(2_000)
    scenario.turn()
    t.ok(scenario.listener(0).open)
  })
}

test('app listeners: one is shut down immediately if the app needs its port to be free', async (t) => {
  const scenario = withListeners([0])
  const closeEvent = {
    type: 'listeningChanged',
    kid: 1,
    listener: 0,
    on: false,
    atOnce: true,
  } as const
  t.strictSame(effectTypes(scenario.dispatch(closeEvent)), ['unwatch', 'shutListener', 'unserved'])
})

test('app listeners: a replacement kid gets 10 s longer to listen than its predecessor needed', async (t) => {
  const scenario = withListeners([0])
  scenario.advance(20_000)
  listenAt(scenario, 1, [1])
  scenario.reap(1)
  scenario.turn()
  listenAt(scenario, 2, [0])
  scenario.receiveLine(2, 'idle 1')
  scenario.advance(29_000)
  scenario.turn()
  t.ok(scenario.listener(1).open)
  scenario.advance(1_000)
  scenario.turn()
  t.notOk(scenario.listener(1).open)
})

test('app listeners: an unserved one stays open during an upgrade, for the other parent', async (t) => {
  const scenario = withListeners([0, 1])
  scenario.advance(1_000)
  scenario.dispatch({ type: 'upgrading', on: true })
  scenario.dispatch({ type: 'listeningChanged', kid: 1, listener: 1, on: false })
  for (const on of [true, false]) {
    scenario.dispatch({ type: 'upgrading', on })
    scenario.advance(60_000)
    scenario.turn()
    t.equal(scenario.listener(1).open, on)
  }
})

test('app listeners: clients wait while a kid is replaced', async (t) => {
  const scenario = withListeners([0])
  scenario.reap(1)
  t.notMatch(effectTypes(scenario.turn()), ['shutListener'])
  t.ok(scenario.listener().open)
  listenAt(scenario, 2, [0])
  scenario.receiveLine(2, 'idle 1')
  t.strictSame(describeOrders(scenario.arriveAndTurn()), ['2 x 1'])
})

test('app listeners: the old listener is shut if the new code listens elsewhere', async (t) => {
  const scenario = withListeners([0])
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  scenario.turn()
  listenAt(scenario, 2, [1])
  scenario.receiveLine(2, 'idle 1')
  scenario.turn()
  t.equal(scenario.kidState(1), 'leaving')
  t.ok(scenario.listener(0).open, 'the program may still listen there shortly')
  scenario.advance(9_000)
  scenario.turn()
  t.ok(scenario.listener(0).open, 'the program may still listen there after a slow setup')
  scenario.advance(1_000)
  scenario.turn()
  t.strictSame([scenario.listener(0).open, scenario.listener(1).open], [false, true])
})

test('app listeners: one that is opened during a stop is closed like the others', async (t) => {
  const scenario = withListeners([0])
  scenario.dispatch({ type: 'stop', graceful: true, backlogLengths: [0] })
  t.match(effectTypes(scenario.turn()), ['leave', 'closeListener'])
  t.strictSame(effectTypes(scenario.dispatch({ type: 'opened', listener: 1, depthKnown: true })), [
    'closeListener',
  ])
  t.notOk(scenario.listener(1).open)
})

const program = {
  startKids: 1,
  maxKids: 1,
  appsCallListen: true,
  isBacklogLengthKnown: [true, true],
}
const listening = `
  startWithoutKids; turn: watch listener0, watch listener1, spawn kid1;
  kid1 startsServing listener1; kid1 listensAndSendsIdle: up kid1`

testScripts({
  'app listeners: a probe closes no inherited listener, also after its kid is up': [
    program,
    `
      startWithoutKids; turn: watch listener0, watch listener1, spawn kid1;
      kid1 startsServing listener1; kid1 stopsServing listener1; kid1 listensAndSendsIdle: up kid1;
      runFor 2000ms; kid1 startsServing listener1; kid1 stopsServing listener1; runFor 2000ms`,
  ],
  'app listeners: a draining app cannot shut one down': [
    program,
    `
      ${listening}; kid1 sends leaving reason="tired": leaving kid1 reason="tired";
      kid1 stopsServing listener0 atOnce`,
  ],
  'app listeners: stay open while a stop serves the backlog': [
    program,
    `
      ${listening}; connect 1 client: unwatch listener0; gracefulStop: unwatch listener1;
      kid1 stopsServing listener0 atOnce`,
  ],
  'app listeners: those from the listen option are never shut down': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 forksWorker: spawn kid2; kid1 startsServing listener0;
      kid1 stopsServing listener0 atOnce`,
  ],
})

test('portWaitMs: adds the previous time until listen(), unless that was over a minute', async (t) => {
  const waits = [0, 60_000, 60_001].map((listenDelayMs) =>
    portWaitMs({ ...newListenerState(0, true), listenDelayMs }),
  )
  t.strictSame(waits, [10_000, 70_000, 1_000])
})

test('hasAvailableKid: is true if a kid on that listener is idle or may exceed its slots', async (t) => {
  for (const [changes, expected] of [
    [{}, true],
    [{ servedListeners: new Set([1]) }, false],
    [{ held: 1 }, false],
    [{ held: 1, canOvercommit: true }, true],
    [{ stage: 'leaving', canOvercommit: true }, false],
  ] as const) {
    for (const isUnit of [false, true]) {
      const scenario = withListeners([0], [1])
      Object.assign(scenario.kid(1), changes)
      scenario.state.settings.appsCallListen = !isUnit
      scenario.state.hasUnits = isUnit
      t.equal(hasAvailableKid(newStep(scenario.state, scenario.now), 0), expected)
    }
  }
})

testScripts({
  'app listeners: one that another kid serves stays open, even if an app asks to free its port': [
    { ...program, startKids: 2, maxKids: 2 },
    `
      ${listening}; turn: spawn kid2; kid2 listensAndSendsIdle: up kid2;
      kid1 stopsServing listener0 atOnce;
      kid2 stopsServing listener0 atOnce: unwatch listener0, shut listener0, unserved listener0`,
  ],
  'app listeners: stay open while there is no kid at all': [
    { ...program, minKids: 0 },
    `${listening}; kid1 dies: gone kid1; runFor 60000ms`,
  ],
})

test('app listeners: a port is freed at once only if its server was a probe', async (t) => {
  for (const [who, ageMs, otherPort, isFreed] of [
    ['first kid', 60_000, undefined, true],
    ['starting kid', 60_000, undefined, true],
    ['replacement', 0, undefined, false],
    ['replacement', 1_000, undefined, false],
    ['replacement that is up', 0, 81, false],
    ['running kid', 999, 81, true],
    ['running kid', 1_000, 81, false],
    ['running kid', 0, undefined, false],
    ['running kid', 0, 80, false],
  ] as const) {
    const scenario = new Scenario({ ...program, isBacklogLengthKnown: [], readyTimeout: Infinity })
    let kid = 1
    const open = (listener: number, port: number) => {
      scenario.backlogs[listener] = 0
      scenario.dispatch({ type: 'opened', listener, depthKnown: true, port })
      listenAt(scenario, kid, [listener])
    }
    const replaceKid = () => {
      scenario.reap(kid++)
      scenario.turn()
    }
    scenario.turn()
    if (who !== 'first kid') scenario.receiveLine(1, 'idle 1')
    if (who === 'starting kid') replaceKid()
    open(0, 80)
    if (otherPort !== undefined) open(1, otherPort)
    if (who.startsWith('replacement')) replaceKid()
    if (who === 'replacement that is up') {
      listenAt(scenario, kid, [1])
      scenario.receiveLine(kid, 'idle 1')
    }
    scenario.advance(ageMs)
    listenAt(scenario, kid, [0])
    scenario.dispatch({ type: 'listeningChanged', kid, listener: 0, on: false })
    t.equal(!scenario.listener(0).open, isFreed, `${who}, ${ageMs} ms, other port ${otherPort}`)
  }
})

test('app listeners: a port that two starting kids probe is freed by the second', async (t) => {
  for (const [ageMs, isFreed] of [
    [999, true],
    [1_000, false],
  ] as const) {
    const scenario = new Scenario({ startKids: 3, isBacklogLengthKnown: [], appsCallListen: true })
    for (let count = 0; count < 3; count++) scenario.turn()
    scenario.receiveLine(1, 'idle 1')
    scenario.advance(100)
    scenario.backlogs[0] = 0
    scenario.dispatch({ type: 'opened', listener: 0, depthKnown: true, port: 80 })
    for (const kid of [2, 3]) listenAt(scenario, kid, [0])
    scenario.advance(ageMs)
    for (const kid of [2, 3]) {
      t.ok(scenario.listener(0).open)
      scenario.dispatch({ type: 'listeningChanged', kid, listener: 0, on: false })
    }
    t.equal(!scenario.listener(0).open, isFreed, `${ageMs} ms`)
  }
})
