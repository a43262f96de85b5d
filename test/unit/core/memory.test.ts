/** Tests how many kids fit in memory, and how that limits the pool. */

import t from 'tap'
import {
  expectedKidBytes,
  extraKidsThatFit,
  kidsThatFit,
  type MemoryReading,
  maxKidsForMemory,
  maxOldSpaceBytesPerKid,
} from '../../../src/core/pool/memory.js'
import fc from '../../support/harness/fast-check.js'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/**
 * A memory reading from values in MB: other processes use 100, and each of `kids` uses `perKid`.
 */
function memoryReading(limit: number, perKid: number, kids = 1): MemoryReading {
  const ofKids = kids * perKid * 1e6
  return {
    limit: limit * 1e6,
    used: 100e6 + ofKids,
    kidsTotalBytes: ofKids,
    kidAverageBytes: perKid * 1e6,
  }
}

const fitCases: [string, MemoryReading, fits: number, more: number][] = [
  ['each kid is counted with 25% headroom', memoryReading(900, 80), 8, 8],
  ['the result does not depend on the current number of kids', memoryReading(900, 80, 5), 8, 8],
  ['room is left for the extra kid that a reload needs', memoryReading(360, 80), 2, 2],
  ['not even that extra kid may fill memory to the limit', memoryReading(340, 80), 1, 1],
  ['a small kid is counted at the minimum size', memoryReading(500, 9), 10, 10],
  ['before any kid is up, a large size is assumed', memoryReading(510, 0), 2, 2],
  ['no kid fits if other processes use everything', memoryReading(100, 80), 0, 0],
  ['no kid fits if usage exceeds the limit', memoryReading(50, 80), 0, 0],
  // The two values are not read at the same moment.
  ["the kids' total may exceed the reported usage", { ...memoryReading(900, 80), used: 0 }, 9, 9],
]

for (const [title, reading, fits, more] of fitCases) {
  t.test(`kidsThatFit: ${title}`, async (t) => {
    t.equal(kidsThatFit(reading), fits)
    t.equal(extraKidsThatFit(reading, 1), more)
  })
}

t.test(
  'kidsThatFit: the pool stays below the memory limit, even after growth or with one extra kid',
  async () => {
    const megabytes = fc.integer({ min: 1, max: 100_000 })
    fc.assert(
      fc.property(megabytes, megabytes, fc.nat(50), (limit, perKid, kids) => {
        const reading = memoryReading(limit, perKid, kids)
        const fittingKids = kidsThatFit(reading)
        const freeBytes = reading.limit - 100e6
        const hasRoom =
          fittingKids * expectedKidBytes(reading) <= freeBytes &&
          (fittingKids + 1) * reading.kidAverageBytes <= freeBytes
        return fittingKids === 0 || (hasRoom && extraKidsThatFit(reading, fittingKids) >= 1)
      }),
    )
  },
)

t.test(
  'memory: the pool always gets minSpare and one kid, and never more than maxKids',
  async (t) => {
    t.equal(maxKidsForMemory({ maxKids: 16, minSpare: 0 }, memoryReading(50, 80)), 1)
    t.equal(maxKidsForMemory({ maxKids: 16, minSpare: 3 }, memoryReading(50, 80)), 3)
    t.equal(maxKidsForMemory({ maxKids: 4, minSpare: 1 }, memoryReading(9_000, 80)), 4)
    t.equal(extraKidsThatFit(undefined, 16), Number.POSITIVE_INFINITY)
  },
)

t.test('memory: heaps that could outgrow the limit get a smaller old space', async (t) => {
  // A container of 1 GB, and one of 8 GB.
  t.equal(maxOldSpaceBytesPerKid(memoryReading(1_074, 50), 4, 587e6), 136)
  t.equal(maxOldSpaceBytesPerKid(memoryReading(8_590, 50), 4, 4_345e6), 1_928)
  t.equal(maxOldSpaceBytesPerKid(memoryReading(8_590, 50), 4, 2_000e6), undefined)
  t.equal(maxOldSpaceBytesPerKid(memoryReading(300, 50), 4, 587e6), 0, 'fewer kids would fit')
})

const elasticSettings = { startKids: 2, maxKids: 16, minKids: 0, minSpare: 1, maxSpare: 4 }

/** Unlike `runTurns`, this goes on after a burst of spawns, to show what later turns report. */
function runManyTurns(scenario: Scenario) {
  return Array.from({ length: 20 }, () => scenario.turn()).flat()
}

/** Brings pending kids up until there are none left. Returns all effects. */
function startAllKids(scenario: Scenario) {
  const effects = runManyTurns(scenario)
  for (
    let pendingKids = scenario.kidsInState('pending');
    pendingKids.length > 0;
    pendingKids = scenario.kidsInState('pending')
  ) {
    for (const kid of pendingKids) effects.push(...scenario.receiveLine(kid, 'idle 1'))
    effects.push(...runManyTurns(scenario))
  }
  return effects
}

t.test('memory: limits the growth of the pool, which is reported once', async (t) => {
  const scenario = Scenario.ready(elasticSettings)
  scenario.dispatch({ type: 'memory', memory: memoryReading(640, 80, 2) })
  scenario.arriveAndTurn(2)
  for (const kid of [1, 2]) scenario.answerOrder(kid, 1)
  const effects = [...scenario.arrive(40), ...runManyTurns(scenario)]
  t.equal(scenario.state.kids.size, 5)
  t.same(
    ofType(effects, 'memoryShort').map(({ kids }) => kids),
    [5],
  )
  scenario.dispatch({ type: 'memory', memory: undefined })
  runManyTurns(scenario)
  t.equal(scenario.state.kids.size, 16, 'only maxKids applies without a memory limit')
})

t.test('memory: a pool that is already too large keeps its kids', async (t) => {
  const scenario = Scenario.ready({ ...elasticSettings, startKids: 4 })
  scenario.dispatch({ type: 'memory', memory: memoryReading(200, 80, 4) })
  t.same(ofType(scenario.advance(30_000), 'leaving'), [])
})

t.test(
  'memory: one initial kid starts first, and the others once they are known to fit',
  async (t) => {
    const scenario = new Scenario({ ...elasticSettings, startKids: 4 })
    scenario.dispatch({ type: 'memory', memory: memoryReading(320, 0) })
    t.equal(ofType(runManyTurns(scenario), 'spawn').length, 1)
    scenario.receiveLine(1, 'idle 1')
    scenario.dispatch({ type: 'memory', memory: memoryReading(320, 40) })
    const effects = runManyTurns(scenario)
    t.equal(ofType(effects, 'spawn').length, 3)
    t.same(ofType(effects, 'memoryShort'), [])
  },
)

t.test(
  'memory: a reload without room for a second pool starts kids as old ones exit',
  async (t) => {
    const scenario = Scenario.ready({ ...elasticSettings, startKids: 4 })
    // Room for four kids, plus one extra.
    scenario.dispatch({ type: 'memory', memory: memoryReading(530, 80, 4) })
    scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
    let peak = 0
    const effects = scenario.turn()
    for (let i = 0; i < 20 && ofType(effects, 'reloaded').length === 0; i++) {
      effects.push(...startAllKids(scenario))
      peak = Math.max(peak, scenario.state.kids.size)
      for (const kid of scenario.kidsInState('leaving')) effects.push(...scenario.reap(kid))
    }
    t.equal(ofType(effects, 'reloaded').length, 1)
    t.equal(peak, 5)
  },
)

t.test('memory: a reload without any free memory replaces one kid at a time', async (t) => {
  const scenario = Scenario.ready(elasticSettings)
  scenario.dispatch({ type: 'memory', memory: memoryReading(50, 80, 2) })
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  const effects = startAllKids(scenario)
  t.equal(ofType(effects, 'spawn').length, 1)
  for (const kid of scenario.kidsInState('leaving')) scenario.reap(kid)
  effects.push(...scenario.advance(3_000))
  t.equal(ofType(effects, 'reloaded').length, 1)
})

t.test('maxOldSpaceBytesPerKid: sets no limit if the heaps fit exactly', async (t) => {
  t.equal(maxOldSpaceBytesPerKid(memoryReading(2_100, 50), 2, 1_000e6), undefined)
})

testScripts({
  'memory: a canary waits until there is room for its kid': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 recycleRequested; turn: spawn kid2; memoryReading limit=100MB perKid=100MB;
      reloadWithCanary 60000ms: canaryBegan; runFor 5000ms; memoryReading limit=900MB perKid=100MB;
      turn: spawn kid3`,
  ],
})
