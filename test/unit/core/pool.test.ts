/** Tests the pure pool sizing policy. */

import t from 'tap'
import {
  type GrowthDemand,
  getPoolNeed,
  newIdleLowWaterMark,
  newSpawnRate,
  type PoolCounts,
  type PoolLimits,
  recordIdleKids,
  type SpawnRate,
  shouldShrinkPool,
} from '../../../src/core/pool/pool.js'

const steadyCounts: PoolCounts & GrowthDemand = {
  startingCount: 0,
  idleCount: 2,
  stayingCount: 2,
  longestIdleSince: 0,
  hasIndexZero: true,
  unservedConnections: 0,
  initialKidsLeft: 0,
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
  ['the pool is one short', fixedLimits, { stayingCount: 1 }, true],
  ['the pool is empty', fixedLimits, { stayingCount: 0 }, true],
  ['the missing kid is starting', fixedLimits, { stayingCount: 2, startingCount: 1 }, false],
  ['one connection is unserved', fixedLimits, { unservedConnections: 1 }, true],
  [
    'one connection waits, and a kid is starting',
    fixedLimits,
    { unservedConnections: 1, startingCount: 1, stayingCount: 3 },
    false,
  ],
  [
    'two connections wait, and one kid is starting',
    fixedLimits,
    { unservedConnections: 2, startingCount: 1, stayingCount: 3 },
    true,
  ],
  [
    'two connections wait for a starting kid with two slots',
    { ...fixedLimits, slots: 2 },
    { unservedConnections: 2, startingCount: 1 },
    false,
  ],
  [
    'three connections wait for a starting kid with two slots',
    { ...fixedLimits, slots: 2 },
    { unservedConnections: 3, startingCount: 1 },
    true,
  ],
  [
    'many connections wait, but the pool is at maxKids',
    fixedLimits,
    { unservedConnections: 99, stayingCount: 4 },
    false,
  ],
  [
    'many connections wait, but the pool is above maxKids',
    fixedLimits,
    { unservedConnections: 99, stayingCount: 5 },
    false,
  ],
  [
    'the pool is below its minimum, but at maxKids',
    { ...fixedLimits, maxKids: 1 },
    { stayingCount: 1 },
    false,
  ],
  ['an on-demand pool has no clients', onDemand, { stayingCount: 0, idleCount: 0 }, false],
  [
    'an on-demand pool gets a client',
    onDemand,
    { stayingCount: 0, idleCount: 0, unservedConnections: 1 },
    true,
  ],
  [
    'no kid has index 0',
    elasticLimits,
    { idleCount: 3, stayingCount: 3, hasIndexZero: false },
    true,
  ],
  [
    'no kid has index 0, but the pool is at maxKids',
    elasticLimits,
    { stayingCount: 64, hasIndexZero: false },
    false,
  ],
  [
    'initial kids of a generation are still to be spawned',
    elasticLimits,
    { initialKidsLeft: 1, stayingCount: 9 },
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
  ['it has exactly maxSpare idle kids', elasticLimits, { idleCount: 4, stayingCount: 9 }, false],
  [
    'it has one idle kid more than maxSpare',
    elasticLimits,
    { idleCount: 5, stayingCount: 9 },
    true,
  ],
  [
    'it has one idle kid more than maxSpare, but kids are starting',
    elasticLimits,
    { idleCount: 5, stayingCount: 9, startingCount: 1 },
    false,
  ],
  ['it has a fixed size', fixedLimits, { idleCount: 2 }, false],
  ['it is above maxKids', elasticLimits, { idleCount: 0, stayingCount: 65 }, true],
  ['an on-demand kid has reached idleTimeout', onDemand, { idleCount: 1 }, true, 60_000],
  ['no on-demand kid has reached idleTimeout', onDemand, { idleCount: 4 }, false, 59_999],
]

for (const [when, limits, changes, expected, longestIdleMs = 0] of shrinkCases) {
  t.test(`pool: ${expected ? 'shrinks' : 'does not shrink'} when ${when}`, async (t) => {
    const idle = changes.idleCount ?? steadyCounts.idleCount
    const lowWater = { endsAt: 0, currentMin: idle, previousMin: idle }
    t.equal(
      shouldShrinkPool(limits, { ...steadyCounts, ...changes }, lowWater, longestIdleMs),
      expected,
    )
  })
}

t.test(
  'pool: shrinks based on the lowest number of idle kids over 10 s, not on a momentary count',
  async (t) => {
    const lowWater = newIdleLowWaterMark()
    const manyIdleCounts = { ...steadyCounts, idleCount: 9, stayingCount: 9 }
    const shrinksAt = (now: number, idle = 9) => {
      recordIdleKids(lowWater, idle, now)
      return shouldShrinkPool(elasticLimits, manyIdleCounts, lowWater, 0)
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
