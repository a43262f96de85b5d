/** Tests the log's writer against a slow, full or broken destination, and the log around it. */

import fs from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pino } from 'pino'
import { type Test, test } from 'tap'
import {
  LineWriter,
  maxBufferedBytes,
  streamWriteBytes,
} from '../../../src/parent/reporting/line-writer.js'
import { openOnStderr, wrapExternalLogger } from '../../../src/parent/reporting/log.js'
import { waitForSlowReaders } from '../../../src/parent/reporting/log-flush.js'
import { binding } from '../../../src/system/binding.js'
import { negatedErrno } from '../../../src/system/errno.js'
import { exitImmediately } from '../../../src/system/processes/process.js'
import { FakeClock } from '../../support/harness/fake-clock.js'
import fc from '../../support/harness/fast-check.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { hasSettled } from './fakes.js'

type WriteCallback = (error: { code: string } | null, written?: number) => void

/**
 * Replaces the file system calls. An asynchronous write stays in flight until `complete`.
 * `writeNoWait` takes its results from `noWaitResults`, and is unsupported if there are none.
 */
function fakeDisk(t: Test) {
  const files: Record<number, string> = {}
  const closed: number[] = []
  const inFlight: { fd: number; bytes: Buffer; done: WriteCallback }[] = []
  const append = (fd: number, bytes: Buffer) => {
    files[fd] = `${files[fd] ?? ''}${bytes}`
  }
  replaceProperties(t, fs, {
    write: (fd: number, bytes: Buffer, ...rest: unknown[]) =>
      inFlight.push({ fd, bytes, done: rest.at(-1) as WriteCallback }),
  })
  replaceProperties(t, fs, { writeSync: append })
  replaceProperties(t, fs, { close: (fd: number) => closed.push(fd) })
  const noWaitResults: number[] = []
  replaceProperties(t, binding, {
    writeNoWait: (fd: number, bytes: Buffer) => {
      const result = Math.min(noWaitResults.shift() ?? negatedErrno('ENOTSUP'), bytes.length)
      if (result > 0) append(fd, bytes.subarray(0, result))
      return result
    },
  })
  /** Completes the write in flight: fully, with a number of bytes, or with an errno. */
  const complete = (result?: number | string) => {
    const [write, ...others] = inFlight.splice(0)
    if (write === undefined || others.length > 0) throw new Error('expected one write in flight')
    if (typeof result === 'string') return write.done({ code: result })
    append(write.fd, write.bytes.subarray(0, result))
    write.done(null, result ?? write.bytes.length)
  }
  const completeAll = () => {
    while (inFlight.length > 0) complete()
  }
  return { files, closed, inFlight, noWaitResults, complete, completeAll }
}

/** A writer on fd 10 that reports its losses in the file, as a log does. */
function openWriter(t: Test) {
  const writer: LineWriter = new LineWriter(10, (lines, cause) =>
    writer.write(`lost ${lines}: ${cause}\n`),
  )
  return { writer, disk: fakeDisk(t) }
}

const writeResults: [title: string, results: (number | string)[], file: string, lost: number][] = [
  ['lines arrive in order', [], 'one\ntwo\nthree\n', 0],
  ['a short write is continued', [2, 1], 'one\ntwo\nthree\n', 0],
  ['a failed write is reported once', ['ENOSPC'], 'two\nthree\nlost 1: ENOSPC\n', 1],
  ['a write of 0 bytes is a failure', [0], 'two\nthree\nlost 1: nothing was written\n', 1],
  ['a partial line is terminated', [2, 'EIO'], 'on\ntwo\nthree\nlost 1: EIO\n', 1],
  ['the added newline is no lost line', [2, 'EIO', 'EIO'], 'on', 3],
]
for (const [title, results, file, lost] of writeResults) {
  test(`LineWriter: ${title}`, async (t) => {
    const { writer, disk } = openWriter(t)
    for (const line of ['one\n', 'two\n', 'three\n']) writer.write(line)
    for (const result of results) disk.complete(result)
    disk.completeAll()
    t.strictSame([disk.files[10], writer.droppedLines], [file, lost])
  })
}

const all = Number.POSITIVE_INFINITY

/** A writer on a pipe. Each line of `writeLone` comes after a pause. */
function openPipeWriter(t: Test, isFile = (_fd: number) => false) {
  const clock = new FakeClock(t)
  replaceProperties(t, fs, { fstatSync: (fd: number) => ({ isFile: () => isFile(fd), size: 0 }) })
  const { writer, disk } = openWriter(t)
  const writeLone = (line: string) => {
    clock.now += 1
    writer.write(line)
  }
  return { clock, writer, disk, writeLone }
}

// biome-ignore format: one row a line
const loneLines: [title: string, noWait: number[], inThread: string[], file: string, threadWrites: number][] = [
  ['needs no thread', [all, all], [], 'one\ntwo\n', 0],
  ['that is written in part is finished by a thread', [2, all], [], 'one\ntwo\n', 1],
  ['waits in a thread if the pipe is full', [negatedErrno('EAGAIN'), all], [], 'one\ntwo\n', 1],
  ['always takes a thread once RWF_NOWAIT has failed', [negatedErrno('ENOTSUP'), all], [], 'one\ntwo\n', 2],
  ['that is lost is reported', [negatedErrno('EPIPE')], ['EPIPE'], 'two\nlost 1: EPIPE\n', 3],
  ['whose rest is lost is terminated', [2, all], ['EIO'], 'on\ntwo\nlost 1: EIO\n', 2],
]
for (const [title, noWait, inThread, file, threadWrites] of loneLines) {
  test(`LineWriter: a lone line ${title}`, async (t) => {
    const { writer, disk, writeLone } = openPipeWriter(t)
    disk.noWaitResults.push(...noWait)
    let count = 0
    for (const line of ['one\n', 'two\n']) {
      writeLone(line)
      for (; writer.isWriting; count++) disk.complete(inThread[count])
    }
    t.strictSame([disk.files[10], count], [file, threadWrites])
  })
}

test('LineWriter: a burst, a line above 4 KiB and a regular file take a thread', async (t) => {
  const { writer, disk, writeLone } = openPipeWriter(t, (fd) => fd === 11)
  disk.noWaitResults.push(all, all, all)
  const takesThread = (write: () => void) => {
    write()
    const { isWriting } = writer
    disk.completeAll()
    return isWriting
  }
  t.notOk(takesThread(() => writeLone(`${'x'.repeat(4_095)}\n`)))
  t.ok(takesThread(() => writer.write('burst\n')))
  t.ok(takesThread(() => writeLone(`${'x'.repeat(4_096)}\n`)))
  writer.switchToFile(11)
  t.ok(takesThread(() => writeLone('file\n')))
})

test('LineWriter: lines stay whole and in order, however writes are split and timed', async (t) => {
  const { clock, writer, disk } = openPipeWriter(t)
  const size = fc.integer({ min: 1, max: 12 })
  const step = fc.record({
    pauseMs: fc.constantFrom(0, 1),
    noWait: fc.oneof(size, fc.constant(negatedErrno('EAGAIN'))),
    inThread: fc.array(size, { maxLength: 3 }),
  })
  const isIntact = fc.property(fc.array(step), (steps) => {
    disk.files[10] = ''
    for (const [i, { pauseMs, noWait, inThread }] of steps.entries()) {
      clock.now += pauseMs
      disk.noWaitResults.splice(0, all, noWait)
      writer.write(`line ${i}\n`)
      for (const bytes of inThread) {
        const [write] = disk.inFlight
        if (write !== undefined) disk.complete(Math.min(bytes, write.bytes.length))
      }
    }
    disk.completeAll()
    return disk.files[10] === steps.map((_, i) => `line ${i}\n`).join('')
  })
  t.doesNotThrow(() => fc.assert(isIntact))
})

test('LineWriter: repeats its report of lost lines only if that report was lost too', async (t) => {
  const { writer, disk } = openWriter(t)
  const writeLine = (line: string, ...results: (number | string | undefined)[]) => {
    writer.write(line)
    for (const result of results) disk.complete(result)
  }
  writeLine('one\n', 'ENOSPC')
  writeLine('two\n', undefined, 'ENOSPC')
  writeLine('three\n')
  disk.complete()
  writeLine('four\n', undefined, 'EIO')
  writeLine('five\n')
  disk.completeAll()
  t.strictSame(
    [disk.files[10], writer.droppedLines],
    ['two\nthree\nlost 1: ENOSPC\nfive\nlost 1: EIO\n', 2],
  )
})

test('LineWriter: forwards counts of lost lines to the next writer, and reports any it refuses', async (t) => {
  const { writer, disk } = openWriter(t)
  const next: LineWriter = new LineWriter(11, (lines, cause) => next.write(`${lines} ${cause}\n`))
  const loseLine = () => {
    writer.write('lost\n')
    disk.complete('ENOSPC')
  }
  loseLine()
  writer.forwardLostLines((lines, cause) => {
    if (next.droppedLines < 2) next.addLostLines(lines, cause)
    else return false
    return true
  })
  loseLine()
  loseLine()
  for (const each of [writer, next]) {
    each.write('ok\n')
    disk.completeAll()
  }
  t.strictSame(disk.files, { 10: 'ok\nlost 1: ENOSPC\n', 11: 'ok\n2 ENOSPC\n' })
})

test('LineWriter: retries a full pipe with a backoff of up to 100 ms', async (t) => {
  const clock = new FakeClock(t)
  const { writer, disk } = openWriter(t)
  writer.write('one\n')
  for (const delayMs of [1, 2, 4, 8, 16, 32, 64, 100, 100]) {
    disk.complete('EAGAIN')
    await clock.advanceAsync(delayMs - 1)
    t.equal(disk.inFlight.length, 0, `waits ${delayMs} ms`)
    await clock.advanceAsync(1)
  }
  disk.completeAll()
  t.strictSame([disk.files[10], writer.droppedLines], ['one\n', 0])
})

test('LineWriter: drops lines beyond its buffer, but never the report of the loss', async (t) => {
  const { writer, disk } = openWriter(t)
  const fullBuffer = `${'x'.repeat(maxBufferedBytes - 1)}\n`
  for (const text of ['one\n', fullBuffer, 'two\nthree\n']) writer.write(text)
  t.equal(writer.droppedLines, 2)
  disk.completeAll()
  t.equal(disk.files[10]?.replace(fullBuffer, 'x\n'), 'one\nx\nlost 2: too many lines at once\n')
  for (const text of ['four\n', `x${fullBuffer}`, 'five\n']) writer.write(text)
  t.equal(writer.droppedLines, 3, 'the limit applies again, to an empty buffer')
})

test('LineWriter: the number of buffered lines is limited too', async (t) => {
  const { writer } = openWriter(t)
  const emptyLine = Buffer.from('\n')
  for (let i = 0; i < 140_000; i++) writer.write(emptyLine)
  t.equal(writer.droppedLines, 140_000 - 1 - maxBufferedBytes / 64)
})

test('LineWriter: switches files between writes, and closes every file that it leaves', async (t) => {
  const { writer, disk } = openWriter(t)
  writer.switchToFile(11)
  t.strictSame(disk.closed, [10], 'an idle writer switches at once')
  writer.write('one\n')
  writer.switchToFile(12)
  writer.switchToFile(13)
  t.strictSame(disk.closed, [10, 12], 'a file with a write in flight stays open')
  disk.complete(2)
  disk.complete('EIO')
  t.strictSame(disk.closed, [10, 12, 11])
  writer.write('two\n')
  disk.completeAll()
  t.strictSame(disk.files, { 11: 'on', 13: 'two\nlost 1: EIO\n' })
})

test('LineWriter: a subclass can delay a batch, and redirect it', async (t) => {
  const disk = fakeDisk(t)
  class RotatingWriter extends LineWriter {
    protected override prepareWrite(byteCount: number): Promise<void> {
      return Promise.resolve().then(() => this.switchToFile(20 + byteCount))
    }
  }
  new RotatingWriter(10).write('one\n')
  await nextTurn()
  disk.completeAll()
  t.strictSame([disk.files, disk.closed], [{ 24: 'one\n' }, [10]])
})

test('LineWriter: close reports the losses, flushes, and then closes the file once', async (t) => {
  const { writer, disk } = openWriter(t)
  writer.write('one\n')
  disk.complete('EIO')
  const closed = writer.close()
  t.equal(writer.close(), closed)
  writer.write('too late\n')
  t.notOk(await hasSettled(closed))
  disk.completeAll()
  await closed
  t.strictSame([disk.files[10], disk.closed, writer.droppedLines], ['lost 1: EIO\n', [10], 2])
  await new LineWriter(2).close()
  t.strictSame(disk.closed, [10], 'stderr stays open')
})

test('LineWriter: flushAtExit writes the buffered lines once, and never throws', async (t) => {
  const { writer, disk } = openWriter(t)
  writer.flushAtExit()
  t.strictSame(disk.files, {})
  for (const line of ['in flight\n', 'buffered\n']) writer.write(line)
  writer.flushAtExit()
  writer.flushAtExit()
  t.strictSame(disk.files, { 10: 'buffered\n' })
  writer.write('lost\n')
  Object.freeze(disk.files)
  t.doesNotThrow(() => writer.flushAtExit(), 'if the write fails')
})

test('LineWriter: flushAtExit writes the rest of a batch that takes several writes', async (t) => {
  const { writer, disk } = openWriter(t)
  writer.write(`${'x'.repeat(streamWriteBytes - 1)}\nrest\n`)
  writer.write('buffered\n')
  writer.flushAtExit()
  writer.flushAtExit()
  t.strictSame(disk.files, { 10: 'rest\nbuffered\n' })
})

const messagesIn = (text = '') => text.match(/(?<="msg":")[^"]*/g) ?? []

test('log on stderr: open logs are flushed at exit, by one listener that close removes', async (t) => {
  const disk = fakeDisk(t)
  const before = process.listeners('exit')
  const addedListeners = () => process.listeners('exit').filter((each) => !before.includes(each))
  const first = openOnStderr({ logLevel: 'info' })
  t.equal(addedListeners().length, 1)
  const second = openOnStderr({ logLevel: 'info' })
  t.equal(addedListeners().length, 1)
  await first.close()
  first.logger.error('after the close')
  t.equal(first.droppedLines(), 0, 'a closed log is silent')
  second.logger.info('in flight')
  second.logger.info('buffered')
  for (const listener of addedListeners()) listener(0)
  t.strictSame(messagesIn(disk.files[2]), ['buffered'])
  disk.completeAll()
  await second.close()
  t.strictSame(addedListeners(), [])
})

test('log on stderr: lost lines are reported at a level that the log shows', async (t) => {
  const disk = fakeDisk(t)
  for (const logLevel of ['warn', 'error'] as const) {
    const log = openOnStderr({ logLevel })
    log.logger.error('one')
    disk.complete('EPIPE')
    log.logger.error('two')
    disk.completeAll()
    await log.close()
    t.equal(log.droppedLines(), 1)
    t.has(JSON.parse(disk.files[2]?.trim().split('\n').at(-1) ?? ''), {
      level: pino.levels.values[logLevel],
      msg: 'log lines can be written again: 1 were lost (EPIPE)',
    })
  }
})

test('log on stderr: a hanging write delays close() by at most a second, and never the exit', async (t) => {
  const clock = new FakeClock(t)
  fakeDisk(t)
  t.teardown(() => void process.off('exit', exitImmediately))
  const log = openOnStderr({ logLevel: 'info' })
  log.logger.info('hangs')
  const closed = log.close()
  await clock.advanceAsync(999)
  t.notOk(await hasSettled(closed))
  await clock.advanceAsync(1)
  t.ok(await hasSettled(closed))
  t.equal(process.listeners('exit')[0], exitImmediately)
})

test("wrapExternalLogger: uses the embedding program's own logger, with the server's name if it has one", async (t) => {
  const logger = pino({ base: null }, { write: () => {} })
  t.equal(wrapExternalLogger(logger).logger, logger)
  t.strictSame(wrapExternalLogger(logger, 'shop').logger.bindings(), { name: 'shop' })
})

/** A log on stderr with 100 raw lines of 4 KiB. */
function openSlowLog(t: Test) {
  const clock = new FakeClock(t)
  const disk = fakeDisk(t)
  replaceProperties(t, fs, { fstatSync: () => ({ isFile: () => false }) })
  t.teardown(() => void process.off('exit', exitImmediately))
  const log = openOnStderr({ logLevel: 'info' })
  for (let i = 0; i < 100; i++) log.writeRaw?.('stderr', Buffer.from(`${'x'.repeat(4_095)}\n`))
  /** Completes a write every `intervalMs`, and returns how long `promise` took. */
  const readUntil = async (promise: Promise<void>, intervalMs: number) => {
    let elapsedMs = 0
    while (!(await hasSettled(promise)) && elapsedMs < 60_000) {
      await clock.advanceAsync(100)
      elapsedMs += 100
      if (elapsedMs % intervalMs === 0 && disk.inFlight.length > 0) disk.complete()
    }
    return elapsedMs
  }
  return { clock, disk, log, readUntil }
}

for (const [title, intervalMs, timeoutMs, isQuick, maxMs, arrived] of [
  ['a slow reader gets every line', 200, 30_000, false, 21_000, 'all'],
  ['a reader that is too slow gets a report, in time', 200, 5_000, false, 5_000, 'report'],
  ['a stalled reader is given up', Number.NaN, 30_000, false, 6_000, 'nothing'],
  ['a quick stop reports the loss to a slow reader', 200, 30_000, true, 1_500, 'report'],
] as const) {
  test(`log at a stop: ${title}`, async (t) => {
    const { clock, disk, log, readUntil } = openSlowLog(t)
    const waited = waitForSlowReaders(log.writers ?? [], clock.now + timeoutMs, () => isQuick)
    const elapsedMs = await readUntil(
      waited.then(() => log.close()),
      intervalMs,
    )
    t.ok(elapsedMs <= maxMs, `took ${elapsedMs} ms`)
    const lines = disk.files[2]?.trimEnd().split('\n') ?? []
    if (arrived !== 'report') return void t.equal(lines.length, arrived === 'all' ? 100 : 0)
    const { event, lost } = JSON.parse(lines.pop() ?? '')
    t.equal(event, 'log.lines_dropped')
    t.ok(lines.every(({ length }) => length === 4_095))
    t.ok(lost >= 100 - lines.length && lost <= 116 - lines.length, 'counts the write in flight too')
  })
}

test('LineWriter: a reader that takes every write keeps up with 512 KiB per write', async (t) => {
  const disk = fakeDisk(t)
  replaceProperties(t, fs, { fstatSync: () => ({ isFile: () => false }) })
  const writer = new LineWriter(10)
  const lines = Buffer.from(`${'x'.repeat(1_023)}\n`.repeat(512))
  for (let turn = 0; turn < 50; turn++) {
    writer.write(lines)
    disk.complete()
  }
  t.equal(writer.droppedLines, 0)
})

test('log at a stop: a stalled stdout is reported on stderr', async (t) => {
  const clock = new FakeClock(t)
  const disk = fakeDisk(t)
  replaceProperties(t, fs, { fstatSync: (ino: number) => ({ ino, isFile: () => false }) })
  t.teardown(() => void process.off('exit', exitImmediately))
  const log = openOnStderr({ logLevel: 'info' })
  for (const line of ['one\n', 'two\n']) log.writeRaw?.('stdout', Buffer.from(line))
  disk.inFlight.length = 0
  const closed = log.close()
  await clock.advanceAsync(1_000)
  disk.completeAll()
  await closed
  t.has(JSON.parse(disk.files[2] ?? ''), { event: 'log.lines_dropped', lost: 2 })
})
