/**
 * A kid's scoreboard entry: the parent reads what the kid records, and is safe from anything else
 * that a kid may write.
 */

import { test } from 'tap'
import {
  entrySizeBytes,
  readEntry,
  subBucketCount,
  subBucketIndex,
} from '../../../../../src/features/monitoring/scoreboard/entry.js'
import { EntryWriter } from '../../../../../src/features/monitoring/scoreboard/kid/entry-writer.js'
import {
  countResponses,
  percentile,
  RequestTotals,
} from '../../../../../src/features/monitoring/scoreboard/parent/request-totals.js'
import { durationBucketsMs } from '../../../../../src/protocol/duration-buckets.js'
import fc from '../../../../support/harness/fast-check.js'
import { beginRequest } from './kid-entry.js'

function createEntry() {
  const memory = new ArrayBuffer(entrySizeBytes)
  const readSnapshot = () => readEntry(Buffer.from(memory))
  const entry = new EntryWriter(memory, true)
  const recordRequest = (text: string, startedAt: number, endedAt: number) =>
    entry.onResponseEnd(beginRequest(entry, startedAt, 'GET', text, undefined, 7), {
      startedAt,
      endedAt,
      status: 200,
      ...placeholderRequest,
    })
  return { memory, read: readSnapshot, entry, note: recordRequest }
}

/** A placeholder method and URL, for requests that keep their own record. */
const placeholderRequest = { method: 'GET', url: '/' }

test('scoreboard entry: a request is listed until it is answered', async (t) => {
  const { entry, read } = createEntry()
  const first = beginRequest(entry, 100, 'GET', '/invoice/7?secret=1')
  const second = beginRequest(entry, 200, 'POST', '/b', 'abc', 50)
  const toEpochMs = (time: number) => performance.timeOrigin + time
  t.strictSame(read()?.running, [
    { startedAt: toEpochMs(100), queuedMs: 0, text: 'GET /invoice/7' },
    { startedAt: toEpochMs(200), queuedMs: 50, text: 'POST /b (abc)' },
  ])
  entry.onResponseEnd(first, { startedAt: 100, endedAt: 103, status: 200, ...placeholderRequest })
  entry.onResponseEnd(second, { startedAt: 200, endedAt: 230, status: 503, ...placeholderRequest })
  const { running, countsByStatusClass, totalDurationMs } = read() ?? {}
  t.strictSame(
    { running, answers: countsByStatusClass, sum: totalDurationMs },
    { running: [], answers: [0, 1, 0, 0, 1], sum: 33 },
  )
})

test('scoreboard entry: a request that caused an uncaught error is marked until it ends', async (t) => {
  const { entry, read } = createEntry()
  beginRequest(entry, 100, 'GET', '/a')
  const culprit = beginRequest(entry, 200, 'GET', '/b')
  t.equal(read()?.culprit, undefined)
  entry.markCrashedRequest(200)
  t.equal(read()?.culprit?.text, 'GET /b')
  entry.onResponseEnd(culprit, { startedAt: 200, endedAt: 230, status: 200, ...placeholderRequest })
  t.equal(read()?.culprit, undefined)
})

test('scoreboard entry: when all records are in use, the last one shows the latest request', async (t) => {
  const { entry, read } = createEntry()
  const recordIndexes = Array.from({ length: 30 }, (_, at) =>
    beginRequest(entry, at + 1, 'GET', `/${at}`, ''),
  )
  const runningPaths = () => read()?.running.map(({ text }) => text.split(' ')[1]) ?? []
  t.equal(runningPaths().length, 11)
  t.equal(runningPaths().at(-1), '/29')
  recordIndexes.forEach((index, at) => {
    entry.onResponseEnd(index, {
      startedAt: at + 1,
      endedAt: 40,
      status: 999,
      ...placeholderRequest,
    })
  })
  t.strictSame(runningPaths(), [])
  t.equal(read()?.countsByStatusClass[4], 30)
})

test('scoreboard entry: the slowest finished request is kept for two seconds', async (t) => {
  const { note, read } = createEntry()
  const serveRequest = (text: string, from: number, to: number) => {
    note(text, from, to)
    const { text: slowest, durationMs, queuedMs } = read()?.slowest ?? {}
    return slowest && [slowest, durationMs, queuedMs]
  }
  t.equal(serveRequest('/quick', 100, 150), undefined)
  t.strictSame(serveRequest('/a', 200, 700), ['GET /a', 500, 7])
  t.strictSame(serveRequest('/b', 800, 1_200), ['GET /a', 500, 7])
  t.strictSame(serveRequest('/c', 1_200, 1_701), ['GET /c', 501, 7])
  t.strictSame(serveRequest('/d', 3_000, 3_600), ['GET /d', 600, 7])
  t.strictSame(serveRequest('/e', 5_000, 5_700), ['GET /e', 700, 7])
  t.strictSame(
    serveRequest('/f', 7_600, 7_800),
    ['GET /f', 200, 7],
    'after that, a faster request may replace it',
  )
})

test('scoreboard entry: a long text never overflows into the next record', async (t) => {
  const { entry, read } = createEntry()
  beginRequest(entry, 1, 'GET', '/a')
  beginRequest(entry, 2, 'GET', `/${'b'.repeat(10_000)}`, 'c'.repeat(10_000))
  beginRequest(entry, 3, 'GET', '/d')
  const runningTexts = read()?.running.map(({ text }) => text) ?? []
  t.match(runningTexts, ['GET /a', /^GET \/b+$/, 'GET /d'])
  t.equal(runningTexts[1]?.length, 239)
})

test('scoreboard entry: each duration maps to exactly one sub-bucket', async () => {
  const upperBound = (part: number) => {
    const bucket = Math.floor(part / subBucketCount)
    const end = durationBucketsMs[bucket]
    if (end === undefined) return Number.POSITIVE_INFINITY
    const start = durationBucketsMs[bucket - 1] ?? 0
    return start + ((end - start) * ((part % subBucketCount) + 1)) / subBucketCount
  }
  fc.assert(
    fc.property(fc.double({ min: 0, max: 1e6, noNaN: true }), (duration) => {
      const subBucket = subBucketIndex(duration)
      const toleranceMs = 1e-9 * duration
      return (
        duration <= upperBound(subBucket) + toleranceMs &&
        (subBucket === 0 || duration >= upperBound(subBucket - 1) - toleranceMs)
      )
    }),
  )
})

test('scoreboard entry: a percentile is accurate to one sub-bucket', async (t) => {
  const durations = fc.array(fc.double({ min: 0.01, max: 200_000, noNaN: true }), { minLength: 1 })
  fc.assert(
    fc.property(durations, fc.constantFrom(0.5, 0.9, 0.99), (times, part) => {
      const { note, read } = createEntry()
      for (const durationMs of times) note('/', 0, durationMs)
      const sums = new RequestTotals().add(read() as NonNullable<ReturnType<typeof read>>)
      const sortedDurations = [...times].sort((one, other) => one - other)
      const exactPercentile = sortedDurations[Math.ceil(part * times.length - 1e-9) - 1] as number
      return (
        countResponses(sums) === times.length &&
        subBucketIndex(percentile(part, sums) ?? 0) === subBucketIndex(exactPercentile)
      )
    }),
  )
  t.equal(percentile(0.5, new RequestTotals()), undefined)
  const slowEntry = createEntry()
  slowEntry.note('/', 0, 1e9)
  t.equal(percentile(0.5, slowEntry.read() ?? new RequestTotals()), 300_000)
})

test('scoreboard entry: whatever a kid writes, the parent reads finite numbers and short texts', async (t) => {
  fc.assert(
    fc.property(
      fc.uint8Array({ minLength: entrySizeBytes, maxLength: entrySizeBytes }),
      (bytes) => {
        const { memory, read } = createEntry()
        // Keep `isUsed`, or the entry is not read at all.
        new Uint8Array(memory, 8).set(bytes.subarray(8))
        const {
          countsByStatusClass = [],
          durationHistogram = [],
          totalDurationMs = 0,
          running = [],
          slowest,
          failed = [],
        } = read() ?? {}
        const slowestMs = slowest?.durationMs ?? 0
        const numbers = [
          ...countsByStatusClass,
          ...durationHistogram,
          totalDurationMs,
          slowestMs,
          ...running.map(({ startedAt }) => startedAt),
        ]
        return (
          numbers.every((number) => number >= 0 && Number.isFinite(number)) &&
          [...running, ...failed].every(({ text }) => text.length < 256)
        )
      },
    ),
  )
  t.equal(readEntry(Buffer.alloc(entrySizeBytes)), undefined)
  t.equal(readEntry(Buffer.alloc(entrySizeBytes, 0xff)), undefined)
  t.equal(readEntry(Buffer.alloc(7)), undefined)
})
