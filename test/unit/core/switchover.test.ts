/**
 * Tests `reloadStep: 'all'`: either all clients switch to the new kids in one turn, or none does.
 */

import { test } from 'tap'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

function runTurns(scenario: Scenario): void {
  while (scenario.turn().some(({ type }) => type === 'again'));
}

/** A pool of `kids` kids whose reload has just begun. */
function reloadingPool(kids: number): Scenario {
  const poolSizes = { startKids: kids, maxKids: kids, minKids: kids, readyTimeout: 60_000 }
  const scenario = Scenario.ready({ ...poolSizes, reloadStep: 'all', sendsPressureNotices: true })
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  runTurns(scenario)
  return scenario
}

test('reloadStep all: fails if a ready kid dies or drains while others are starting', async (t) => {
  for (const end of ['dies', 'leaves']) {
    const scenario = reloadingPool(2)
    scenario.receiveLine(3, 'idle 1')
    if (end === 'leaves') scenario.receiveLine(3, 'leaving tired')
    t.equal(ofType(scenario.reap(3), 'reloadFailed').length, 1, end)
  }
})

test('reloadStep all: stopping or parking the server does not wait for the last new kid', async (t) => {
  for (const end of ['stop', 'park'] as const) {
    const scenario = reloadingPool(2)
    scenario.receiveLine(3, 'idle 1')
    if (end === 'stop') scenario.stop()
    else scenario.dispatch({ type: 'park' })
    runTurns(scenario)
    t.same(scenario.kidsInState('leaving'), [1, 2, 3, 4], end)
  }
})

test('reloadStep all: a queued reload sets no timeout for kids that are ready', async (t) => {
  const scenario = reloadingPool(2)
  scenario.receiveLine(3, 'idle 1')
  scenario.dispatch({ type: 'reloadQueued' })
  scenario.advance(30_000)
  t.same(scenario.kidsInState('killed'), [])
})

testScripts({
  'reloadStep all: old kids serve until a second after the last new kid is up': [
    { startKids: 3, maxKids: 3, minKids: 3, reloadStep: 'all', sendsPressureNotices: true },
    `
      reload; turn: spawn 4; turn: spawn 5; turn: spawn 6;
      kids: idle, idle, idle, pending, pending, pending; 4 says idle 1; 5 says idle 1; pass 9500;
      kids: idle, idle, idle, pending, pending, pending (who has said idle is not late); 3 takes;
      6 says idle 1;
      turn: closing 1, closing 2, closing 3, watch (old kids announce the end of their connections);
      2 takes; 2 says park 2 1; pass 990: watch; kids: idle, idle, busy, pending, pending, pending;
      pass 20: up 4, leaving 1 reload, leave 1, up 5, leaving 2 reload, leave 2, up 6, leaving 3 reload, leave 3, reloaded, unpark 2 stop (no client goes on with the old release);
      come 3: unwatch, order 6 x 1, order 5 x 1, order 4 x 1`,
  ],
  'reloadStep all: the whole reload is rolled back if the last kid fails': [
    { startKids: 3, maxKids: 3, minKids: 3, reloadStep: 'all', sendsPressureNotices: true },
    `
      reload; turn: spawn 4; turn: spawn 5; turn: spawn 6; 4 says idle 1; 5 says idle 1;
      6 dies: gone 6, kill 4 for failed reload, kill 5 for failed reload, reloadFailed 6;
      turn; kids: idle, idle, idle, killed, killed`,
  ],
  'reloadStep all: a second `idle` from a ready kid is a protocol violation': [
    { startKids: 2, maxKids: 2, minKids: 2, reloadStep: 'all', sendsPressureNotices: true },
    'reload; turn: spawn 3; turn: spawn 4; 3 says idle 1; 3 says idle 1: kill 3 for protocol',
  ],
})

const switching = { startKids: 1, maxKids: 1, reloadStep: 'all' } as const

testScripts({
  'reloadStep all: without an old kid, the switch happens without the 1 s delay': [
    switching,
    '1 dies: gone 1; reload; turn: spawn 2; 2 says idle 1; turn: up 2, reloaded',
  ],
  'reloadStep all: the 1 s delay before the switch restarts if all new kids die during it': [
    switching,
    `
      reload; turn: spawn 2; 2 says idle 1; turn: closing 1; 2 dies: gone 2; pass 1000: spawn 3;
      3 says idle 1; turn: closing 1; pass 999; pass 1: up 3, leaving 1 reload, leave 1, reloaded`,
  ],
  'reloadStep all: a new kid that has been killed is not waited for': [
    { ...switching, startKids: 2, maxKids: 2 },
    `
      reload; turn: spawn 3; turn: spawn 4; 3 says idle 1; 4 kill: kill 4 for asked;
      turn: closing 1, closing 2, spawn 5`,
  ],
  'reloadStep all: a kid awaiting the switch may request a shutdown, but not send `idle` twice': [
    switching,
    `
      reload; turn: spawn 2; 2 says idle 1; 2 says shutdown graceful: shutdownAsked 2;
      2 says idle 1: kill 2 for protocol`,
  ],
})
