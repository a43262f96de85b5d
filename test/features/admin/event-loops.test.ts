/** Event loop utilization and delay, from the samples of a kid. */

import { test } from 'tap'
import {
  addEventLoopSample,
  type EventLoopHistory,
} from '../../../src/features/admin/report/event-loops.js'
import { eventLoopRecordBytes, readEventLoopRecord } from '../../../src/system/event-loop.js'

interface Second {
  busy: number
  busySince?: number
  longest?: { second: number; turn: number }[]
  cpuTime?: number
  unresponsiveFor?: number
}

/** The report after one sample for each second, from second 100 on. */
function reportAfter(seconds: readonly Second[]) {
  let history: EventLoopHistory | undefined
  for (const [at, second] of seconds.entries()) {
    const { busy, busySince = 0, longest = [], cpuTime, unresponsiveFor = 0 } = second
    const record = { busy, busySince, longest }
    history = addEventLoopSample(history, {
      now: 1_000 * (100 + at),
      record,
      cpuTime,
      unresponsiveFor,
    })
  }
  return history?.report
}

const longest = [{ second: 99, turn: 40 }]
// biome-ignore format: one a line
const rows: readonly (readonly [string, Second[], utilization: number, delay: number])[] = [
  ['an idle kid', [{ busy: 5, cpuTime: 9 }, { busy: 5, cpuTime: 9 }], 0, 0],
  ['a kid that is busy for a quarter of the time', [{ busy: 5 }, { busy: 255, longest }], 0.25, 40],
  ['work that is older than the window', [{ busy: 5 }, ...Array(6).fill({ busy: 900, longest })], 0, 0],
  ['a turn that has just begun', [{ busy: 5 }, { busy: 5, busySince: 100_800 }], 0.2, 200],
  ['a blocked timer after a long rest', [...Array(5).fill({ busy: 5 }), { busy: 5, busySince: 103_500 }], 1, 1_500],
  ['a callback for I/O that computes', [{ busy: 5, cpuTime: 10 }, { busy: 5 }, { busy: 5, cpuTime: 2_010 }], 1, 2_000],
  ['CPU time of turns that have ended', [{ busy: 5, cpuTime: 10 }, { busy: 505, cpuTime: 510 }], 0.5, 0],
  ['a callback for I/O that sleeps', [{ busy: 5 }, { busy: 5, unresponsiveFor: 1_200 }], 1, 1_200],
  ['a sum that a kid has set back', [{ busy: 500 }, { busy: 1 }], 0, 0],
  ['a sum that grows faster than time', [{ busy: 5 }, { busy: 1e9 }], 1, 0],
]

void test('event loop utilization and delay follow from the samples', async (t) => {
  for (const [name, seconds, utilization, delay] of rows) {
    t.match(reportAfter(seconds), { utilization, delay }, name)
  }
})

void test('readEventLoopRecord: a record that is empty or holds no times is none', async (t) => {
  for (const byte of [0, 0xff, 0x7f, 0xc0]) {
    t.equal(readEventLoopRecord(Buffer.alloc(eventLoopRecordBytes, byte)), undefined, `${byte}`)
  }
})
