/**
 * The parent's records of failed and slow requests: grouped by path, with their times, in bounded
 * memory.
 */

import t from 'tap'
import {
  entrySizeBytes,
  readEntry,
} from '../../../../../src/features/monitoring/scoreboard/entry.js'
import { EntryWriter } from '../../../../../src/features/monitoring/scoreboard/kid/entry-writer.js'
import {
  FailedAndSlowRequests,
  normalizePath,
} from '../../../../../src/features/monitoring/scoreboard/parent/request-records.js'
import { beginRequest } from './kid-entry.js'

/**
 * A fake kid that serves requests one after another, each taking `lasted` milliseconds.
 * `readRecords` reads its entry like the parent.
 */
function newKid() {
  const memory = new ArrayBuffer(entrySizeBytes)
  const entry = new EntryWriter(memory)
  const notableRequests = new FailedAndSlowRequests()
  let begunAt = 1
  const serveRequest = (url: string, status: number, lasted = 1) => {
    const request = { startedAt: begunAt, endedAt: begunAt + lasted, status, method: 'GET', url }
    entry.onResponseEnd(beginRequest(entry, begunAt, 'GET', url, 'abc'), request)
    begunAt += lasted
  }
  const readRecords = () => {
    const snapshot = readEntry(Buffer.from(memory))
    if (snapshot !== undefined)
      notableRequests.readEntry(7, snapshot, performance.timeOrigin + begunAt)
    return notableRequests.records
  }
  const advanceTime = (time: number) => {
    begunAt += time
  }
  return { entry, serve: serveRequest, readRecords, advanceTime }
}

t.test('FailedAndSlowRequests: failed requests are grouped by path', async (t) => {
  const { serve, readRecords, advanceTime } = newKid()
  serve('/orders/8123?token=1', 500)
  serve('/', 200)
  serve('/', 404)
  t.match(readRecords().failed, [{ path: 'GET /orders/*', status: 500, count: 1, kid: 7 }])
  t.equal(readRecords().failed[0]?.text, 'GET /orders/8123 (abc)')
  for (let i = 0; i < 100; i++) serve(`/orders/${i}`, 500)
  const [first] = readRecords().failed
  t.match(
    first,
    { count: 101, text: 'GET /orders/99 (abc)' },
    'failures that overflowed the ring buffer are counted too',
  )
  t.equal(readRecords().failed[0]?.count, 101, 'each failure is counted once')
  serve('/orders/1', 502)
  t.strictSame(
    readRecords().failed.map(({ status }) => status),
    [502, 500],
  )
  advanceTime(700_000)
  serve('/orders/1', 500)
  t.match(readRecords().failed[0], { count: 1 }, 'after a long pause the group starts over')
  t.not(readRecords().failed[0]?.since, first?.since)
})

t.test('FailedAndSlowRequests: keeps the slowest recent request of each path', async (t) => {
  const { serve, readRecords, advanceTime } = newKid()
  const slowPaths = () => readRecords().slow.map(({ path, lasted }) => [path, lasted])
  serve('/quick', 200, 99)
  t.strictSame(slowPaths(), [])
  serve('/slow', 200, 500)
  t.strictSame(slowPaths(), [['GET /slow', 500]])
  advanceTime(5_000)
  serve('/slow', 200, 300)
  t.strictSame(slowPaths(), [['GET /slow', 500]])
  for (let i = 0; i < 3; i++) {
    advanceTime(400_000)
    serve('/slow', 200, 200)
    readRecords()
  }
  t.strictSame(slowPaths(), [['GET /slow', 200]])
  t.equal(readRecords().slow[0]?.count, 5, 'the group continues while the path stays slow')
})

t.test(
  "FailedAndSlowRequests: requests beyond the scoreboard's record limit still keep their paths",
  async (t) => {
    const { entry, readRecords } = newKid()
    const urls = Array.from({ length: 13 }, (_, at) => `/${'abcdefghijklm'[at]}`)
    const recordIndexes = urls.map((url, at) => beginRequest(entry, at + 1, 'GET', url))
    recordIndexes.forEach((recordIndex, at) => {
      const url = urls[at] as string
      entry.onResponseEnd(recordIndex, {
        startedAt: at + 1,
        endedAt: 50,
        status: 503,
        method: 'GET',
        url,
      })
    })
    t.strictSame(
      readRecords()
        .failed.map(({ text }) => text.slice(4))
        .sort(),
      urls,
    )
  },
)

t.test('FailedAndSlowRequests: memory is bounded, however many paths fail', async (t) => {
  const { serve, readRecords } = newKid()
  for (let i = 0; i < 500; i++) {
    serve(`/${i.toString(26).replace(/\d/g, 'x')}-${'q'.repeat(i % 90)}`, 500, 150)
    readRecords()
  }
  t.equal(readRecords().failed.length, 50)
  t.ok(readRecords().slow.length <= 50)
})

t.test('normalizePath: replaces ids with *', async (t) => {
  for (const [text, path] of [
    ['GET /', 'GET /'],
    ['GET /v2/users/17 (id-1)', 'GET /v2/users/*'],
    ['PUT /a/3f2504e0-4f89-11d3-9a0c-0305e82c3301/b', 'PUT /a/*/b'],
    ['GET /reset/Zk3jd8_sdKJ3k2kdmw0', 'GET /reset/*'],
    ['GET /decade/facade', 'GET /decade/facade'],
    ['', ' '],
  ] as const) {
    t.equal(normalizePath(text), path)
  }
})
