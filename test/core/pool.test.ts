/** Tests the pure pool sizing policy. */

import t from 'tap'
import {
  type GrowthDemand,
  getPoolNeed,
  newIdleLowWater,
  newSpawnRate,
  type PoolCounts,
  type PoolLimits,
  recordIdleKids,
  type SpawnRate,
  shouldShrink,
} from '../../src/core/pool/pool.js'

const steadyCounts: PoolCounts & GrowthDemand = {
  pending: 0,
  idle: 2,
  staying: 2,
  idleSince: 0,
  hasIndexZero: true,
  unserved: 0,
  initial: 0,
}
const never = Number.POSITIVE_INFINITY
const fixedLimits: PoolLimits = {
  minKids: 2,
  minSpare: 0,
  maxSpare: never,
  maxKids: 4,
  slots: 1,
  idleTimeout: never,
}
const elasticLimits: PoolLimits = {
  minKids: 0,
  minSpare: 2,
  maxSpare: 4,
  maxKids: 64,
  slots: 1,
  idleTimeout: never,
}
const onDemand: PoolLimits = {
  minKids: 0,
  minSpare: 0,
  maxSpare: 4,
  maxKids: 4,
  slots: 1,
  idleTimeout: 60_000,
}

const growthCases: [string, PoolLimits, Partial<PoolCounts & GrowthDemand>, boolean][] = [
  ['no connection waits and the pool is complete', fixedLimits, {}, false],
  ['the pool is one short', fixedLimits, { staying: 1 }, true],
  ['the pool is empty', fixedLimits, { staying: 0 }, true],
  ['the missing kid is starting', fixedLimits, { staying: 2, pending: 1 }, false],
  ['one connection is unserved', fixedLimits, { unserved: 1 }, true],
  [
    'one connection waits, and a kid is starting',
    fixedLimits,
    { unserved: 1, pending: 1, staying: 3 },
    false,
  ],
  [
    'two connections wait, and one kid is starting',
    fixedLimits,
    { unserved: 2, pending: 1, staying: 3 },
    true,
  ],
  [
    'two connections wait for a starting kid with two slots',
    { ...fixedLimits, slots: 2 },
    { unserved: 2, pending: 1 },
    false,
  ],
  [
    'three connections wait for a starting kid with two slots',
    { ...fixedLimits, slots: 2 },
    { unserved: 3, pending: 1 },
    true,
  ],
  [
    'many connections wait, but the pool is at maxKids',
    fixedLimits,
    { unserved: 99, staying: 4 },
    false,
  ],
  [
    'many connections wait, but the pool is above maxKids',
    fixedLimits,
    { unserved: 99, staying: 5 },
    false,
  ],
  [
    'the pool is below its minimum, but at maxKids',
    { ...fixedLimits, maxKids: 1 },
    { staying: 1 },
    false,
  ],
  ['an on-demand pool has no clients', onDemand, { staying: 0, idle: 0 }, false],
  ['an on-demand pool gets a client', onDemand, { staying: 0, idle: 0, unserved: 1 }, true],
  ['no kid has index 0', elasticLimits, { idle: 3, staying: 3, hasIndexZero: false }, true],
  [
    'no kid has index 0, but the pool is at maxKids',
    elasticLimits,
    { staying: 64, hasIndexZero: false },
    false,
  ],
  [
    'initial kids of a generation are still to be spawned',
    elasticLimits,
    { initial: 1, staying: 9 },
    true,
  ],
]

function wantsKid(
  limits: PoolLimits,
  counts: PoolCounts & GrowthDemand,
  spawnRate: SpawnRate,
): boolean {
  return getPoolNeed(limits, counts, counts, spawnRate) === 'kid'
}

for (const [when, limits, changes, expected] of growthCases) {
  t.test(`pool: ${expected ? 'grows' : 'does not grow'} when ${when}`, async (t) => {
    t.equal(wantsKid(limits, { ...steadyCounts, ...changes }, newSpawnRate()), expected)
  })
}

const shrinkCases: [string, PoolLimits, Partial<PoolCounts>, boolean, longestIdle?: number][] = [
  ['it has exactly maxSpare idle kids', elasticLimits, { idle: 4, staying: 9 }, false],
  ['it has one idle kid more than maxSpare', elasticLimits, { idle: 5, staying: 9 }, true],
  [
    'it has one idle kid more than maxSpare, but kids are starting',
    elasticLimits,
    { idle: 5, staying: 9, pending: 1 },
    false,
  ],
  ['it has a fixed size', fixedLimits, { idle: 2 }, false],
  ['it is above maxKids', elasticLimits, { idle: 0, staying: 65 }, true],
  ['an on-demand kid has reached idleTimeout', onDemand, { idle: 1 }, true, 60_000],
  ['no on-demand kid has reached idleTimeout', onDemand, { idle: 4 }, false, 59_999],
]

for (const [when, limits, changes, expected, longestIdleMs = 0] of shrinkCases) {
  t.test(`pool: ${expected ? 'shrinks' : 'does not shrink'} when ${when}`, async (t) => {
    const idle = changes.idle ?? steadyCounts.idle
    const lowWater = { endsAt: 0, currentMin: idle, previousMin: idle }
    t.equal(
      shouldShrink(limits, { ...steadyCounts, ...changes }, lowWater, longestIdleMs),
      expected,
    )
  })
}

t.test(
  'pool: shrinks by the low-water mark of idle kids over 10 s, not by a momentary count',
  async (t) => {
    const lowWater = newIdleLowWater()
    const manyIdleCounts = { ...steadyCounts, idle: 9, staying: 9 }
    const shrinksAt = (now: number, idle = 9) => {
      recordIdleKids(lowWater, idle, now)
      return shouldShrink(elasticLimits, manyIdleCounts, lowWater, 0)
    }
    t.notOk(shrinksAt(0), 'the pool has just started')
    t.notOk(shrinksAt(9_999))
    t.ok(shrinksAt(10_000))
    t.ok(shrinksAt(20_000))
    t.notOk(shrinksAt(20_500, 4), 'most kids were needed for a moment')
    t.notOk(shrinksAt(30_000), 'the kids are kept for the next window')
    t.ok(shrinksAt(40_000))
  },
)
