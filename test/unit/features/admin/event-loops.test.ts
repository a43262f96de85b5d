/** Event loop utilization and delay, computed from a kid's samples. */

import { test } from 'tap'
import {
  addEventLoopSample,
  type EventLoopHistory,
} from '../../../../src/features/monitoring/scoreboard/parent/event-loops.js'
import { eventLoopRecordBytes, readEventLoopRecord } from '../../../../src/system/event-loop.js'

interface SampleInput {
  busyMs: number
  busySince?: number
  longestTurns?: { second: number; turnMs: number }[]
  cpuTimeMs?: number
  unresponsiveForMs?: number
}

/** Returns the report after one sample per second, starting at second 100. */
function reportAfter(seconds: readonly SampleInput[]) {
  let history: EventLoopHistory | undefined
  for (const [index, second] of seconds.entries()) {
    const { busyMs, busySince = 0, longestTurns = [], cpuTimeMs, unresponsiveForMs = 0 } = second
    const record = { busyMs, busySince, longestTurns }
    history = addEventLoopSample(history, {
      now: 1_000 * (100 + index),
      record,
      cpuTimeMs,
      unresponsiveForMs,
    })
  }
  return history?.report
}

const longestTurns = [{ second: 99, turnMs: 40 }]
// biome-ignore format: one per line
const rows: readonly (readonly [string, SampleInput[], utilization: number, delay: number])[] = [
  ['an idle kid', [{ busyMs: 5, cpuTimeMs: 9 }, { busyMs: 5, cpuTimeMs: 9 }], 0, 0],
  ['a kid that is busy for a quarter of the time', [{ busyMs: 5 }, { busyMs: 255, longestTurns }], 0.25, 40],
  ['work that is older than the window', [{ busyMs: 5 }, ...Array(6).fill({ busyMs: 900, longestTurns })], 0, 0],
  ['a turn that has just begun', [{ busyMs: 5 }, { busyMs: 5, busySince: 100_800 }], 0.2, 200],
  ["a blocking timer after a long idle time", [...Array(5).fill({ busyMs: 5 }), { busyMs: 5, busySince: 103_500 }], 1, 1_500],
  ["an I/O callback that computes", [{ busyMs: 5, cpuTimeMs: 10 }, { busyMs: 5 }, { busyMs: 5, cpuTimeMs: 2_010 }], 1, 2_000],
  ['CPU time of turns that have ended', [{ busyMs: 5, cpuTimeMs: 10 }, { busyMs: 505, cpuTimeMs: 510 }], 0.5, 0],
  ["an I/O callback that sleeps", [{ busyMs: 5 }, { busyMs: 5, unresponsiveForMs: 1_200 }], 1, 1_200],
  ["a total that the kid has decreased", [{ busyMs: 500 }, { busyMs: 1 }], 0, 0],
  ["a total that grows faster than time", [{ busyMs: 5 }, { busyMs: 1e9 }], 1, 0],
]

void test('addEventLoopSample: derives utilization and delay from the samples', async (t) => {
  for (const [name, seconds, utilization, delay] of rows) {
    t.match(reportAfter(seconds), { utilization, delay }, name)
  }
})

void test('readEventLoopRecord: an empty or invalid record gives undefined', async (t) => {
  for (const byte of [0, 0xff, 0x7f, 0xc0]) {
    t.equal(readEventLoopRecord(Buffer.alloc(eventLoopRecordBytes, byte)), undefined, `${byte}`)
  }
})
