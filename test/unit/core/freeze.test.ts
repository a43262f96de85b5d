/** Tests that a pool keeps its current kids after the code on disk was rejected. */

import { test } from 'tap'
import type { Effect } from '../../../src/core/events.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { effectTypes, Scenario } from './scenario.js'
import { clusterApp, testScripts, unitIsUp } from './scripts.js'

function frozenPool(changes: Partial<CoreSettings> = {}): Scenario {
  const scenario = Scenario.ready(changes)
  scenario.dispatch({ type: 'freeze' })
  return scenario
}

const poolChanges = (effects: readonly Effect[]) =>
  effectTypes(effects).filter((name) => name === 'spawn' || name === 'leave')

/** Serves connections sequentially, as long as a kid accepts them. */
function serve(scenario: Scenario, count: number): Effect[] {
  return Array.from({ length: count }).flatMap(() => {
    const effects = scenario.arriveAndTurn()
    const [kid] = scenario.kidsInState('ordered')
    if (kid === undefined) return effects
    return [
      ...effects,
      ...scenario.answerOrder(kid, 1),
      ...scenario.finishConnection(kid),
      ...scenario.turn(),
    ]
  })
}

const causes: [string, Partial<CoreSettings>, (scenario: Scenario) => Effect[]][] = [
  ['maxAge', { maxAge: 5_000 }, (scenario) => scenario.advanceSeconds(7)],
  ['maxConnections', { maxConnections: 3 }, (scenario) => serve(scenario, 10)],
  [
    'maxRss',
    {},
    (scenario) => [
      ...scenario.dispatch({ type: 'recycle', kid: 1 }),
      ...scenario.advanceSeconds(3),
    ],
  ],
  [
    'waiting clients',
    {},
    (scenario) => [
      ...scenario.arriveAndTurn(9),
      ...scenario.answerOrder(1, 1),
      ...scenario.answerOrder(2, 1),
      ...scenario.turn(),
    ],
  ],
  ['idleTimeout', { minKids: 0, idleTimeout: 2_000 }, (scenario) => scenario.advanceSeconds(5)],
  ['a crash', {}, (scenario) => [...scenario.reap(1), ...scenario.advanceSeconds(3)]],
]

for (const [cause, settings, trigger] of causes) {
  test(`frozen pool: ${cause} changes a normal pool, but not a frozen one`, async (t) => {
    t.notSame(poolChanges(trigger(Scenario.ready(settings))), [])
    t.same(poolChanges(trigger(frozenPool(settings))), [])
  })
}

test('frozen pool: a kid near maxConnections keeps serving beyond the limit', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxConnections: 10 })
  serve(scenario, 9)
  scenario.reap(2)
  scenario.dispatch({ type: 'freeze' })
  t.same(poolChanges(serve(scenario, 5)), [])
  t.equal(scenario.kid(1).acceptedCount, 14)
})

test('frozen pool: with maxConnections 1, no kid serves a second connection', async (t) => {
  const scenario = frozenPool({ maxConnections: 1 })
  serve(scenario, 2)
  t.same(scenario.kidsInState('leaving'), [1, 2])
})

test('frozen pool: ends when the last kid dies, and the whole pool starts again', async (t) => {
  const scenario = frozenPool()
  scenario.reap(1)
  scenario.reap(2)
  scenario.turn()
  scenario.receiveLine(3, 'idle 1')
  scenario.turn()
  t.same(scenario.kidsInState('pending'), [4])
})

test('frozen pool: a reload replaces the frozen kids, and the new kids can be recycled', async (t) => {
  const scenario = frozenPool({ startKids: 1 })
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  scenario.turn()
  t.ok(effectTypes(scenario.receiveLine(2, 'idle 1')).includes('reloaded'))
  scenario.dispatch({ type: 'recycle', kid: 2 })
  t.same(poolChanges(scenario.turn()), ['spawn'])
})

function frozenAfterFailedStart(changes: Partial<CoreSettings> = {}): Scenario {
  const scenario = Scenario.ready(changes)
  scenario.dispatch({ type: 'freeze', thawsOnStart: true })
  return scenario
}

test('frozen pool after a failed start: retries one kid with backoff, and refills once it is up', async (t) => {
  const scenario = frozenAfterFailedStart({ startKids: 4, maxKids: 4 })
  t.same(poolChanges(scenario.advanceSeconds(5)), [], 'no attempt while no kid is needed')
  for (const kid of [2, 3, 4]) scenario.reap(kid)
  scenario.turn()
  for (const [kid, backoffSeconds] of [
    [5, 2],
    [6, 4],
  ] as const) {
    t.same(poolChanges(scenario.advanceSeconds(1)), [])
    t.same(scenario.kidsInState('pending'), [kid])
    scenario.reap(kid)
    t.same(poolChanges(scenario.advanceSeconds(backoffSeconds - 1)), [])
    t.same(poolChanges(scenario.advanceSeconds(1)), ['spawn'])
  }
  t.ok(effectTypes(scenario.receiveLine(7, 'idle 1')).includes('thawed'))
  scenario.advanceSeconds(2)
  t.same(scenario.kidsInState('pending'), [8, 9])
})

for (const [cause, settings, trigger] of causes.slice(0, 3)) {
  test(`frozen pool after a failed start: a kid that reaches ${cause} serves until its successor is up`, async (t) => {
    const scenario = frozenAfterFailedStart({ startKids: 1, ...settings })
    scenario.advanceSeconds(1)
    t.same(poolChanges(trigger(scenario)), ['spawn'])
    t.same(poolChanges(scenario.receiveLine(2, 'idle 1')), ['leave'])
  })
}

test('frozen pool after a failed start: with reloadStep 0, no running kid is drained for a retry', async (t) => {
  const scenario = frozenAfterFailedStart({ reloadStep: 0, maxKids: 2, maxAge: 2_000 })
  t.same(poolChanges(scenario.advanceSeconds(10)), [])
  scenario.reap(1)
  t.same(poolChanges(scenario.advanceSeconds(2)), ['spawn'])
})

for (const [cause, settings, trigger] of causes.slice(0, 2)) {
  test(`frozen pool: ${cause} marks no kid for replacement`, async (t) => {
    const scenario = frozenPool(settings)
    trigger(scenario)
    t.notOk(scenario.poolSnapshot.hasKidToReplace)
  })
}

test('frozen pool after a failed start: a kid that was near maxConnections drains at the thaw', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxConnections: 10 })
  serve(scenario, 9)
  scenario.reap(2)
  scenario.dispatch({ type: 'freeze', thawsOnStart: true })
  scenario.advance(1_000)
  t.same(poolChanges(scenario.receiveLine(3, 'idle 1')), ['leave'])
})

testScripts({
  'frozen pool after a failed start: only a kid that was spawned later thaws it': [
    { startKids: 3 },
    `
      kid3 dies: gone kid3; turn: spawn kid4; freezePool thawsOnStart;
      kid4 sends idle slots=1: up kid4; kid2 dies: gone kid2; runFor 1000ms: spawn kid5;
      kid5 sends idle slots=1: up kid5, poolThawedBy kid5`,
  ],
  'frozen pool after a failed start: without a kid, there is no pause and no thaw': [
    { startKids: 1 },
    `
      kid1 dies: gone kid1; freezePool thawsOnStart; turn: spawn kid2;
      kid2 sends idle slots=1: up kid2`,
  ],
  'frozen pool: a cluster worker that comes up does not thaw it': [
    clusterApp,
    `${unitIsUp}; freezePool; kid1 forksWorker: spawn kid3; kid3 listensAndSendsIdle: up kid3`,
  ],
  'frozen pool: a probe that has no room is retried after a second, not at once': [
    {},
    `
      freezePool thawsOnStart; taskLimit kidsThatFit=2;
      kid2 sends leaving reason="tired": leaving kid2 reason="tired"; runFor 5000ms;
      nextTurnIn: 1000ms; kid2 dies: gone kid2; turn: spawn kid3`,
  ],
  'frozen pool: ends when only a cluster primary is left': [
    clusterApp,
    `${unitIsUp}; freezePool; kid2 dies: gone kid2; kid1 recycleRequested; turn: spawn kid3`,
  ],
})
