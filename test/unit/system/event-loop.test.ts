/** The record in which a kid shows its parent how busy its event loop is. */

import { test } from 'tap'
import {
  EventLoopRecorder,
  eventLoopRecordBytes,
  monotonicOffsetMs,
  readEventLoopRecord,
} from '../../../src/system/event-loop.js'
import { failsWith, fakeCalls } from './fakes.js'

function readRecord(...numbers: number[]) {
  const record = new Float64Array(eventLoopRecordBytes / 8)
  record.set(numbers)
  return readEventLoopRecord(Buffer.from(record.buffer))
}

test('readEventLoopRecord: returns a record once either of its times is set', async (t) => {
  t.equal(readRecord(0, 0, 5, 6), undefined)
  t.match(readRecord(0, 2), { busyMs: 0, busySince: 2 })
  t.match(readRecord(1, 0), { busyMs: 1, busySince: 0 })
  t.strictSame(readRecord(...Array.from({ length: 18 }, (_, i) => i + 1)), {
    busyMs: 1,
    busySince: 2,
    longestTurns: [3, 5, 7, 9, 11, 13, 15, 17].map((second) => ({ second, turnMs: second + 1 })),
  })
})

test('readEventLoopRecord: an impossible number counts as 0', async (t) => {
  for (const number of [-1, Number.NaN, Number.POSITIVE_INFINITY, 2 ** 53]) {
    t.equal(readRecord(1, number)?.busySince, 0, String(number))
  }
  t.equal(readRecord(1, 2 ** 53 - 1)?.busySince, 2 ** 53 - 1)
})

test('EventLoopRecorder: records the start of a turn only if the addon can record its end', async (t) => {
  for (const [what, recordEventLoop, expected] of [
    ['recording', () => 0, monotonicOffsetMs + 10],
    ['a failure', failsWith('ENOTSUP'), undefined],
  ] as const) {
    fakeCalls(t, { recordEventLoop } as never)
    const memory = new ArrayBuffer(16 + eventLoopRecordBytes)
    const recorder = new EventLoopRecorder(memory, 16)
    recorder.markBusy(5)
    recorder.start()
    recorder.markBusy(10)
    recorder.markBusy(20)
    t.equal(readEventLoopRecord(Buffer.from(memory, 16))?.busySince, expected, what)
  }
})
