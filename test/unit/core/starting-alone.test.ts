/** Tests that an app's first kid of a generation starts alone, for work such as a migration. */

import { test } from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

function startPool(kids: number, changes: Partial<CoreSettings> = {}): Scenario {
  const poolSizes = { startKids: kids, maxKids: kids, minKids: kids }
  const scenario = new Scenario({ ...poolSizes, startsFirstKidAlone: true, ...changes })
  runTurns(scenario)
  return scenario
}

function runTurns(scenario: Scenario): void {
  while (scenario.turn().some(({ type }) => type === 'again'));
}

/** Brings all pending kids up. */
function startPendingKids(scenario: Scenario): void {
  for (const kid of scenario.kidsInState('pending')) scenario.receiveLine(kid, 'idle 1')
  runTurns(scenario)
}

test('startsFirstKidAlone: the first kid of a reload starts alone, whatever reloadStep is', async (t) => {
  const scenario = startPool(4, { reloadStep: 4 })
  startPendingKids(scenario)
  startPendingKids(scenario)
  for (const firstKid of [5, 9]) {
    scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
    runTurns(scenario)
    t.same(scenario.kidsInState('pending'), [firstKid])
    scenario.arriveAndTurn(8)
    t.same(scenario.kidsInState('pending'), [firstKid], 'also if connections wait')
    while (scenario.backlogs[0] !== 0) {
      for (const kid of scenario.kidsInState('ordered'))
        scenario.answerOrder(kid, scenario.kid(kid).order?.count ?? 0)
      for (const kid of scenario.kidsInState('busy')) scenario.finishConnection(kid)
      runTurns(scenario)
    }
    startPendingKids(scenario)
    startPendingKids(scenario)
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
      begin; turn: watch, spawn 1; kids: pending; pass 5000;
      kids: pending (however long it takes); 1 says idle 1: up 1; turn: spawn 2;
      turn: spawn 3; turn: spawn 4;
      kids: idle, pending, pending, pending (and then start together)`,
  ],
  'startsFirstKidAlone: each retry starts alone too, and the server gives up after three': [
    { startKids: 64, maxKids: 64, minKids: 64, startsFirstKidAlone: true },
    `
      begin; turn: watch, spawn 1; 1 dies: gone 1; turn: spawn 2; kids: pending;
      2 dies: gone 2; turn: spawn 3; kids: pending; 3 dies: gone 3;
      turn: unwatch, closeListener, stopped`,
  ],
  'startsFirstKidAlone: the whole pool starts once a retry comes up': [
    { startKids: 4, maxKids: 4, minKids: 4, startsFirstKidAlone: true },
    `
      begin; turn: watch, spawn 1; 1 dies: gone 1; turn: spawn 2; 2 says idle 1: up 2;
      turn: spawn 3; turn: spawn 4; turn: spawn 5; 3 says idle 1: up 3; 4 says idle 1: up 4;
      5 says idle 1: up 5; turn; kids: idle, idle, idle, idle`,
  ],
  'startsFirstKidAlone: after a failed reload, dead kids are replaced concurrently': [
    { startKids: 4, maxKids: 4, minKids: 4, startsFirstKidAlone: true },
    `
      begin; turn: watch, spawn 1; 1 says idle 1: up 1; turn: spawn 2; turn: spawn 3;
      turn: spawn 4; 2 says idle 1: up 2; 3 says idle 1: up 3; 4 says idle 1: up 4; turn;
      reload; turn: spawn 5; 5 dies: gone 5, reloadFailed 5; 1 dies: gone 1; 2 dies: gone 2;
      turn: spawn 6; turn: spawn 7; kids: idle, idle, pending, pending`,
  ],
  'startsFirstKidAlone: an on-demand pool starts only one kid until that is up': [
    { startKids: 0, maxKids: 4, minKids: 0, startsFirstKidAlone: true },
    `
      begin; turn: watch; come 3: unwatch, spawn 1; turn; kids: pending; 1 says idle 1: up 1;
      turn: order 1 x 1; 1 accepts 1; turn: spawn 2; turn: spawn 3;
      kids: busy, pending, pending`,
  ],
})
