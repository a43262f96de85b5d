/** Tests the statistics of the overload benchmark. */

import { test } from 'tap'
import { plot } from './plot.js'
import {
  computeStats,
  formatTables,
  generateArrivals,
  type RequestOutcome,
  type SpikeResult,
} from './stats.js'

const spike = { capacity: 2.5, load: 2, seconds: 7, recoverySeconds: 3 }
const servedOutcome = (dueAt: number, ms: number): RequestOutcome => ({
  dueAt,
  sentAt: dueAt,
  servedAt: dueAt + ms,
})
const failedOutcome = (dueAt: number): RequestOutcome => ({
  dueAt,
  sentAt: dueAt,
  servedAt: undefined,
})

void test('overload bench: arrivals match the load during the spike, and half the capacity after it', async (t) => {
  const arrivals = generateArrivals(spike, () => 0.5)
  const inSpike = arrivals.filter((at) => at < 7_000).length
  t.strictSame([inSpike, arrivals.length - inSpike], [35, 3])
})

void test('overload bench: goodput counts responses from 5 s on until the end of the spike', async (t) => {
  const outcomes = [
    servedOutcome(4_000, 900),
    servedOutcome(4_900, 200),
    servedOutcome(6_000, 50),
    servedOutcome(6_100, 70),
  ]
  const figures = computeStats(spike, [
    ...outcomes,
    servedOutcome(6_900, 200),
    failedOutcome(6_000),
  ])
  t.strictSame(figures, { goodput: 0.6, p50Ms: 70, recoveryMs: 0, lagMs: 0 })
})

void test('overload bench: a server has recovered only if its last second has no failure', async (t) => {
  const recoveryAfter = (at: number) =>
    computeStats(spike, [failedOutcome(at), servedOutcome(9_900, 9)]).recoveryMs
  t.strictSame([7_400, 9_000, 9_001].map(recoveryAfter), [400, 2_000, null])
})

void test('overload bench: a collapsed server is in the table and in the plot', async (t) => {
  const figures = computeStats(spike, [failedOutcome(9_500)])
  const cell: SpikeResult = { server: 'pm2', page: 'next', route: 'direct', ...spike, ...figures }
  t.match(formatTables([cell]), /^ {2}pm2 +0\.00 \/ - \/ >2$/m)
  t.match(plot([cell]), '>pm2</text>')
  t.notMatch(plot([cell]), /NaN|undefined/)
})
