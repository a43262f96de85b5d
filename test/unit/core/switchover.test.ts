/**
 * Tests `reloadStep: 'all'`: either all clients switch to the new kids in one turn, or none does.
 */

import { test } from 'tap'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/** A pool of `kids` kids whose reload has just begun. */
function reloadingPool(kids: number): Scenario {
  const poolSizes = { startKids: kids, maxKids: kids, minKids: kids, readyTimeout: 60_000 }
  const scenario = Scenario.ready({ ...poolSizes, reloadStep: 'all', sendsPressureNotices: true })
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  scenario.runTurns()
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
    scenario.runTurns()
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
      reload; turn: spawn kid4; turn: spawn kid5; turn: spawn kid6;
      kidStates: idle, idle, idle, pending, pending, pending; kid4 sends idle slots=1;
      kid5 sends idle slots=1; runFor 9500ms;
      kidStates: idle, idle, idle, pending, pending, pending (who has said idle is not late);
      kid3 acceptsNewClient; kid6 sends idle slots=1;
      turn: send closeAfterResponses to kid1, send closeAfterResponses to kid2,
        send closeAfterResponses to kid3, watch listener0
        (old kids announce the end of their connections);
      kid2 acceptsNewClient; kid2 sends park seq=2 count=1; runFor 990ms: watch listener0;
      kidStates: idle, idle, busy, pending, pending, pending;
      runFor 20ms: up kid4, leaving kid1 reason="reload", send leave to kid1, up kid5,
        leaving kid2 reason="reload", send leave to kid2, up kid6, leaving kid3 reason="reload",
        send leave to kid3, reloaded, send closeParked to kid2 reason="stop"
        (no client goes on with the old release);
      connect 3 clients + turn: unwatch listener0, order kid6 to accept 1, order kid5 to accept 1,
        order kid4 to accept 1`,
  ],
  'reloadStep all: the whole reload is rolled back if the last kid fails': [
    { startKids: 3, maxKids: 3, minKids: 3, reloadStep: 'all', sendsPressureNotices: true },
    `
      reload; turn: spawn kid4; turn: spawn kid5; turn: spawn kid6; kid4 sends idle slots=1;
      kid5 sends idle slots=1;
      kid6 dies: gone kid6, kill kid4 reason="failed reload", kill kid5 reason="failed reload",
        reloadFailed kid6;
      turn; kidStates: idle, idle, idle, killed, killed`,
  ],
  'reloadStep all: a second `idle` from a ready kid is a protocol violation': [
    { startKids: 2, maxKids: 2, minKids: 2, reloadStep: 'all', sendsPressureNotices: true },
    `
      reload; turn: spawn kid3; turn: spawn kid4; kid3 sends idle slots=1;
      kid3 sends idle slots=1: kill kid3 reason="protocol"`,
  ],
})

const switching = { startKids: 1, maxKids: 1, reloadStep: 'all' } as const

testScripts({
  'reloadStep all: without an old kid, the switch happens without the 1 s delay': [
    switching,
    `
      kid1 dies: gone kid1; reload; turn: spawn kid2; kid2 sends idle slots=1;
      turn: up kid2, reloaded`,
  ],
  'reloadStep all: the 1 s delay before the switch restarts if all new kids die during it': [
    switching,
    `
      reload; turn: spawn kid2; kid2 sends idle slots=1; turn: send closeAfterResponses to kid1;
      kid2 dies: gone kid2; runFor 1000ms: spawn kid3; kid3 sends idle slots=1;
      turn: send closeAfterResponses to kid1; runFor 999ms;
      runFor 1ms: up kid3, leaving kid1 reason="reload", send leave to kid1, reloaded`,
  ],
  'reloadStep all: a new kid that has been killed is not waited for': [
    { ...switching, startKids: 2, maxKids: 2 },
    `
      reload; turn: spawn kid3; turn: spawn kid4; kid3 sends idle slots=1;
      kid4 killRequested: kill kid4 reason="asked";
      turn: send closeAfterResponses to kid1, send closeAfterResponses to kid2, spawn kid5`,
  ],
  'reloadStep all: a kid awaiting the switch may request a shutdown, but not send `idle` twice': [
    switching,
    `
      reload; turn: spawn kid2; kid2 sends idle slots=1;
      kid2 sends shutdown graceful: shutdownAsked kid2;
      kid2 sends idle slots=1: kill kid2 reason="protocol"`,
  ],
})
