/**
 * The latency histograms behind the metrics: each duration lands in the right bucket, and is never
 * overestimated.
 */

import { test } from 'tap'
import { Histogram } from '../../../../../src/features/monitoring/metrics/histogram.js'
import {
  LatencyHistograms,
  QueueWaitEstimator,
} from '../../../../../src/features/monitoring/metrics/timings.js'
import { durationBucketsMs } from '../../../../../src/protocol/duration-buckets.js'
import { parseStatus, type Status } from '../../../../../src/protocol/statuses.js'
import { Scenario } from '../../../core/scenario.js'

/** The upper bound and count of each non-empty bucket. */
function nonEmptyBuckets(histogram: Histogram): [number, number][] {
  const upperBounds = [...durationBucketsMs, Number.POSITIVE_INFINITY]
  return [...histogram.counts].flatMap((count, index) =>
    count === 0 ? [] : [[upperBounds[index] ?? 0, count]],
  )
}

test('Histogram: a duration falls into the first bucket that can hold it', async (t) => {
  const histogram = new Histogram()
  for (const duration of [-1, 0, 0.1, 0.11, 1_000, 1_000_000]) histogram.add(duration)
  histogram.add(7, 3)
  t.strictSame(nonEmptyBuckets(histogram), [
    [0.1, 3],
    [0.25, 1],
    [10, 3],
    [1_000, 1],
    [Number.POSITIVE_INFINITY, 1],
  ])
  t.equal(sum(histogram.counts), 9)
  t.equal(histogram.sum, 0.1 + 0.11 + 1_000 + 1_000_000 + 21)
})

test("QueueWaitEstimator: a connection's wait is estimated from when the backlog first reached its position", async (t) => {
  const waits = new Histogram()
  const queue = new QueueWaitEstimator(waits)
  queue.recordArrivals(2, 0)
  queue.recordArrivals(2, 10)
  queue.recordArrivals(3, 100)
  queue.recordAccepted(1, 0, 100)
  t.equal(waits.sum, 100, 'the first has waited since 0')
  queue.recordAccepted(2, 1, 150)
  t.equal(waits.sum, 100 + 150 + 50, 'the second has waited since 0, the third since 100')
  queue.recordAccepted(1, 3, 200)
  t.equal(waits.sum, 300, 'a connection that was never sampled has not waited')
  // With more samples than are retained, the newest connections appear to have waited less.
  for (let i = 1; i <= 1_000; i++) queue.recordArrivals(4 + i, 1_000 + i)
  queue.recordAccepted(1_000, 4, 3_000)
  t.equal(sum(waits.counts), 1_004)
  t.ok(waits.sum <= 300 + 1_000 * 2_000, 'the wait is never overestimated')
  t.ok(waits.sum >= 300 + 1_000 * 1_000)
})

/** Creates Timings that observe kid 1's status lines before the core handles them. */
function attachTimings(scene: Scenario) {
  const timings = new LatencyHistograms()
  const observeLine = (line: string, kid = 1) =>
    timings.beforeStep(
      scene.state,
      { type: 'status', kid, status: parseStatus(line) as Status },
      scene.now,
    )
  const says = (line: string) => {
    observeLine(line)
    scene.receiveLine(1, line)
  }
  return { timings, see: observeLine, says }
}

test('LatencyHistograms: records the durations of orders, connections, waits and kid starts', async (t) => {
  const scene = new Scenario({ startKids: 1 })
  const { timings, see, says } = attachTimings(scene)
  scene.turn()
  scene.now += 300
  says('idle 1')
  scene.turn()
  scene.arrive(1)
  timings.beforeStep(scene.state, { type: 'turn', backlogLengths: scene.depths() }, scene.now)
  scene.turn()
  scene.now += 2
  const seq = scene.kid(1).order?.seq
  scene.backlogs[0] = 0
  says(`accepted ${seq} 1`)
  scene.now += 40
  says(`done ${seq} 1`)
  t.strictSame(nonEmptyBuckets(timings.kidStartTimes), [[500, 1]])
  t.strictSame(nonEmptyBuckets(timings.orderReplyTimes), [[2.5, 1]])
  t.strictSame(nonEmptyBuckets(timings.backlogWaitTimes), [[2.5, 1]])
  t.strictSame(nonEmptyBuckets(timings.connectionDurations), [[50, 1]])
  see('idle 1', 9)
  see('done 99 1')
  t.equal(sum(timings.connectionDurations.counts), 1, 'invalid statuses are not measured')
})

test('LatencyHistograms: the wait of a keep-alive request counts from when its kid reported it as waiting', async (t) => {
  const scene = Scenario.ready({ startKids: 1 })
  const { timings, says } = attachTimings(scene)
  scene.arriveAndTurn(1)
  scene.answerOrder(1, 1)
  for (const line of ['park 1 1', 'resume 1 1', 'park 1 1']) says(line)
  t.equal(sum(timings.combinedWaitHistogram()), 0, 'the first request found a free slot')
  says('waiting 1')
  scene.now += 40
  says('resume 1 1')
  says('waiting 0')
  t.strictSame(timings.combinedWaitHistogram().indexOf(1), durationBucketsMs.indexOf(50))
  t.equal(sum(timings.combinedWaitHistogram()), 1)
  t.equal(sum(timings.backlogWaitTimes.counts), 0, 'the backlog histogram is separate')
})

function sum(numbers: ArrayLike<number>): number {
  return Array.from(numbers).reduce((all, each) => all + each, 0)
}

test('LatencyHistograms: a status that contradicts the state is not measured', async (t) => {
  const scene = Scenario.ready({ startKids: 1 })
  const { timings, see, says } = attachTimings(scene)
  see('accepted 1 1')
  scene.arriveAndTurn(1)
  for (const line of ['idle 1', 'accepted 2 1', 'accepted 1 2']) see(line)
  scene.answerOrder(1, 1)
  for (const line of ['done 1 2', 'done 2 1']) see(line)
  const { kidStartTimes, orderReplyTimes, connectionDurations } = timings
  t.strictSame(
    [kidStartTimes, orderReplyTimes, connectionDurations].map(({ counts }) => sum(counts)),
    [0, 0, 0],
  )
  for (const line of ['park 1 1', 'waiting 1']) says(line)
  see('resume 1 2')
  t.equal(sum(timings.combinedWaitHistogram()), 0)
})

test('LatencyHistograms: the wait of each queued request counts from its own `waiting` status', async (t) => {
  const scene = Scenario.ready({ startKids: 1 })
  const { timings, see } = attachTimings(scene)
  Object.assign(scene.kid(1), { waiting: 1, parked: 9 })
  const seeAfter = (ms: number, ...lines: string[]) => {
    scene.now += ms
    for (const line of lines) see(line)
  }
  seeAfter(0, 'waiting 1')
  seeAfter(400, 'waiting 2')
  seeAfter(1, 'resume 1 1', 'resume 1 1', 'waiting 1', 'waiting 0')
  seeAfter(5_000, 'waiting 1')
  seeAfter(10, 'resume 1 1')
  const waits = durationBucketsMs.filter(
    (_, bucket) => timings.combinedWaitHistogram()[bucket] === 1,
  )
  t.strictSame(waits, [1, 10, 500])
})

test('LatencyHistograms: backlog waits restart when a listener reopens, and need a readable backlog length', async (t) => {
  for (const depthKnown of [true, false]) {
    const scene = Scenario.ready({ startKids: 1, isBacklogLengthKnown: [depthKnown] })
    const { timings, says } = attachTimings(scene)
    const observe = (event: object) => timings.beforeStep(scene.state, event as never, scene.now)
    observe({ type: 'turn', backlogLengths: [5] })
    scene.now += 100
    observe({ type: 'opened', listener: 0 })
    scene.arriveAndTurn(1)
    says('accepted 1 1')
    t.strictSame(
      [sum(timings.backlogWaitTimes.counts), timings.backlogWaitTimes.sum],
      [Number(depthKnown), 0],
    )
  }
})
