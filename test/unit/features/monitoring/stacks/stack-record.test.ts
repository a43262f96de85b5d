/** The parent's reading of a stack record, whose contents it must not trust. */

import { test } from 'tap'
import {
  isLateStack,
  readNewStack,
} from '../../../../../src/features/monitoring/stacks/stack-record.js'

function recordOf(sequence: number, text: string, length = Buffer.byteLength(text)): Buffer {
  return Buffer.concat([
    Buffer.from(new Uint32Array([sequence, length, 1_500, 250]).buffer),
    Buffer.from(text),
  ])
}

const readAfter = (previous: number, record: Buffer) =>
  readNewStack((size) => record.subarray(0, size), previous)?.frames
const text = ['3:4', 'f', '/a.js', 'a.map', ''].join('\0')
const frame = { name: 'f', file: '/a.js', line: 3, column: 4, mapUrl: 'a.map' }

test('readNewStack: returns only a stack that is new and complete', async (t) => {
  t.strictSame(readAfter(2, recordOf(4, text)), [frame])
  t.strictSame(readAfter(2, recordOf(4, text, 0)), [], 'the rest of an older stack is not read')
  t.equal(readAfter(2, recordOf(2, text)), undefined, 'the old stack')
  t.equal(readAfter(2, recordOf(3, text)), undefined, 'during a write')
  t.equal(readAfter(0, Buffer.alloc(0)), undefined, 'without a file')
  let sequence = 4
  const readWhileWriting = (size: number) => {
    if (size > 16) sequence += 2
    return recordOf(sequence, text).subarray(0, size)
  }
  t.equal(readNewStack(readWhileWriting, 2), undefined, 'overwritten during the read')
})

test('readNewStack: bounds whatever a kid has written', async (t) => {
  t.strictSame(readAfter(0, recordOf(2, text, 2 ** 32 - 1)), [frame])
  t.strictSame(readAfter(0, recordOf(2, 'x'.repeat(1_000))), [])
  t.equal(readAfter(0, recordOf(2, '\0'.repeat(100_000)))?.length, 200)
  const long = 'x'.repeat(5_000)
  const cut = long.slice(0, 1_024)
  t.strictSame(readAfter(0, recordOf(2, ['1e999:-1', long, long, ''].join('\0'))), [
    { name: cut, file: cut, line: 0, column: 0, mapUrl: '' },
  ])
})

test('isLateStack: time on a CPU or asleep makes a stack late, but a wait for a CPU does not', async (t) => {
  const record = readNewStack((size) => recordOf(2, text).subarray(0, size), 0)
  t.strictSame(record, { frames: [frame], delayMs: 1.5, cpuDelayMs: 0.25 })
  for (const [what, delayMs, cpuDelayMs, cpuWaitMs, isLate] of [
    ['a loop', 0.01, 0.01, 0, false],
    ['a loop on a busy machine', 900, 0.01, 900, false],
    ['Atomics.wait', 0.5, 0.05, 0, false],
    ['a short native call', 1, 1, 0, true],
    ['a native call on a busy machine', 20, 5, 40, true],
    ['a blocking read', 50, 0.05, 10, true],
  ] as const) {
    t.equal(isLateStack({ frames: [], delayMs, cpuDelayMs }, cpuWaitMs), isLate, what)
  }
})
