/**
 * How many idle proxy connections a kid keeps: the policy alone, and four kids behind simulated
 * proxies.
 */

import t from 'tap'
import { endsWith, newKeeping } from '../../../src/features/http/keeping.js'
import { latencyOf } from './proxies.js'

/**
 * Simulates 100 requests in one kid, of which each `every`-th has waited. Returns how many
 * connections it closes.
 */
function ends(
  keeping = newKeeping(0),
  { every = Number.POSITIVE_INFINITY, from = 0, idle = 5, kids = 4 },
): number {
  let ended = 0
  for (let i = 1; i <= 100; i++) {
    const hasWaited = i % every === 0
    if (endsWith(keeping, { now: from + i * 20, hasWaited, idle: () => idle, kids })) ended++
  }
  return ended
}

t.test(
  'keep-alive policy: keeps all connections if requests rarely wait, or if there is one kid',
  async (t) => {
    t.equal(ends(newKeeping(0), {}), 0)
    t.equal(ends(newKeeping(-5_000), { every: 90 }), 0)
    t.equal(ends(newKeeping(-5_000), { every: 5, kids: 1 }), 0)
  },
)

t.test(
  'keep-alive policy: if requests wait, keeps one idle connection, then none, and later more',
  async (t) => {
    const keeping = newKeeping(-4_000)
    ends(keeping, { from: -2_100, every: 2 })
    t.equal(keeping.most, Number.POSITIVE_INFINITY, 'no limit while the kid is warming up')
    ends(keeping, { from: 1_000, every: 20 })
    t.equal(keeping.most, 1)
    t.equal(ends(keeping, { from: 3_000, idle: 0 }), 0, 'the only idle connection is kept')
    t.ok(ends(keeping, { from: 5_000 }) > 50, 'the others are closed')
    ends(keeping, { from: 7_000, every: 20 })
    t.equal(keeping.most, 0)
    t.ok(ends(keeping, { from: 9_000, idle: 0 }) > 50, 'not even one is kept')
    for (const [from, most] of [
      [30_000, 1],
      [52_000, 2],
      [74_000, 4],
    ] as const) {
      ends(keeping, { from })
      t.equal(keeping.most, most)
    }
  },
)

t.test('keep-alive policy: a kid with many fast requests raises its limit quickly', async (t) => {
  const keeping = newKeeping(0)
  keeping.most = 0
  for (let i = 1; i <= 6_000; i++) {
    endsWith(keeping, { now: i / 5, hasWaited: false, idle: () => 9, kids: 4 })
  }
  t.equal(keeping.most, 32)
})

t.test(
  'keep-alive policy: closes few enough connections that the proxy keeps its ports',
  async (t) => {
    const keeping = newKeeping(0)
    keeping.most = 0
    let ended = 0
    for (let now = 0; now < 10_000; now += 0.1) {
      keeping.changedAt = now
      keeping.calm = 0
      if (endsWith(keeping, { now, hasWaited: false, idle: () => 9, kids: 8 })) ended++
    }
    t.ok(ended > 500 && ended <= 551, `one of eight kids has ended ${ended} in 10 s`)
  },
)

const keepsAll = () => false
for (const pools of [1, 4]) {
  t.test(
    `keep-alive policy: fast requests overtake slow ones behind a proxy with ${pools} pools`,
    async (t) => {
      const before = latencyOf({ pools, ends: keepsAll })
      const { p50, p99, opened } = latencyOf({ pools })
      t.comment({ before, p50, p99, opened })
      t.ok(before.p99 > 45)
      t.ok(p99 < 26, `p99 is ${p99} ms`)
      t.ok(pools > 1 || p50 === before.p50, 'with one pool, the median is unchanged')
      t.ok(pools > 1 || opened < 0.1)
    },
  )
}
