/** What a kid records about finished requests, and what the parent keeps of them. */

import type { ServerResponse } from 'node:http'
import { test } from 'tap'
import {
  entrySizeBytes,
  readEntry,
} from '../../../../../src/features/monitoring/scoreboard/entry.js'
import {
  EntryWriter,
  resetRequestCounts,
} from '../../../../../src/features/monitoring/scoreboard/kid/entry-writer.js'
import { FailedAndSlowRequests } from '../../../../../src/features/monitoring/scoreboard/parent/request-records.js'
import { percentile } from '../../../../../src/features/monitoring/scoreboard/parent/request-totals.js'
import { ObservedHttpRequest } from '../../../../../src/features/serving/http/observed-request.js'
import type { Kid } from '../../../../../src/kid/runtime/handler/handler.js'
import { beginRequest, KidEntry } from './kid-entry.js'

test('EntryWriter: counts responses by status, until the end of a warm-up resets them', async (t) => {
  const kid = new KidEntry()
  const empty = kid.read()
  for (const status of [101, 200, 499, 500, 500, 503, 999]) kid.respond(status, { ended: 50 })
  t.has(kid.read(), {
    countsByStatusClass: [1, 1, 0, 1, 4],
    totalDurationMs: 7,
    failures: 4,
    lastEndedAt: performance.timeOrigin + 50,
  })
  resetRequestCounts(kid.memory)
  t.strictSame(kid.read(), empty)
})

test('EntryWriter: the last 16 failures are kept, oldest first', async (t) => {
  const kid = new KidEntry()
  for (let i = 1; i <= 20; i++) kid.respond(500 + i, { url: `/${i}`, durationMs: i, ended: 100 })
  t.strictSame(
    kid.read().failed.map(({ text, durationMs, status }) => [text, durationMs, status]),
    Array.from({ length: 16 }, (_, i) => [`GET /${i + 5}`, i + 5, 505 + i]),
  )
})

test('EntryWriter: the slowest request is replaced by a slower one, or after two seconds', async (t) => {
  const kid = new KidEntry()
  for (const [url, durationMs, ended, slowest] of [
    ['/fast', 99, 5_000, undefined],
    ['/a', 100, 5_000, 'GET /a'],
    ['/b', 200, 5_001, 'GET /b'],
    ['/same', 200, 7_000, 'GET /b'],
    ['/c', 100, 7_001, 'GET /c'],
  ] as const) {
    t.equal(kid.respond(200, { url, durationMs, ended }).read().slowest?.text, slowest, url)
  }
})

test('EntryWriter: a slow request is saved however many others are open, down to slowAfter', async (t) => {
  for (const [openCount, slowAfter, durationMs, isSaved] of [
    [0, 50, 49, false],
    [0, 50, 50, true],
    [0, 1_000, 100, true],
    [10, undefined, 100, true],
    [30, 50, 50, true],
  ] as const) {
    const memory = new ArrayBuffer(entrySizeBytes)
    const writer = new EntryWriter(memory, false, undefined, slowAfter)
    for (let i = 0; i < openCount; i++) beginRequest(writer, 1 + i, 'GET', '/stream')
    const record = beginRequest(writer, 100, 'GET', '/slow')
    beginRequest(writer, 101, 'GET', '/later')
    const request = { startedAt: 100, endedAt: 100 + durationMs, status: 200 }
    writer.onResponseEnd(record, { ...request, method: 'GET', url: '/slow' })
    const { slowest, running = [] } = readEntry(Buffer.from(memory)) ?? {}
    const startedAt = performance.timeOrigin + 100
    const saved = { startedAt, queuedMs: 0, text: 'GET /slow', durationMs, status: 200 }
    t.strictSame(slowest, isSaved ? saved : undefined, `${durationMs} ms beside ${openCount}`)
    t.equal(running.at(-1)?.text, 'GET /later')
  }
})

test('EntryWriter: records the request id, and the wait time only if that is enabled', async (t) => {
  const rawHeaders = ['X-Request-ID', 'abc', 'Content-Type', 'x-request-id']
  const response = { req: { method: 'PUT', url: '/a', rawHeaders } } as ServerResponse
  for (const measuresWaits of [true, undefined]) {
    const memory = new ArrayBuffer(entrySizeBytes)
    const writer = new EntryWriter(memory, measuresWaits)
    const record = writer.onRequest(new ObservedHttpRequest(response, 10, { waited: 7 } as Kid))
    writer.onResponseEnd(record, {
      startedAt: 10,
      endedAt: 11,
      status: 500,
      method: 'PUT',
      url: '/a',
    })
    const expected = { text: 'PUT /a (abc)', queuedMs: measuresWaits ? 7 : 0 }
    t.has(readEntry(Buffer.from(memory))?.failed, [expected])
  }
})

test('percentile: requests beyond the last bucket count as its upper bound', async (t) => {
  const kid = new KidEntry().respond(200, { durationMs: 10, ended: 20 })
  const before = kid.read()
  const after = kid.respond(200, { durationMs: 400_000, ended: 500_000 }).read()
  t.strictSame([percentile(0.5, after), percentile(0.99, after)], [10, 300_000])
  t.equal(percentile(0.5, before, after), undefined, 'counts that have decreased are ignored')
})

/** Has the parent read a finished request that ended at `at`. */
function readRequest(
  requests: FailedAndSlowRequests,
  text: string,
  at: number,
  durationMs: number,
) {
  const slowest = { text, startedAt: at - durationMs, durationMs, queuedMs: 0, status: 200 }
  requests.readEntry(1, { ...new KidEntry().read(), slowest }, at)
  return requests.records.slow
}

test('FailedAndSlowRequests: an example request, and then its path, expire after ten minutes', async (t) => {
  const requests = new FailedAndSlowRequests()
  t.strictSame(readRequest(requests, 'GET /1', 1_000, 99), [])
  for (const [id, at, lasted, exampleId, count] of [
    [2, 2_000, 100, 2, 1],
    [3, 3_000, 500, 3, 2],
    [4, 4_000, 500, 4, 3],
    [5, 604_000, 200, 4, 4],
    [6, 604_001, 200, 6, 5],
    [7, 1_204_002, 100, 7, 1],
  ] as const) {
    const expected = { text: `GET /${exampleId}`, count, until: at }
    t.has(readRequest(requests, `GET /${id}`, at, lasted), [expected], `request ${id}`)
  }
})

test('FailedAndSlowRequests: of 51 paths, the least recently seen is forgotten', async (t) => {
  const requests = new FailedAndSlowRequests()
  const names = [...Array.from({ length: 50 }, (_, i) => `p${i}`), 'p0', 'new']
  for (const [i, name] of names.entries()) readRequest(requests, `GET /${name}`, 1_000 + i, 100)
  const kept = requests.records.slow.map(({ path }) => path.slice('GET /'.length))
  t.strictSame(kept.sort(), names.slice(2).sort())
})
