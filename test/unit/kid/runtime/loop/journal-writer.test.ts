/** Tests which changes a kid records in its journal, and which it sends on the pipe. */

import { test } from 'tap'
import { JournalWriter } from '../../../../../src/kid/runtime/loop/journal-writer.js'
import {
  fieldsPerRecord,
  journalHeaderBytes,
  journalSizeBytes,
  noRecord,
  recordField,
  recordTypes,
} from '../../../../../src/protocol/journal.js'
import { appSettings, repeat, type TestConnection, TestKid } from './test-kid.js'

const clockOffsetMs = 500

/** The kid of an app, with one keep-alive connection that is between two requests. */
function setUp(slots = 100) {
  const kid = new TestKid({ ...appSettings, slots })
  const buffer = new ArrayBuffer(journalSizeBytes)
  kid.loop.journal = new JournalWriter(kid.loop, 11, { buffer, byteOffset: 0, clockOffsetMs })
  const fields = new Float64Array(buffer, journalHeaderBytes)
  const countRecords = () => new Uint16Array(buffer)[0]
  const readRecord = (index: number) =>
    Object.fromEntries(
      Object.entries(recordField).map(([name, at]) => [name, fields[index * fieldsPerRecord + at]]),
    )
  const connection = kid.park()
  const serve = (durationMs: number, times = 1) =>
    repeat(times, () => {
      const work = connection.request('get')
      kid.io.block(durationMs)
      connection.slot.release(work)
    })
  return { kid, connection, countRecords, readRecord, serve }
}

test('JournalWriter: a keep-alive request costs two records, and no line, immediate or timer', async (t) => {
  const { kid, readRecord, serve } = setUp()
  const time = kid.io.nowMs + clockOffsetMs
  kid.io.endTurn()
  const timersBefore = [...kid.io.timers]
  kid.io.setImmediate = () => void t.fail('an immediate was set')
  serve(10)
  t.strictSame(repeat(2, readRecord), [
    { type: recordTypes.resume, seq: 1, time, quickResume: noRecord },
    { type: recordTypes.park, seq: 1, time: time + 10, quickResume: noRecord },
  ])
  t.strictSame([kid.take(), [...kid.io.timers]], ['', timersBefore])
})

test('JournalWriter: a recorded request still updates the title', async (t) => {
  const { kid, connection } = setUp()
  kid.io.advance(1_000)
  const work = connection.request('get')
  t.strictSame([kid.takeAfter(500), kid.io.title], ['', 'preforkd: kid 7 busy 1'])
  connection.slot.release(work)
  t.strictSame([kid.takeAfter(500), kid.io.title], ['', 'preforkd: kid 7 idle'])
})

test('JournalWriter: the park of a request under 2 ms names its own resume', async (t) => {
  const { kid, connection, readRecord } = setUp()
  const other = kid.park()
  const slowWork = other.request('slow')
  kid.io.block(1)
  const quickWork = connection.request('quick')
  kid.io.block(1)
  other.slot.release(slowWork)
  connection.slot.release(quickWork)
  t.strictSame([readRecord(2).quickResume, readRecord(3).quickResume], [noRecord, 1])
})

test('JournalWriter: a report begins with the count, but only after new records', async (t) => {
  const { kid, connection, serve } = setUp()
  serve(10)
  const work = connection.request('get')
  connection.handle.label('job')
  t.equal(kid.take(), 'journal 3, label 1 job')
  connection.slot.release(work)
  t.equal(kid.takeAfter(), 'park 1 1')
})

/** Each prepares the kid, and returns whatever must stay until the request has started. */
const reasonsForPipe: Record<string, (kid: TestKid, connection: TestConnection) => unknown> = {
  'the kid takes no orders': (kid) => kid.loop.stopAccepting(),
  'fewer than two slots would be free': (kid) => repeat(2, () => kid.accept()),
  'the parent does not know yet that slots are free': (kid) => {
    for (const other of repeat(3, () => kid.accept())) other.slot.release()
  },
  'the kid has a standing order': ({ loop }) => {
    loop.scheduler.standingOrder = { type: 'next', seq: 9, listener: 0, count: 1 }
  },
  'the last request had a label': (kid, connection) => {
    const work = connection.request('labeled')
    connection.handle.label('job')
    connection.slot.release(work)
    kid.io.advance(2)
  },
}

for (const [reason, prepare] of Object.entries(reasonsForPipe)) {
  test(`JournalWriter: a request is not recorded if ${reason}`, async (t) => {
    const { kid, connection, countRecords } = setUp(4)
    prepare(kid, connection)
    const countBefore = countRecords()
    connection.request('get')
    t.strictSame([countRecords(), kid.takeAfter(2, 'resume')], [countBefore, 'resume 1 1'])
  })
}

test('JournalWriter: a request is not recorded in newest-first mode', async (t) => {
  const { kid, connection, countRecords } = setUp()
  kid.send('lifo')
  connection.request('post', { isSafe: false })
  t.strictSame([countRecords(), kid.takeAfter(2, 'resume')], [0, 'resume 1 1'])
})

test('JournalWriter: a park goes on the pipe if its resume did', async (t) => {
  const { kid, countRecords } = setUp()
  kid.accept().slot.release()
  t.strictSame([kid.takeAfter(), countRecords()], ['park 2 1', 0])
})

test('JournalWriter: with two streams on a connection, only the first start and the last end count', async (t) => {
  const { kid, connection, countRecords } = setUp()
  const works = repeat(2, () => connection.request('stream'))
  kid.io.advance(5)
  const counts = works.map((work) => {
    connection.slot.release(work)
    return countRecords()
  })
  t.strictSame([counts, kid.takeAfter()], [[1, 2], ''])
})

test('JournalWriter: announces every 128 records, and uses the pipe while the ring is full', async (t) => {
  const { kid, connection, countRecords, serve } = setUp()
  serve(5, 256)
  t.equal(kid.take(), 'journal 128, journal 256, journal 384, journal 512')
  const work = connection.request('get')
  t.strictSame([kid.takeAfter(), countRecords()], ['resume 1 1', 512])
  connection.slot.release(work)
  kid.io.advance(2)
  kid.send('read 128')
  serve(5)
  t.equal(countRecords(), 514)
})

for (const [lapMs, expectedCounts] of [
  [32, [513, 513, 515]],
  [64, [514, 516, 518]],
] as const) {
  test(`JournalWriter: after a lap of ${lapMs} ms, the pipe is ${lapMs < 40 ? 'used for 1 s' : 'not used'}`, async (t) => {
    const { kid, countRecords, serve } = setUp()
    serve(lapMs / 256, 256)
    kid.send('read 512')
    const counts = [900, 200, 0].map((pauseMs) => {
      serve(0)
      kid.io.advance(pauseMs)
      return countRecords()
    })
    t.strictSame(counts, expectedCounts)
  })
}
