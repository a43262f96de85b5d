/** Tests how fast the parent reads a kid's output, and that it closes the pipe in every case. */

import { type Test, test } from 'tap'
import {
  openLinePipe,
  readLines,
} from '../../../src/features/monitoring/access-log/parent/line-pipe.js'
import { LeftoverPipes, maxLeftoverPipes } from '../../../src/parent/kids/leftover-pipes.js'
import {
  eofTimeoutMs,
  type OutputEvents,
  OutputPipe,
} from '../../../src/parent/kids/output-pipe.js'
import { openPipePair } from '../../../src/parent/kids/spawn/pipes.js'
import { binding } from '../../../src/system/binding.js'
import { close, write as writeBytes } from '../../../src/system/descriptors.js'
import { FakeClock, pollUntil, runTurns } from '../../support/harness/fake-clock.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { hasSettled, trackPipes } from './fakes.js'

/** A started pipe whose kid is this test. Each chunk takes `costMs` on the fake clock. */
function openOutput(t: Test, clock: FakeClock, costMs = 0, events: Partial<OutputEvents> = {}) {
  const { open, countOpenEnds } = trackPipes()
  const chunks: number[] = []
  const onBytes = (chunk: Buffer) => {
    chunks.push(chunk.length)
    clock.now += costMs
  }
  const pipe = new OutputPipe({ onBytes, ...events }, open)
  const kidFd = binding.duplicate(pipe.kidFd, 3)
  pipe.start()
  let isKidOpen = true
  const exit = () => {
    if (isKidOpen) close(kidFd)
    isKidOpen = false
  }
  t.teardown(() => {
    pipe.close()
    exit()
  })
  const write = (length: number) => writeBytes(kidFd, Buffer.alloc(length))
  return { pipe, chunks, write, exit, countOpenEnds }
}

/** The time budget is shared by all pipes, so an earlier test may have used a part of it. */
async function refillBudget(t: Test, clock: FakeClock): Promise<void> {
  const { chunks, write } = openOutput(t, clock, 2)
  write(1)
  await pollUntil(() => chunks.length > 0)
  await runTurns()
}

test('OutputPipe: reads small chunks in one turn, and closes at the end of the output', async (t) => {
  const clock = new FakeClock(t)
  const { pipe, chunks, write, exit, countOpenEnds } = openOutput(t, clock)
  write(2_048)
  await pollUntil(() => chunks.length > 0)
  t.strictSame(chunks, [1_024, 1_024])
  write(5)
  exit()
  await pollUntil(() => countOpenEnds() === 0)
  t.strictSame(chunks, [1_024, 1_024, 5])
  t.ok(await hasSettled(pipe.end()))
})

for (const [costMs, chunksPerTurn, pauseMs] of [
  [1, 2, 2],
  [50, 1, 20],
] as const) {
  test(`OutputPipe: with chunks that take ${costMs} ms, it pauses for ${pauseMs} ms after 2 ms of work`, async (t) => {
    const clock = new FakeClock(t)
    await refillBudget(t, clock)
    const { pipe, chunks, write } = openOutput(t, clock, costMs)
    write(4_096)
    await pollUntil(() => chunks.length > 0)
    await clock.advanceAsync(pauseMs - 1)
    await runTurns()
    t.equal(chunks.length, chunksPerTurn)
    await clock.advanceAsync(1)
    await runTurns()
    t.equal(chunks.length, 2 * chunksPerTurn)
    pipe.close()
    t.equal(clock.timerCount, 0)
  })
}

test('OutputPipe: all kids share one time budget per turn, and a short read causes no pause', async (t) => {
  const clock = new FakeClock(t)
  const outputs = [openOutput(t, clock, 2), openOutput(t, clock, 2)]
  const countChunks = () => outputs.flatMap(({ chunks }) => chunks).length
  for (const { write } of outputs) write(10)
  await pollUntil(() => countChunks() > 0)
  t.equal(countChunks(), 1)
  await pollUntil(() => countChunks() === 2)
  t.equal(clock.timerCount, 0)
})

test('OutputPipe: lone lines need an immediate only once they have used up the budget', async (t) => {
  const { chunks, write } = openOutput(t, new FakeClock(t), 0.25)
  const original = setImmediate
  let immediates = 0
  replaceProperties(t, globalThis, {
    setImmediate: (callback: () => void) => {
      immediates++
      return original(callback)
    },
  })
  for (let count = 1; count <= 16; count++) {
    write(10)
    await pollUntil(() => chunks.length === count)
  }
  t.equal(immediates, 2)
})

test('OutputPipe: does not pause once the kid is dead', async (t) => {
  const { pipe, chunks, write, exit } = openOutput(t, new FakeClock(t), 2)
  write(3_072)
  exit()
  await pipe.end()
  t.strictSame(chunks, [1_024, 1_024, 1_024])
})

test('OutputPipe: in bulk mode, reads everything and then pauses as requested', async (t) => {
  const clock = new FakeClock(t)
  const bulk = { isBulkMode: () => true, pauseMsAfter: (bytes: number) => bytes / 100 }
  const { chunks, write } = openOutput(t, clock, 0, bulk)
  write(4_000)
  await pollUntil(() => chunks.length > 0)
  write(1)
  await clock.advanceAsync(39)
  await runTurns()
  t.strictSame(chunks, [4_000])
  await clock.advanceAsync(1)
  await runTurns()
  t.strictSame(chunks, [4_000, 1])
})

test('OutputPipe: if another process keeps the pipe open, end() reads the rest and then times out', async (t) => {
  const clock = new FakeClock(t)
  const paused = { isBulkMode: () => true, pauseMsAfter: () => 10 * eofTimeoutMs }
  const { pipe, chunks, write, countOpenEnds } = openOutput(t, clock, 0, paused)
  write(1)
  await pollUntil(() => chunks.length > 0)
  write(2_000)
  const ended = pipe.end()
  await clock.advanceAsync(eofTimeoutMs - 1)
  t.notOk(await hasSettled(ended))
  await clock.advanceAsync(1)
  await ended
  t.strictSame([chunks, countOpenEnds(), clock.timerCount], [[1, 2_000], 1, 0])
})

test('LeftoverPipes: a pipe that outlives its kid is read until its EOF, or until the stop', async (t) => {
  const clock = new FakeClock(t)
  const leftovers = new LeftoverPipes(() => t.fail('no pipe is evicted'))
  const [first, second] = [openOutput(t, clock), openOutput(t, clock)]
  const ended = [first, second].map(({ pipe }) => pipe.end((open) => leftovers.add(1, open)))
  await clock.advanceAsync(eofTimeoutMs)
  await Promise.all(ended)
  first.write(7)
  first.exit()
  await pollUntil(() => first.countOpenEnds() === 0)
  second.write(8)
  leftovers.closeAll()
  t.strictSame([first.chunks, second.chunks, second.countOpenEnds()], [[7], [8], 1])
})

test('LeftoverPipes: beyond the limit, the oldest open pipe is closed and reported', async (t) => {
  const log: string[] = []
  const leftovers = new LeftoverPipes((kid) => log.push(`reported ${kid}`))
  for (let kid = 0; kid <= maxLeftoverPipes + 1; kid++) {
    const closed = kid === 0 ? Promise.resolve() : new Promise<void>(() => {})
    leftovers.add(kid, { closed, readRestAndClose: () => void log.push(`closed ${kid}`) })
    await Promise.resolve()
  }
  t.strictSame(log, ['closed 1', 'reported 1'])
})

test('line pipe: an abandoned pipe is closed at both ends', async (t) => {
  const { open, countOpenEnds } = trackPipes()
  openLinePipe(() => {}, open).onSpawnFailed?.()
  t.equal(countOpenEnds(), 0)
})

test('line pipe: a line is sanitized and truncated, however it is split into chunks', async (t) => {
  const x = (length: number) => 'x'.repeat(length)
  const cases: [title: string, chunks: string[], calls: [text: string, lines: number][]][] = [
    [
      'three pieces',
      ['a', 'b', 'c\nd\ne', '\n'],
      [
        ['abc\nd\n', 2],
        ['e\n', 1],
      ],
    ],
    ['a control character in an earlier piece', ['\x07', 'a\n'], [['\\x07a\n', 1]]],
    ['the edges of printable ASCII', ['\x1f ~\x7f\n'], [['\\x1f ~\\x7f\n', 1]]],
    ['a line that grows too long', [x(3_000), `${x(3_000)}\n`], [[`${x(4_095)}\n`, 1]]],
    ['an escape at the limit', [`${x(4_093)}\x07\n`], [[`${x(4_093)}\\x\n`, 1]]],
    ['two long lines', [`${x(5_000)}\n${x(5_000)}\n`], [[`${x(4_095)}\n${x(4_095)}\n`, 2]]],
  ]
  for (const [title, chunks, expected] of cases) {
    const calls: [string, number][] = []
    const reader = readLines((text, lines) => calls.push([text, lines]))
    for (const chunk of chunks) reader.onBytes(Buffer.from(chunk, 'latin1'))
    t.strictSame(calls, expected, title)
  }
})

test('line pipe: pauses until about 16 KiB have gathered, but at most 100 ms', async (t) => {
  const reader = readLines(() => {})
  const pauses = [100, 65_536, 32_768, 16_384, 8_192, 1].map((bytes) =>
    reader.pauseMsAfter?.(bytes),
  )
  t.strictSame(pauses, [100, 25, 13, 13, 26, 100])
  t.ok(reader.isBulkMode?.())
})

test('openPipePair: leaves nothing open if the second pipe cannot be opened', async (t) => {
  const { open, countOpenEnds } = trackPipes(1)
  t.throws(() => openPipePair(open), /EMFILE/)
  t.equal(countOpenEnds(), 0)
})
