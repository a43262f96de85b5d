/**
 * Tests `reloadStep: 0`: a kid never runs at the same time as its successor, whatever replaces it.
 */

import t from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/** A fixed pool with in-place replacement. */
function inPlace(kids: number, changes: Partial<CoreSettings> = {}): Scenario {
  const poolSizes = { startKids: kids, maxKids: kids, minKids: kids }
  return Scenario.ready({ ...poolSizes, reloadStep: 0, ...changes })
}

function reload(scenario: Scenario, changes: Partial<CoreSettings> = {}): void {
  scenario.dispatch({ type: 'reload', settings: { ...scenario.state.settings, ...changes } })
  scenario.runTurns()
}

t.test('reloadStep 0: an empty pool retries every second, even after many failures', async (t) => {
  const scenario = inPlace(1)
  reload(scenario)
  scenario.reap(1)
  scenario.runTurns()
  let tries = 0
  for (let second = 0; second < 60; second++) {
    for (const kid of scenario.kidsInState('pending')) scenario.reap(kid)
    const { spawns } = scenario.counters
    scenario.advance(1_000)
    if (scenario.counters.spawns > spawns) tries++
  }
  t.ok(tries >= 59, `${tries} seconds with a try`)
  for (const kid of scenario.kidsInState('pending')) scenario.receiveLine(kid, 'idle 1')
  t.equal(scenario.kidsInState('idle').length, 1, 'the first kid that comes up serves')
})

for (const [condition, replace] of Object.entries({
  recycled: (scenario: Scenario) => scenario.dispatch({ type: 'recycle', kid: 1 }),
  'over maxRss': (scenario: Scenario) =>
    scenario.dispatch({ type: 'recycle', kid: 1, reason: 'maxRss: 300 MB' }),
  'killed and not reaped yet': (scenario: Scenario) => scenario.dispatch({ type: 'kill', kid: 1 }),
  'leaving by itself': (scenario: Scenario) => scenario.receiveLine(1, 'leaving tired'),
})) {
  t.test(
    `reloadStep 0: a kid that is ${condition} gets no successor until it has exited`,
    async (t) => {
      const scenario = inPlace(1)
      replace(scenario)
      scenario.runTurns()
      scenario.advance(3_000)
      t.same([...scenario.state.kids.keys()], [1])
      t.notSame(scenario.states(), ['idle'])
      scenario.reap(1)
      scenario.runTurns()
      t.same(scenario.kidsInState('pending'), [2])
    },
  )
}

t.test(
  'reloadStep 0: a kid near maxConnections gets no successor until it has exited',
  async (t) => {
    const scenario = inPlace(1, { maxConnections: 10 })
    for (let served = 0; served < 10; served++) {
      t.same(scenario.states(), ['idle'])
      scenario.arriveAndTurn()
      scenario.answerOrder(1, 1)
      scenario.finishConnection(1)
      scenario.runTurns()
    }
    t.same(scenario.states(), ['leaving'])
    scenario.reap(1)
    scenario.runTurns()
    t.same(scenario.states(), ['pending'])
  },
)

testScripts({
  'reloadStep 0: the only kid exits before its successor starts, and clients wait': [
    { startKids: 1, maxKids: 1, minKids: 1, reloadStep: 0 },
    `
      reload; turn: leaving kid1 reason="reload", send leave to kid1; kidStates: leaving;
      connect 3 clients + turn: unwatch listener0; runFor 5000ms (that is no overload);
      kidStates: leaving (however long it takes); kid1 dies: gone kid1; turn: spawn kid2;
      kidStates: pending; kid2 sends idle slots=1: up kid2, reloaded;
      turn: order kid2 to accept 1 (who has waited is served)`,
  ],
  'reloadStep 0: kids are replaced one at a time, while the others serve': [
    { startKids: 3, maxKids: 3, minKids: 3, reloadStep: 0 },
    `
      reload; turn: leaving kid1 reason="reload", send leave to kid1;
      kidStates: leaving, idle, idle; kid1 dies: gone kid1; turn: spawn kid4;
      kidStates: idle, idle, pending; kid4 sends idle slots=1: up kid4;
      turn: leaving kid2 reason="reload", send leave to kid2; kidStates: leaving, idle, idle;
      kid2 dies: gone kid2; turn: spawn kid5; kidStates: idle, idle, pending;
      kid5 sends idle slots=1: up kid5; turn: leaving kid3 reason="reload", send leave to kid3;
      kidStates: leaving, idle, idle; kid3 dies: gone kid3; turn: spawn kid6;
      kidStates: idle, idle, pending; kid6 sends idle slots=1: up kid6, reloaded; turn;
      kidStates: idle, idle, idle`,
  ],
  'reloadStep 0: if the first successor fails, no further old kid is drained': [
    { startKids: 3, maxKids: 3, minKids: 3, reloadStep: 0 },
    `
      reload; turn: leaving kid1 reason="reload", send leave to kid1; kid1 dies: gone kid1;
      turn: spawn kid4; kid4 dies: gone kid4, reloadFailed kid4; turn: spawn kid5;
      kidStates: idle, idle, pending (another try, in the place that is free)`,
  ],
  'reloadStep 0: an elastic pool has the same size after the reload': [
    { startKids: 4, reloadStep: 0, minKids: 0, minSpare: 1, maxSpare: 4, maxKids: 12 },
    `
      reload; turn: leaving kid1 reason="reload", send leave to kid1; kid1 dies: gone kid1;
      turn: spawn kid5; kid5 sends idle slots=1: up kid5;
      turn: leaving kid2 reason="reload", send leave to kid2; kid2 dies: gone kid2;
      turn: spawn kid6; kid6 sends idle slots=1: up kid6;
      turn: leaving kid3 reason="reload", send leave to kid3; kid3 dies: gone kid3;
      turn: spawn kid7; kid7 sends idle slots=1: up kid7;
      turn: leaving kid4 reason="reload", send leave to kid4; kid4 dies: gone kid4;
      turn: spawn kid8; kid8 sends idle slots=1: up kid8, reloaded; turn;
      kidStates: idle, idle, idle, idle;
      connect 9 clients + turn: unwatch listener0, order kid8 to accept 1, order kid7 to accept 1,
        order kid6 to accept 1, order kid5 to accept 1, spawn kid9;
      turn (it grows if connections wait)`,
  ],
  "reloadStep 0: the old kid's idle connections are closed after a second": [
    { startKids: 1, maxKids: 1, minKids: 1, reloadStep: 0, sendsPressureNotices: true },
    `
      kid1 acceptsNewClient; kid1 sends park seq=1 count=1; reload;
      turn: watch listener0, leaving kid1 reason="reload", send leave to kid1; runFor 990ms;
      runFor 20ms: send closeParked to kid1 reason="stop"`,
  ],
})

/** An elastic pool of one kid, and new settings with which it would grow beside that kid. */
function growingPool(): { scenario: Scenario; settings: CoreSettings } {
  const scenario = Scenario.ready({ startKids: 1, minKids: 1, minSpare: 1, maxKids: 8 })
  return { scenario, settings: { ...scenario.state.settings, startKids: 2 } }
}

for (const reloadStep of [1, 'all'] as const) {
  for (const outcome of ['succeeds', 'fails'] as const) {
    t.test(
      `a reload that drains first and ${outcome} overlaps no kids, and keeps reloadStep ${reloadStep}`,
      async (t) => {
        const { scenario, settings } = growingPool()
        scenario.state.settings = { ...scenario.state.settings, reloadStep }
        scenario.dispatch({
          type: 'reload',
          settings: { ...settings, reloadStep },
          drainsFirst: true,
        })
        scenario.runTurns()
        scenario.advance(3_000)
        t.strictSame(scenario.states(), ['leaving'])
        scenario.reap(1)
        scenario.runTurns()
        for (const kid of scenario.kidsInState('pending')) {
          if (outcome === 'fails') scenario.reap(kid)
          else scenario.receiveLine(kid, 'idle 1')
        }
        scenario.advance(1_000)
        const { rollout, generations, kids } = scenario.state
        t.strictSame(
          [rollout, generations.current, scenario.state.settings.reloadStep, kids.size > 0],
          [undefined, outcome === 'fails' ? 1 : 2, reloadStep, true],
        )
      },
    )
  }
}

t.test(
  'reloadStep 0: a pool with memory for one kid does not grow beside the old one',
  async (t) => {
    const { scenario, settings } = growingPool()
    const memory = { limit: 500e6, used: 300e6, kidsTotalBytes: 300e6, kidAverageBytes: 300e6 }
    scenario.dispatch({ type: 'memory', memory })
    reload(scenario, { ...settings, reloadStep: 0 })
    scenario.advance(3_000)
    t.strictSame(scenario.states(), ['leaving'])
  },
)
