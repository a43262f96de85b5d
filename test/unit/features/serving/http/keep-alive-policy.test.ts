/**
 * How many idle proxy connections a kid keeps: the policy alone, and four kids behind simulated
 * proxies.
 */

import t from 'tap'
import {
  createKeepAlivePolicy,
  shouldCloseAfterResponse,
} from '../../../../../src/features/serving/http/keep-alive-policy.js'
import { simulateLatency } from './proxy-simulation.js'

/**
 * Simulates 100 requests in one kid, of which each `every`-th has waited. Returns how many
 * connections it closes.
 */
function countClosed(
  policy = createKeepAlivePolicy(0),
  { every = Number.POSITIVE_INFINITY, from = 0, idle = 5, kids: maxKids = 4 },
): number {
  let closedCount = 0
  for (let i = 1; i <= 100; i++) {
    const hasWaited = i % every === 0
    if (
      shouldCloseAfterResponse(policy, {
        now: from + i * 20,
        hasWaited,
        countIdleConnections: () => idle,
        maxKids,
      })
    )
      closedCount++
  }
  return closedCount
}

t.test(
  'keep-alive policy: keeps all connections if requests rarely wait, or if there is one kid',
  async (t) => {
    t.equal(countClosed(createKeepAlivePolicy(0), {}), 0)
    t.equal(countClosed(createKeepAlivePolicy(-5_000), { every: 90 }), 0)
    t.equal(countClosed(createKeepAlivePolicy(-5_000), { every: 5, kids: 1 }), 0)
  },
)

t.test(
  'keep-alive policy: waiting requests lower the idle limit to 1, then 0, and it later recovers',
  async (t) => {
    const policy = createKeepAlivePolicy(-4_000)
    countClosed(policy, { from: -2_100, every: 2 })
    t.equal(
      policy.maxIdleConnections,
      Number.POSITIVE_INFINITY,
      'no limit while the kid is warming up',
    )
    countClosed(policy, { from: 1_000, every: 20 })
    t.equal(policy.maxIdleConnections, 1)
    t.equal(countClosed(policy, { from: 3_000, idle: 0 }), 0, 'the only idle connection is kept')
    t.ok(countClosed(policy, { from: 5_000 }) > 50, 'the others are closed')
    countClosed(policy, { from: 7_000, every: 20 })
    t.equal(policy.maxIdleConnections, 0)
    t.ok(countClosed(policy, { from: 9_000, idle: 0 }) > 50, 'not even one is kept')
    for (const [from, maxIdle] of [
      [30_000, 1],
      [52_000, 2],
      [74_000, 4],
    ] as const) {
      countClosed(policy, { from })
      t.equal(policy.maxIdleConnections, maxIdle)
    }
  },
)

t.test('keep-alive policy: a kid with many fast requests raises its limit quickly', async (t) => {
  const policy = createKeepAlivePolicy(0)
  policy.maxIdleConnections = 0
  for (let i = 1; i <= 6_000; i++) {
    shouldCloseAfterResponse(policy, {
      now: i / 5,
      hasWaited: false,
      countIdleConnections: () => 9,
      maxKids: 4,
    })
  }
  t.equal(policy.maxIdleConnections, 32)
})

t.test(
  'keep-alive policy: limits the rate of closes, so that a proxy does not run out of ports',
  async (t) => {
    const policy = createKeepAlivePolicy(0)
    policy.maxIdleConnections = 0
    let closedCount = 0
    for (let now = 0; now < 10_000; now += 0.1) {
      policy.changedAt = now
      policy.requestsWithoutWait = 0
      if (
        shouldCloseAfterResponse(policy, {
          now,
          hasWaited: false,
          countIdleConnections: () => 9,
          maxKids: 8,
        })
      )
        closedCount++
    }
    t.ok(
      closedCount > 500 && closedCount <= 551,
      `one of eight kids has ended ${closedCount} in 10 s`,
    )
  },
)

const neverClose = () => false
for (const pools of [1, 4]) {
  t.test(
    `keep-alive policy: fast requests overtake slow ones behind a proxy with ${pools} pools`,
    async (t) => {
      const before = simulateLatency({ pools, ends: neverClose })
      const { p50, p99, opened } = simulateLatency({ pools })
      t.comment({ before, p50, p99, opened })
      t.ok(before.p99 > 45)
      t.ok(p99 < 26, `p99 is ${p99} ms`)
      t.ok(pools > 1 || p50 === before.p50, 'with one pool, the median is unchanged')
      t.ok(pools > 1 || opened < 0.1)
    },
  )
}
