/** Tests rolling reloads, failed reloads, parking, resizing and handover. */

import { test } from 'tap'
import { getKidState } from '../../../src/core/kids/kid-states.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/** A fixed pool whose reloads start all new kids at once, unless `changes` overrides that. */
function fixedPool(kids: number, changes: Partial<CoreSettings> = {}): Scenario {
  const poolSizes = { startKids: kids, maxKids: kids, minKids: kids }
  return Scenario.ready({ ...poolSizes, reloadStep: kids, ...changes })
}

function reload(scenario: Scenario, changes: Partial<CoreSettings> = {}): void {
  scenario.dispatch({ type: 'reload', settings: { ...scenario.state.settings, ...changes } })
}

/** The number of kids that can take orders, now or when they have a free slot. */
function countServingKids(scenario: Scenario): number {
  return scenario.poolSnapshot.stayingCount - scenario.poolSnapshot.startingCount
}

/** Advances time in one-second steps, bringing pending kids up and reaping exiting ones. */
function settle(scenario: Scenario, seconds = 20): void {
  for (let i = 0; i < seconds; i++) {
    scenario.runTurns()
    for (const kid of scenario.kidsInState('pending')) scenario.receiveLine(kid, 'idle 1')
    for (const kid of scenario.kidsInState('leaving')) {
      while (scenario.kid(kid).held > 0) scenario.finishConnection(kid)
      scenario.reap(kid)
    }
    for (const kid of scenario.kidsInState('killed')) scenario.reap(kid)
    scenario.advance(1_000)
  }
}

test('reload: is reported as stuck if new kids keep dying, and the next one replaces all kids', async (t) => {
  const scenario = fixedPool(3, { reloadStep: 1 })
  reload(scenario)
  scenario.runTurns()
  scenario.receiveLine(4, 'idle 1')
  const stuckReports: number[] = []
  for (let deaths = 1; deaths <= 4; deaths++) {
    scenario.runTurns()
    const [kid = 0] = scenario.kidsInState('pending')
    for (const effect of ofType(scenario.reap(kid), 'reloadStuck'))
      stuckReports.push(deaths, effect.kid)
  }
  t.same(stuckReports, [3, 7])
  t.same(scenario.kidsInState('idle'), [2, 3, 4], 'old and new kids serve')

  reload(scenario)
  scenario.runTurns()
  t.equal(ofType(scenario.reap(scenario.kidsInState('pending')[0] ?? 0), 'reloadFailed').length, 1)
  t.equal(scenario.state.generations.current, 2)
  t.same(scenario.kidsInState('idle'), [2, 3, 4], 'a failed reload changes nothing')

  reload(scenario)
  settle(scenario)
  t.equal(scenario.state.rollout, undefined)
  t.ok([...scenario.state.kids.values()].every(({ generation }) => generation === 4))
  t.equal(countServingKids(scenario), 3)
})

test('reload: if a new kid dies before any is up, the old generation keeps serving', async (t) => {
  const scenario = fixedPool(3)
  const before = scenario.state.settings
  reload(scenario, { stopTimeout: 5 })
  scenario.runTurns()
  const effects = scenario.reap(5)
  t.same(
    ofType(effects, 'reloadFailed').map(({ generation, kid }) => [generation, kid]),
    [[2, 5]],
  )
  t.same(
    ofType(effects, 'kill').map(({ kid, reason }) => [kid, reason]),
    [
      [4, 'failed reload'],
      [6, 'failed reload'],
    ],
    'the remaining new kids are killed',
  )
  t.equal(scenario.state.generations.current, 1)
  t.equal(scenario.state.settings, before, 'the old settings are restored')
  for (const kid of [4, 6]) scenario.reap(kid)
  t.same(scenario.kidsInState('idle'), [1, 2, 3])
  t.equal(ofType(scenario.arriveAndTurn(3), 'order').length, 3, 'all old kids take orders')
  for (const kid of [1, 2, 3]) scenario.answerOrder(kid, 1)
  for (const kid of [1, 2, 3]) scenario.finishConnection(kid)
  t.same(ofType(scenario.advance(30_000), 'leave'), [], 'no old kid is drained')
  t.same(ofType(scenario.advance(30_000), 'spawn'), [])
})

test('reload: a new kid that misses readyTimeout fails the reload', async (t) => {
  const scenario = fixedPool(1)
  reload(scenario, { readyTimeout: 1_000 })
  scenario.runTurns()
  t.same(
    ofType(scenario.advance(1_001), 'kill').map(({ reason }) => reason),
    ['ready timeout'],
  )
  t.equal(ofType(scenario.reap(2), 'reloadFailed').length, 1)
})

test('reload: a second reload is ignored while the first has no kid up', async (t) => {
  const scenario = fixedPool(2)
  reload(scenario)
  scenario.runTurns()
  reload(scenario, { acceptTimeout: 7 })
  t.equal(scenario.state.generations.current, 2)
  t.not(scenario.state.settings.acceptTimeout, 7)
})

test('reload: a busy elastic pool is replaced at its current size', async (t) => {
  const scenario = Scenario.ready({
    startKids: 5,
    minKids: 0,
    minSpare: 1,
    maxSpare: 5,
    maxKids: 5,
    reloadStep: 5,
  })
  scenario.arriveAndTurn(5)
  for (let kid = 1; kid <= 5; kid++) scenario.answerOrder(kid, 1)
  reload(scenario, { startKids: 1 })
  scenario.runTurns()
  t.equal(scenario.poolSnapshot.startingCount, 5)
  settle(scenario)
  t.equal(scenario.state.rollout, undefined)
  t.ok(
    [...scenario.state.kids.values()].every(({ generation }) => generation === 2),
    'no old kid is left',
  )
  t.equal(scenario.counters.done, 5)
})

test('reload: finishes even if the pool is shrunk meanwhile', async (t) => {
  const scenario = fixedPool(3)
  reload(scenario)
  scenario.turn()
  for (let i = 0; i < 2; i++) scenario.dispatch({ type: 'resize', by: -1 })
  settle(scenario)
  t.equal(scenario.state.rollout, undefined)
  t.same(scenario.kidsInState('idle').length, 1)
})

test('reload: to a smaller pool retires the surplus old kids one per second', async (t) => {
  const scenario = fixedPool(4)
  reload(scenario, { startKids: 2, maxKids: 2, minKids: 2 })
  settle(scenario)
  t.equal(scenario.state.rollout, undefined)
  t.same(
    [...scenario.state.kids.values()].map((kid) => [kid.generation, getKidState(kid)]),
    [
      [2, 'idle'],
      [2, 'idle'],
    ],
  )
})

test('reload: works normally after the server was parked during the previous one', async (t) => {
  const scenario = fixedPool(2)
  reload(scenario, { stopTimeout: 7 })
  scenario.runTurns()
  scenario.dispatch({ type: 'park' })
  t.equal(
    scenario.state.generations.current,
    1,
    'the generation is restored, because no new kid was up',
  )
  t.not(scenario.state.settings.stopTimeout, 7)
  for (const kid of scenario.kidsInState('leaving'))
    t.same(ofType(scenario.reap(kid), 'reloaded'), [])
  reload(scenario)
  settle(scenario)
  t.equal(scenario.state.generations.current, 3)
  t.equal(scenario.poolSnapshot.idleCount, 2)
})

for (const graceful of [true, false]) {
  test(`reload: ends without a result in a ${graceful ? 'graceful' : 'quick'} stop`, async (t) => {
    const scenario = fixedPool(2)
    reload(scenario)
    scenario.runTurns()
    scenario.stop(graceful)
    const effects = scenario.turn()
    for (const kid of [...scenario.state.kids.keys()]) effects.push(...scenario.reap(kid))
    t.same(ofType(effects, 'reloaded'), [])
    t.same(ofType(effects, 'reloadFailed'), [])
    t.equal(scenario.state.phase, 'stopped')
  })
}

testScripts({
  'reload: each new kid that comes up drains exactly one old kid': [
    { startKids: 3, maxKids: 3, minKids: 3, reloadStep: 3 },
    `
      reload; turn: spawn kid4; turn: spawn kid5; turn: spawn kid6;
      kidStates: idle, idle, idle, pending, pending, pending (the new ones stand beside the old);
      kid4 sends idle slots=1: up kid4, leaving kid1 reason="reload", send leave to kid1;
      kidStates: leaving, idle, idle, idle, pending, pending (never fewer than before);
      kid5 sends idle slots=1: up kid5, leaving kid2 reason="reload", send leave to kid2;
      kidStates: leaving, leaving, idle, idle, idle, pending (never fewer than before);
      kid6 sends idle slots=1: up kid6, leaving kid3 reason="reload", send leave to kid3, reloaded;
      kidStates: leaving, leaving, leaving, idle, idle, idle (never fewer than before)`,
  ],
  'reload: finishes even while a replacement kid is still starting': [
    { startKids: 2, maxKids: 2, minKids: 2, reloadStep: 2 },
    `
      reload; turn: spawn kid3; turn: spawn kid4;
      kid3 sends idle slots=1: up kid3, leaving kid1 reason="reload", send leave to kid1;
      kid3 sends leaving reason="served its time": leaving kid3 reason="served its time";
      turn: spawn kid5;
      kid4 sends idle slots=1: up kid4, leaving kid2 reason="reload", send leave to kid2, reloaded;
      kidStates: leaving, leaving, leaving, idle, pending`,
  ],
  'reload: old kids take orders until they are drained': [
    { startKids: 2, maxKids: 2, minKids: 2, reloadStep: 2 },
    `
      reload; turn: spawn kid3; turn: spawn kid4;
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid1 accepts 1; kid2 accepts 1; kidStates: busy, busy, pending, pending`,
  ],
  'reload: a busy old kid is drained last, and finishes its connection': [
    { startKids: 2, maxKids: 2, minKids: 2, reloadStep: 2 },
    `
      kid2 acceptsNewClient; reload; turn: watch listener0, spawn kid3; turn: spawn kid4;
      kid3 sends idle slots=1: up kid3, leaving kid1 reason="reload", send leave to kid1;
      kid4 sends idle slots=1: up kid4, leaving kid2 reason="reload", send leave to kid2, reloaded;
      kid2 finishesConnection: done kid2 count=1`,
  ],
  'reload: the number of a failed generation is not reused': [
    { startKids: 1, maxKids: 1, minKids: 1, reloadStep: 1 },
    `
      reload; turn: spawn kid2; kid2 dies: gone kid2, reloadFailed kid2; reload; turn: spawn kid3;
      kid3 sends idle slots=1: up kid3, leaving kid1 reason="reload", send leave to kid1, reloaded`,
  ],
  'reload: once a new kid has been up, further kid deaths no longer roll it back': [
    { startKids: 2, maxKids: 2, minKids: 2, reloadStep: 2 },
    `
      reload; turn: spawn kid3; turn: spawn kid4;
      kid3 sends idle slots=1: up kid3, leaving kid1 reason="reload", send leave to kid1;
      kid4 dies: gone kid4; kid1 dies: gone kid1; turn: spawn kid5;
      kidStates: idle, idle, pending (another takes the place of the one that died);
      kid5 sends idle slots=1: up kid5, leaving kid2 reason="reload", send leave to kid2, reloaded`,
  ],
  'reload: an on-demand pool tests the new handler with one kid': [
    { startKids: 0, minKids: 0, minSpare: 0, idleTimeout: 60000 },
    `
      startWithoutKids; turn: watch listener0; reload; turn: spawn kid1;
      kid1 dies: gone kid1, reloadFailed kid1`,
  ],
  'parked server: drains all kids but keeps the listeners, and a reload serves the backlog': [
    { startKids: 2, maxKids: 2, minKids: 2, reloadStep: 2 },
    `
      parkServer: send leave to kid1, send leave to kid2, unwatch listener0, serverParked;
      kid1 dies: gone kid1; kid2 dies: gone kid2; connect 3 clients (nobody looks); runFor 60000ms;
      reload; turn: spawn kid3; turn: spawn kid4; kid3 sends idle slots=1: up kid3, reloaded;
      turn: order kid3 to accept 1`,
  ],
  'upgrade handover: the old parent leaves the backlog alone, and counts nothing as abandoned': [
    { startKids: 1, maxKids: 1, minKids: 1, reloadStep: 1 },
    `
      kid1 acceptsNewClient; connect 5 clients;
      handOverToNewParent: send leave to kid1, close listener0;
      kid1 finishesConnection: done kid1 count=1; kid1 dies: gone kid1, serverStopped`,
  ],
  'upgrade handover: a parked server stops immediately': [
    { startKids: 1, maxKids: 1, minKids: 1, reloadStep: 1 },
    `
      parkServer: send leave to kid1, unwatch listener0, serverParked; kid1 dies: gone kid1;
      handOverToNewParent: close listener0, serverStopped`,
  ],
})

testScripts({
  'reload: is not failed by a kid of an earlier generation that never came up': [
    { startKids: 1, maxKids: 1 },
    'kid1 recycleRequested; turn: spawn kid2; reload; kid2 dies: gone kid2; turn: spawn kid3',
  ],
})

test('reload: parking the server keeps the new generation only if one of its kids has been up', async (t) => {
  for (const isUp of [false, true]) {
    const scenario = Scenario.ready()
    scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
    scenario.turn()
    if (isUp) scenario.receiveLine(3, 'idle 1')
    scenario.dispatch({ type: 'park' })
    t.equal(scenario.state.generations.current, isUp ? 2 : 1)
  }
})

for (const reloadStep of [1, 0]) {
  test(`reload: an elastic pool keeps its old kids if only one new kid starts (reloadStep ${reloadStep})`, async (t) => {
    const elastic = { startKids: 4, minKids: 0, minSpare: 1, maxSpare: 4, maxKids: 8 }
    const scenario = Scenario.ready({ ...elastic, reloadStep })
    scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
    const run = (seconds: number, starts: (kid: number) => boolean) => {
      for (let second = 0; second < seconds; second++) {
        scenario.advance(1_000)
        for (const kid of scenario.kidsInState('pending')) {
          if (starts(kid)) scenario.receiveLine(kid, 'idle 1')
          else scenario.reap(kid)
        }
        for (const kid of scenario.kidsInState('leaving')) scenario.reap(kid)
      }
      return scenario.kidsInState('idle').map((kid) => scenario.kid(kid).generation)
    }
    const keptCount = reloadStep === 0 ? 2 : 3
    t.strictSame(
      run(40, (kid) => kid === 5),
      [...new Array(keptCount).fill(1), 2],
    )
    t.strictSame(
      run(45, () => true),
      [2, 2, 2, 2],
      'the reload completes once new kids start',
    )
  })
}
