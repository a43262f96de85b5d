/** Tests that an app's first kid of a generation starts alone, for work such as a migration. */

import { test } from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

function startPool(kids: number, changes: Partial<CoreSettings> = {}): Scenario {
  const poolSizes = { startKids: kids, maxKids: kids, minKids: kids }
  const scenario = new Scenario({ ...poolSizes, startsFirstKidAlone: true, ...changes })
  scenario.runTurns()
  return scenario
}

/** Brings all pending kids up. */
function startPendingKids(scenario: Scenario): void {
  for (const kid of scenario.kidsInState('pending')) scenario.receiveLine(kid, 'idle 1')
  scenario.runTurns()
}

/** Brings the first kid up, and then the others, which were spawned after that. */
function startGeneration(scenario: Scenario): void {
  startPendingKids(scenario)
  startPendingKids(scenario)
}

test('startsFirstKidAlone: the first kid of a reload starts alone, whatever reloadStep is', async (t) => {
  const poolSize = 4
  const scenario = startPool(poolSize, { reloadStep: poolSize })
  startGeneration(scenario)
  for (const completedGenerations of [1, 2]) {
    const firstKid = completedGenerations * poolSize + 1
    scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
    scenario.runTurns()
    t.same(scenario.kidsInState('pending'), [firstKid])
    const waitingCount = 2 * poolSize
    scenario.arriveAndTurn(waitingCount)
    t.same(scenario.kidsInState('pending'), [firstKid], 'also if connections wait')
    while (scenario.backlogs.some((length) => length > 0)) {
      for (const kid of scenario.kidsInState('ordered'))
        scenario.answerOrder(kid, scenario.kid(kid).order?.count ?? 0)
      for (const kid of scenario.kidsInState('busy')) scenario.finishConnection(kid)
      scenario.runTurns()
    }
    startGeneration(scenario)
    t.equal(ofType(scenario.turn(), 'spawn').length, 0)
    for (const kid of scenario.kidsInState('leaving')) {
      while (scenario.kid(kid).held > 0) scenario.finishConnection(kid)
      scenario.reap(kid)
    }
  }
})

testScripts({
  'startsFirstKidAlone: at startup, the other kids wait for the first': [
    { startKids: 4, maxKids: 4, minKids: 4, startsFirstKidAlone: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kidStates: pending; runFor 5000ms;
      kidStates: pending (however long it takes); kid1 sends idle slots=1: up kid1;
      turn: spawn kid2; turn: spawn kid3; turn: spawn kid4;
      kidStates: idle, pending, pending, pending (and then start together)`,
  ],
  'startsFirstKidAlone: each retry starts alone too, and the server gives up after three': [
    { startKids: 64, maxKids: 64, minKids: 64, startsFirstKidAlone: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 dies: gone kid1; turn: spawn kid2;
      kidStates: pending; kid2 dies: gone kid2; turn: spawn kid3; kidStates: pending;
      kid3 dies: gone kid3; turn: unwatch listener0, close listener0, serverStopped`,
  ],
  'startsFirstKidAlone: the whole pool starts once a retry comes up': [
    { startKids: 4, maxKids: 4, minKids: 4, startsFirstKidAlone: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 dies: gone kid1; turn: spawn kid2;
      kid2 sends idle slots=1: up kid2; turn: spawn kid3; turn: spawn kid4; turn: spawn kid5;
      kid3 sends idle slots=1: up kid3; kid4 sends idle slots=1: up kid4;
      kid5 sends idle slots=1: up kid5; turn; kidStates: idle, idle, idle, idle`,
  ],
  'startsFirstKidAlone: after a failed reload, dead kids are replaced concurrently': [
    { startKids: 4, maxKids: 4, minKids: 4, startsFirstKidAlone: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 sends idle slots=1: up kid1;
      turn: spawn kid2; turn: spawn kid3; turn: spawn kid4; kid2 sends idle slots=1: up kid2;
      kid3 sends idle slots=1: up kid3; kid4 sends idle slots=1: up kid4; turn; reload;
      turn: spawn kid5; kid5 dies: gone kid5, reloadFailed kid5; kid1 dies: gone kid1;
      kid2 dies: gone kid2; turn: spawn kid6; turn: spawn kid7;
      kidStates: idle, idle, pending, pending`,
  ],
  'startsFirstKidAlone: an on-demand pool starts only one kid until that is up': [
    { startKids: 0, maxKids: 4, minKids: 0, startsFirstKidAlone: true },
    `
      startWithoutKids; turn: watch listener0;
      connect 3 clients + turn: unwatch listener0, spawn kid1; turn; kidStates: pending;
      kid1 sends idle slots=1: up kid1; turn: order kid1 to accept 1; kid1 accepts 1;
      turn: spawn kid2; turn: spawn kid3; kidStates: busy, pending, pending`,
  ],
})
