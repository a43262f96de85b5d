/** Tests how kid indexes are assigned, and that a pool always has a kid with index 0. */

import { test } from 'tap'
import { newKid } from '../../../src/core/kids/kid-record.js'
import { isPoolMember, lowestFreeIndex } from '../../../src/core/kids/pool-indexes.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { settingsWith } from '../../support/harness/core-settings.js'
import { Scenario } from './scenario.js'

function fixedPool(kids: number, changes: Partial<CoreSettings> = {}): Scenario {
  const pool = { startKids: kids, maxKids: kids, minKids: kids, minSpare: kids, maxSpare: kids }
  return Scenario.ready({ ...pool, ...changes })
}

function elasticPool(changes: Partial<CoreSettings> = {}): Scenario {
  return Scenario.ready({ minKids: 0, minSpare: 1, maxSpare: 4, maxKids: 64, ...changes })
}

/** Advances time, bringing all pending kids up and reaping all exiting ones. */
function settle(scenario: Scenario): void {
  for (let i = 0; i < 30; i++) {
    scenario.runTurns()
    for (const number of scenario.kidsInState('pending')) scenario.receiveLine(number, 'idle 1')
    for (const number of [...scenario.kidsInState('leaving'), ...scenario.kidsInState('killed')])
      scenario.reap(number)
    scenario.advance(1_000)
  }
}

/** Maps each kid's number to its index. */
function indexByKid(scenario: Scenario): Record<number, number> {
  return Object.fromEntries([...scenario.state.kids.values()].map((kid) => [kid.number, kid.index]))
}

test('kid index: a new kid gets the lowest index that is not in use', async (t) => {
  const kids = (...list: [index: number, changes?: object][]) =>
    list.map(([index, changes]) => ({
      ...newKid(index + 1, index, 1, settingsWith(), 0),
      ...changes,
    }))
  for (const [list, index] of [
    [kids(), 0],
    [kids([0]), 1],
    [kids([1], [2]), 0],
    [kids([2], [0]), 1],
    [kids([0], [1, { stage: 'leaving' }], [2]), 1],
    [kids([0, { stage: 'killed' }], [1]), 0],
    [kids([0, { replaceReason: 'maxAge' }], [1]), 0],
    [kids([0, { replaceReason: 'maxAge' }], [0]), 1],
  ] as const) {
    t.equal(
      lowestFreeIndex(list),
      index,
      JSON.stringify(list.map((kid) => [kid.index, isPoolMember(kid)])),
    )
  }
})

test('kid index: the initial kids are numbered from 0', async (t) => {
  t.strictSame(indexByKid(fixedPool(3)), { 1: 0, 2: 1, 3: 2 })
})

test('kid index: the replacement of a dead kid inherits its index', async (t) => {
  const scenario = fixedPool(3)
  scenario.reap(2)
  scenario.runTurns()
  t.strictSame(indexByKid(scenario), { 1: 0, 3: 2, 4: 1 })
})

test('kid index: after a reload, the new kids have the same indexes as the old ones', async (t) => {
  const scenario = fixedPool(3)
  scenario.dispatch({ type: 'reload', settings: { ...scenario.state.settings, reloadStep: 3 } })
  scenario.runTurns()
  t.strictSame(indexByKid(scenario), { 1: 0, 2: 1, 3: 2, 4: 0, 5: 1, 6: 2 })
  settle(scenario)
  t.strictSame(indexByKid(scenario), { 4: 0, 5: 1, 6: 2 })
})

test('kid index: after a failed reload, the old kids keep their indexes, without duplicates', async (t) => {
  const scenario = fixedPool(3)
  scenario.dispatch({ type: 'reload', settings: { ...scenario.state.settings, reloadStep: 3 } })
  scenario.runTurns()
  scenario.reap(4)
  for (const kid of [5, 6]) scenario.reap(kid)
  scenario.runTurns()
  t.strictSame(indexByKid(scenario), { 1: 0, 2: 1, 3: 2 })
  scenario.reap(1)
  scenario.runTurns()
  t.strictSame(indexByKid(scenario), { 2: 1, 3: 2, 7: 0 })
})

test('kid index: a recycled kid that still serves has the same index as its successor', async (t) => {
  const scenario = fixedPool(2)
  scenario.dispatch({ type: 'recycle', kid: 1, reason: 'maxRss: 300 MB' })
  scenario.runTurns()
  t.strictSame(indexByKid(scenario), { 1: 0, 2: 1, 3: 0 })
  settle(scenario)
  t.strictSame(indexByKid(scenario), { 2: 1, 3: 0 })
})

test('kid index 0: its kid is not retired when the pool shrinks', async (t) => {
  const scenario = elasticPool({ startKids: 8, maxSpare: 1 })
  settle(scenario)
  t.strictSame(indexByKid(scenario), { 1: 0 })
})

test('kid index 0: its kid is replaced after a death, even if there are enough spares', async (t) => {
  const scenario = elasticPool({ startKids: 3 })
  settle(scenario)
  scenario.reap(2)
  settle(scenario)
  t.strictSame(indexByKid(scenario), { 1: 0, 3: 2 }, 'a kid with another index is not replaced')
  scenario.reap(1)
  scenario.runTurns()
  t.strictSame(indexByKid(scenario), { 3: 2, 4: 0 })
})

test('kid index 0: its kid gets a successor when recycled, even if there are enough spares', async (t) => {
  const scenario = elasticPool({ startKids: 3 })
  settle(scenario)
  scenario.dispatch({ type: 'recycle', kid: 1, reason: 'maxRss: 300 MB' })
  settle(scenario)
  t.strictSame(indexByKid(scenario), { 2: 1, 3: 2, 4: 0 })
})

test('kid index 0: no kid is spawned for it after a failed reload if an old kid has it', async (t) => {
  const scenario = elasticPool({ startKids: 3 })
  settle(scenario)
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  scenario.runTurns()
  scenario.reap(4)
  settle(scenario)
  t.strictSame(indexByKid(scenario), { 1: 0, 2: 1, 3: 2 })
})

test('kid index 0: is restored if its kid dies while the pool is being shrunk', async (t) => {
  const scenario = fixedPool(3)
  scenario.dispatch({ type: 'resize', by: -1 })
  scenario.reap(1)
  settle(scenario)
  t.strictSame(indexByKid(scenario), { 3: 2, 4: 0 })
})

test('kid index 0: an on-demand pool neither keeps nor spawns a kid for it', async (t) => {
  const scenario = Scenario.ready({
    minKids: 0,
    minSpare: 0,
    maxKids: 4,
    idleTimeout: 5_000,
    startKids: 2,
  })
  scenario.reap(1)
  scenario.runTurns()
  t.strictSame(indexByKid(scenario), { 2: 1 })
  settle(scenario)
  t.strictSame(indexByKid(scenario), {})
})
