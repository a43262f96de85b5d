/** Tests the pure parts of the herd lab: arrivals, bursts, histograms, fairness and planning. */

import { test } from 'tap'
import { parseAllowedCpuUsage } from '../../../../src/system/processes/allowed-cpus.js'
import { loadForShape } from '../../../../src/tools/herd/lab/lab-load.js'
import { parseLabOptions } from '../../../../src/tools/herd/lab/lab-options.js'
import {
  quickSweepKidCounts,
  shapeNames,
  sweepKidCounts,
} from '../../../../src/tools/herd/load-shapes.js'
import {
  estimateDurationMs,
  estimateRemainingMs,
  planUnits,
} from '../../../../src/tools/herd/plan.js'
import { createArrivals } from '../../../../src/tools/herd/statistics/arrivals.js'
import { BurstRecorder } from '../../../../src/tools/herd/statistics/bursts.js'
import { measureFairness } from '../../../../src/tools/herd/statistics/fairness.js'
import {
  bucketOf,
  LatencyHistogram,
  percentileOf,
} from '../../../../src/tools/herd/statistics/histogram.js'
import { seededRandom, shuffle } from '../../../../src/tools/herd/statistics/random.js'
import { summarize } from '../../../../src/tools/herd/statistics/statistics.js'
import { strategyNames } from '../../../../src/tools/herd/strategies.js'
import fc from '../../../support/harness/fast-check.js'

test('histogram: a bucket is at most 1.6 % wide and starts at or below its values', async () => {
  fc.assert(
    fc.property(fc.double({ min: 0, max: 1e9, noNaN: true }), (us) => {
      const bucket = bucketOf(us)
      return bucket <= us && us < bucket + Math.max(1, bucket / 64) && bucketOf(bucket) === bucket
    }),
  )
})

test('histogram: percentiles match the sorted values to within one bucket', async () => {
  const values = fc.array(fc.integer({ min: 0, max: 1e6 }), { minLength: 1, maxLength: 300 })
  fc.assert(
    fc.property(values, fc.constantFrom(0.5, 0.9, 0.99), (values, p) => {
      const latencies = new LatencyHistogram()
      for (const value of values) latencies.add(value)
      const sorted = [...values].sort((a, b) => a - b)
      const exactPercentile = sorted[
        Math.min(sorted.length - 1, Math.floor(p * sorted.length))
      ] as number
      const { histogram, percentiles } = latencies
      const total = histogram.reduce((sum, [, count]) => sum + count, 0)
      return (
        percentileOf(histogram, p) === bucketOf(exactPercentile) &&
        total === values.length &&
        percentiles.max === sorted.at(-1)
      )
    }),
  )
})

test('histogram: an empty histogram has null percentiles', async (t) => {
  t.strictSame(new LatencyHistogram().percentiles, {
    p50: null,
    p90: null,
    p99: null,
    p999: null,
    max: null,
  })
})

test("measureFairness: computes Jain's index, the largest share and the number of unused kids", async (t) => {
  t.match(measureFairness([5, 5, 5, 5]), { jain: 1, largestShare: 0.25, neverUsed: 0 })
  t.match(measureFairness([20, 0, 0, 0]), { jain: 0.25, largestShare: 1, neverUsed: 3 })
  t.equal(measureFairness([690 - 31, ...Array(31).fill(1)]).jainExpected.toFixed(3), '0.957')
  t.match(measureFairness([0, 0]), { jain: 1, jainExpected: 1, largestShare: 0, neverUsed: 2 })
})

test('closed-loop arrivals: a client waits for the gap after a response, and at least 1 ms after a failure', async (t) => {
  const arrivals = createArrivals({ kind: 'loop', clients: 2, gapUs: 0 }, 100, 10_000, () => 0)
  t.equal(arrivals.nextDueTime(), 100)
  t.equal(arrivals.takeDueArrival(150), 150)
  arrivals.takeDueArrival(151)
  t.equal(arrivals.nextDueTime(), Number.POSITIVE_INFINITY, 'both clients are busy')
  arrivals.onConnectionEnded(300, true)
  t.equal(arrivals.nextDueTime(), 300)
  arrivals.takeDueArrival(300)
  arrivals.onConnectionEnded(400, false)
  t.equal(arrivals.nextDueTime(), 1_400)
  arrivals.takeDueArrival(1_400)
  arrivals.onConnectionEnded(10_100, true)
  t.equal(arrivals.nextDueTime(), Number.POSITIVE_INFINITY, 'the load is over')
})

test('Poisson arrivals: keep their rate regardless of responses', async (t) => {
  const usPerSecond = 1_000_000
  const arrivals = createArrivals(
    { kind: 'poisson', rate: 1_000 },
    0,
    10 * usPerSecond,
    seededRandom(1),
  )
  let count = 0
  let last = 0
  let backwardSteps = 0
  // With a fixed clock every arrival is overdue, and `take` must still return its scheduled time.
  while (arrivals.nextDueTime() < Number.POSITIVE_INFINITY) {
    const scheduledAt = arrivals.takeDueArrival(10 * usPerSecond)
    if (scheduledAt < last) backwardSteps++
    last = scheduledAt
    count++
  }
  t.ok(count > 9_500 && count < 10_500, `${count} in 10 s`)
  t.equal(backwardSteps, 0)
  t.ok(last < 10 * usPerSecond)
})

test('burst arrivals: the next burst starts only when the previous one has ended', async (t) => {
  const plan = { kind: 'burst', size: 2, gapUs: 500 } as const
  const arrivals = createArrivals(plan, 0, 1_000, () => 0)
  t.equal(arrivals.takeDueArrival(10), 10)
  t.equal(arrivals.takeDueArrival(20), 10, 'all connections of a burst share its start time')
  arrivals.onConnectionEnded(100, true)
  t.equal(arrivals.nextDueTime(), Number.POSITIVE_INFINITY)
  arrivals.onConnectionEnded(200, false)
  t.equal(arrivals.nextDueTime(), 700)
  arrivals.takeDueArrival(700)
  t.ok(arrivals.nextDueTime() <= 700, 'a started burst is completed')
  arrivals.takeDueArrival(2_000)
  arrivals.onConnectionEnded(2_000, true)
  arrivals.onConnectionEnded(2_000, true)
  t.equal(arrivals.nextDueTime(), Number.POSITIVE_INFINITY, 'the load is over')
})

test('BurstRecorder: reports the median burst, and ignores incomplete ones', async (t) => {
  const bursts = new BurstRecorder(2)
  for (const [start, ...replies] of [
    [0, 1_000, 3_000],
    [10_000, 12_000, 14_000],
    [20_000, 20_500, 25_000],
    [30_000, 31_000],
  ] as [number, ...number[]][]) {
    for (const reply of replies) bursts.recordReply(start, reply)
  }
  t.strictSame(bursts.medianBurstStats, {
    bursts: 3,
    lastReplyMs: { p50: 4, p90: 5, max: 5 },
    curve: [
      [1, 1],
      [4, 2],
    ],
  })
  t.equal(new BurstRecorder(0).medianBurstStats, null)
  t.equal(new BurstRecorder(3).medianBurstStats, null)
})

test('loadForShape: returns a load for every shape, and a burst has one connection per kid', async (t) => {
  for (const shape of shapeNames) t.ok(loadForShape(shape, { kids: 8, clients: 32, rate: 100 }))
  t.match(loadForShape('burst', { kids: 9, clients: 32, rate: 100 }), { arrivals: { size: 9 } })
})

const options = {
  rounds: 3,
  seconds: 1,
  seed: 1,
  kids: [8],
  shapes: ['trickle', 'sweep'],
  strategies: ['accept', 'poll', 'epoll', 'command', 'queue'],
  quick: false,
} as const

test('herd plan: each round runs every strategy once per kid count, in shuffled order', async (t) => {
  const units = planUnits(options)
  t.equal(units.length, 3 * sweepKidCounts.length * options.strategies.length)
  const orders = new Set<string>()
  for (const round of [1, 2, 3]) {
    for (const kids of sweepKidCounts) {
      const names = units
        .filter((unit) => unit.rounds.includes(round) && unit.kids === kids)
        .map(({ strategy }) => strategy)
      t.strictSame([...names].sort(), [...options.strategies].sort())
      orders.add(names.join())
    }
  }
  t.ok(orders.size > 10, 'orders differ')
  t.strictSame(units, planUnits(options), 'the same seed gives the same plan')
  const shapesFor = (kids: number) => units.find((unit) => unit.kids === kids)?.shapes
  t.strictSame(shapesFor(8), ['trickle', 'sweep'], 'one herd serves both shapes')
  t.strictSame(shapesFor(4), ['sweep'])
})

test('herd plan: a quick run starts with the baseline and preforkd', async (t) => {
  for (let seed = 0; seed < 20; seed++) {
    const units = planUnits({ ...options, strategies: strategyNames, kids: [8], quick: true, seed })
    const first = units.slice(0, 2).map(({ strategy }) => strategy)
    t.strictSame(first.sort(), ['accept', 'preforkd'])
    t.equal(units.length, 3 * quickSweepKidCounts.length * strategyNames.length)
  }
})

test('herd plan: --quick sweeps the servers first, with three rounds per start', async (t) => {
  const units = planUnits(parseLabOptions({ quick: true }, () => 1))
  t.strictSame(
    units.slice(0, 9),
    [1, 8, 64].flatMap((kids) =>
      ['preforkd', 'cluster-rr', 'cluster-none'].map((strategy) => ({
        rounds: [1, 2, 3],
        strategy,
        kids,
        shapes: ['sweep'],
      })),
    ),
  )
  const { shapes } = parseLabOptions({ quick: true, kids: '4', rate: '50' }, () => 1)
  t.strictSame(shapes, ['trickle', 'stall'], 'flags that the sweep ignores select other shapes')
})

test('summarize: the median of an even number of values lies between the middle two', async (t) => {
  const medians = [[7], [10, 2], [3, 10, 2], [1, 100, 2, 3]].map(
    (values) => summarize(values).median,
  )
  t.strictSame(medians, [7, 6, 3, 2.5])
})

test('shuffle: keeps all values', async () => {
  fc.assert(
    fc.property(fc.array(fc.integer()), fc.integer(), (values, seed) => {
      const joinSorted = (list: readonly number[]) => [...list].sort((a, b) => a - b).join()
      return joinSorted(shuffle(values, seededRandom(seed))) === joinSorted(values)
    }),
  )
})

test('herd plan: the estimate of the remaining time is scaled by the actual time so far', async (t) => {
  const units = planUnits(options)
  const estimateMs = units.reduce((sum, unit) => sum + estimateDurationMs(unit, 1), 0)
  t.equal(estimateRemainingMs([], units, 1, 0), estimateMs)
  const [first, ...rest] = units as [(typeof units)[0], ...typeof units]
  const remainingMs = estimateMs - estimateDurationMs(first, 1)
  t.equal(
    Math.round(estimateRemainingMs([first], rest, 1, 2 * estimateDurationMs(first, 1))),
    Math.round(2 * remainingMs),
  )
})

test('parseAllowedCpuUsage: counts only the CPUs on which the lab may run', async (t) => {
  const lines = [1, 2, 4, 8].map(
    (seconds, id) => `cpu${id} ${seconds * 50} 0 ${seconds * 50} 999 9`,
  )
  const stat = ['cpu  750 0 750 3996 36', ...lines].join('\n')
  for (const [list, count, busySeconds] of [
    ['0-63', 4, 15],
    ['1', 1, 2],
    ['0,2-3', 3, 13],
    ['8-11', 4, 15],
  ] as const) {
    const status = `Cpus_allowed:\tf\nCpus_allowed_list:\t${list}\n`
    t.strictSame(parseAllowedCpuUsage(status, stat), { count, busySeconds }, list)
  }
  t.strictSame(parseAllowedCpuUsage('', ''), { count: 1, busySeconds: 0 })
})
