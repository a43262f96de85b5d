/** Which keep-alive connections a kid closes, so that the next request reaches an idle kid. */

import { test } from 'tap'
import {
  createKeepAlivePolicy,
  shouldCloseAfterResponse,
} from '../../../../../src/features/serving/http/keep-alive-policy.js'
import type { ClientProgress } from '../../../../../src/features/serving/http/limits/client-progress.js'
import { ProxyConnections } from '../../../../../src/features/serving/http/proxy-connections.js'

const connection = (idleSince?: number) => ({ idleSince }) as ClientProgress

test('proxy connections: after repeated short waits, one is closed if another is idle', async (t) => {
  const proxies = new ProxyConnections()
  const now = performance.now() + 6_000
  const [busy, idle] = [connection(), connection(1)]
  for (const each of [busy, idle]) proxies.add(each)
  const decide = (waitsMs: number[]) =>
    waitsMs.map((ms) => (proxies.exceedsProxyLimit(ms > 0, 2, now) ? 'close' : 'keep')).join(' ')
  t.equal(decide([0, 0, 0, 1, 1, 1, 0]), 'keep keep keep keep keep close close')
  proxies.delete(idle)
  t.equal(decide([0]), 'keep')
})

/** A policy past its warm-up, and a function that runs requests and counts the closes. */
function createPolicy() {
  const policy = createKeepAlivePolicy(-5_000)
  const run = (count: number, now: number, hasWaited = false, maxKids = 4) =>
    Array.from({ length: count }, () =>
      shouldCloseAfterResponse(policy, { now, hasWaited, countIdleConnections: () => 1, maxKids }),
    ).filter(Boolean).length
  return { policy, run }
}

test('idle connection limit: drops after three requests have waited, at most once per second', async (t) => {
  const { policy, run } = createPolicy()
  const steps: [count: number, now: number, maxIdle: number][] = [
    [9, -1, Infinity],
    [2, 0, Infinity],
    [1, 0, 1],
    [9, 999, 1],
    [3, 1_000, 0],
  ]
  for (const [count, now, maxIdle] of steps) {
    run(count, now, true)
    t.equal(policy.maxIdleConnections, maxIdle, `${count} waits at ${now} ms`)
  }
})

test('idle connection limit: doubles after 20 s, or after 1,000 requests without a wait', async (t) => {
  const { policy, run } = createPolicy()
  run(3, 0, true)
  run(3, 1_000, true)
  const steps: [count: number, now: number, maxIdle: number][] = [
    [1, 20_999, 0],
    [1, 21_000, 1],
    [999, 21_000, 1],
    [1, 21_000, 2],
    [1_000, 21_000, 4],
  ]
  for (const [count, now, maxIdle] of steps) {
    run(count, now)
    t.equal(policy.maxIdleConnections, maxIdle, `${count} requests at ${now} ms`)
  }
})

test('idle connection limit: all kids close at most 400 connections a second, and a single kid none', async (t) => {
  const { run } = createPolicy()
  t.equal(run(3, 0, true, 1), 0)
  t.strictSame([run(300, 5_000), run(300, 5_500)], [101, 50])
})
