/** Tests `reloadStep`: how many new kids a reload starts at once, and what makes it start more. */

import t from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { ofType, Scenario } from './scenario.js'

function reloadingPool(kids: number, changes: Partial<CoreSettings> = {}): Scenario {
  const scenario = Scenario.ready({ startKids: kids, maxKids: kids, minKids: kids, ...changes })
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  scenario.runTurns()
  return scenario
}

for (const [kids, reloadStep, atOnce] of [
  [1, undefined, 1],
  [3, undefined, 1],
  [8, undefined, 2],
  [11, undefined, 2],
  [16, undefined, 4],
  [8, 1, 1],
  [8, 3, 3],
  [8, 100, 8],
] as const) {
  const setting = reloadStep === undefined ? 'by default' : `with reloadStep ${reloadStep}`
  t.test(`reload of ${kids} kids ${setting}: runs at most ${atOnce} extra kids`, async (t) => {
    const scenario = reloadingPool(kids, reloadStep === undefined ? {} : { reloadStep })
    t.equal(scenario.kidsInState('pending').length, atOnce)
    const drainedKids: number[] = []
    for (let nextKid = kids + 1; nextKid <= 2 * kids; nextKid++) {
      const effects = scenario.receiveLine(nextKid, 'idle 1')
      drainedKids.push(...ofType(effects, 'leave').map(({ kid }) => kid))
      t.equal(ofType(effects, 'reloaded').length, nextKid === 2 * kids ? 1 : 0)
      scenario.runTurns()
      t.ok(scenario.poolSnapshot.stayingCount <= kids + atOnce)
      t.equal(
        scenario.poolSnapshot.stayingCount - scenario.poolSnapshot.startingCount,
        kids,
        'as many kids serve as before',
      )
    }
    t.equal(drainedKids.length, kids, 'the reload does not wait for old kids to exit')
    t.equal(scenario.counters.spawns, 2 * kids)
  })
}

t.test(
  'reloadStep: if the first batch fails, all old kids keep serving, and no other batch starts',
  async (t) => {
    const scenario = reloadingPool(8)
    t.same(scenario.kidsInState('pending'), [9, 10])
    t.equal(ofType(scenario.reap(9), 'reloadFailed').length, 1)
    scenario.reap(10)
    scenario.runTurns()
    t.same(scenario.kidsInState('idle'), [1, 2, 3, 4, 5, 6, 7, 8])
    t.equal(scenario.counters.spawns, 10)
  },
)

t.test('reloadStep: old kids that die during the reload are replaced immediately', async (t) => {
  const scenario = reloadingPool(8)
  scenario.receiveLine(9, 'idle 1')
  scenario.runTurns()
  t.equal(scenario.kidsInState('pending').length, 2)
  for (const kid of scenario.kidsInState('idle').slice(0, 5)) scenario.reap(kid)
  scenario.runTurns()
  t.equal(scenario.poolSnapshot.stayingCount, 8)
})

t.test(
  'reloadStep: a pool still grows to maxKids for waiting connections during a reload',
  async (t) => {
    const pool = { minKids: 0, minSpare: 1, maxSpare: 4, maxKids: 12 }
    const scenario = reloadingPool(4, pool)
    t.equal(scenario.kidsInState('pending').length, 1)
    scenario.arriveAndTurn(20)
    for (let kid = 1; kid <= 4; kid++) scenario.answerOrder(kid, 1)
    scenario.runTurns()
    t.equal(scenario.poolSnapshot.stayingCount, 12)
  },
)

t.test('reloadStep: if memory is short, the reload waits only for old kids to exit', async (t) => {
  const scenario = reloadingPool(8)
  // There is room for ten kids, and ten are running.
  scenario.state.pool.memory = {
    limit: 530e6,
    used: 500e6,
    kidsTotalBytes: 500e6,
    kidAverageBytes: 50e6,
  }
  for (const kid of [9, 10]) scenario.receiveLine(kid, 'idle 1')
  scenario.runTurns()
  t.same(scenario.kidsInState('pending'), [])
  const [first = 0] = scenario.kidsInState('leaving')
  scenario.reap(first)
  scenario.runTurns()
  t.same(scenario.kidsInState('pending'), [11], 'one new kid for each that has exited')
})
