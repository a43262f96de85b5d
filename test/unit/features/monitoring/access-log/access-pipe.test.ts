/** The access log pipe: the kid never blocks on it, and the parent trusts nothing that it reads. */

import { text as readText } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { AccessLogPipe } from '../../../../../src/features/monitoring/access-log/kid/access-pipe.js'
import {
  openLinePipe,
  readLines,
} from '../../../../../src/features/monitoring/access-log/parent/line-pipe.js'
import {
  close,
  openPipe,
  read,
  setNonBlocking,
  write,
} from '../../../../../src/system/descriptors.js'
import { waitUntil } from '../../../../support/harness/processes.js'
import { acceptConnection, openTestPipe } from '../../../system/sockets.js'

test('access pipe: the parent escapes control characters and truncates long lines', async (t) => {
  const received: string[] = []
  let lines = 0
  const onLines = (text: string, count: number) => {
    received.push(text)
    lines += count
  }
  const pipe = openLinePipe(onLines, openPipe)
  const sendText = (text: string) =>
    write(pipe.fds?.accessFd as number, Buffer.from(text, 'latin1'))
  sendText('good\nhalf ')
  sendText('\x1b[2J\t\xff\n')
  sendText(`${'x'.repeat(9_000)}\nno end`)
  pipe.start?.()
  await pipe.end?.()
  t.equal(received.join(''), `good\nhalf \\x1b[2J\\x09\\xff\n${'x'.repeat(4_095)}\n`)
  t.equal(lines, 3)
  for (const length of [4_095, 4_096]) {
    readLines((text) => t.equal(text.length, 4_096)).onBytes(Buffer.from(`${'x'.repeat(length)}\n`))
  }
})

test('access pipe: every non-printable byte is escaped, even on its own', async (t) => {
  const passedBytes: number[] = []
  for (let byte = 0; byte < 256; byte++) {
    const line = Buffer.of(byte, 0x0a)
    readLines((text) => text === line.toString('latin1') && passedBytes.push(byte)).onBytes(line)
  }
  t.strictSame(passedBytes, [0x0a, ...Array.from({ length: 95 }, (_, index) => 0x20 + index)])
})

/** The kid's end of a pipe, and the drop counts that it reports. */
function createKidPipe(t: Test) {
  const { readFd, writeFd } = openTestPipe(t)
  setNonBlocking(readFd, true)
  const lost: number[] = []
  return { readFd, lost, pipe: new AccessLogPipe(writeFd, (lines) => lost.push(lines)) }
}

test('AccessLogPipe: an exiting kid waits briefly for its parent, and reports what it could not write', async (t) => {
  const { readFd, pipe, lost } = createKidPipe(t)
  const line = `${'x'.repeat(1_023)}\n`
  // 64 of these lines fill the pipe.
  for (let number = 0; number < 100; number++) pipe.write(line)
  await pipe.waitUntilFlushed(30)
  t.strictSame(lost, [])
  pipe.end()
  t.strictSame(lost, [36])
  for (let number = 0; number < 100; number++) pipe.write(line)
  let isWritten = false
  const written = pipe.waitUntilFlushed(60_000).then(() => {
    isWritten = true
  })
  await new Promise((resolve) => setImmediate(resolve))
  t.notOk(isWritten, 'the flush waits until the parent has read')
  for (let bytes = 0; bytes < 164 * 1_024; ) {
    // A negative result (EAGAIN) counts as 0 bytes.
    bytes += Math.max(0, read(readFd, Buffer.alloc(4_096)))
    await new Promise((resolve) => setImmediate(resolve))
  }
  await written
  pipe.end()
  t.strictSame(lost, [36], 'no further lines were dropped')
})

test('AccessLogPipe: with a full pipe, a kid buffers some lines, drops the rest, and reports them', async (t) => {
  const { readFd, pipe, lost } = createKidPipe(t)
  const line = (number: number) => `${String(number).padStart(4_090)}\n`
  // The pipe holds 16 of these lines, and the kid buffers 64.
  for (let number = 0; number < 1_100; number++) pipe.write(line(number))
  t.strictSame(lost, [])
  const buffer = Buffer.alloc(65_536)
  let text = ''
  await waitUntil(() => {
    // A negative result (EAGAIN) counts as 0 bytes.
    const bytes = lost.length === 0 ? read(readFd, buffer) : 0
    if (bytes > 0) text += buffer.toString('latin1', 0, bytes)
    return lost.length > 0
  }, 'the drops to be reported')
  text += buffer.toString('latin1', 0, Math.max(0, read(readFd, buffer)))
  const numbers = text.trim().split('\n').map(Number)
  t.strictSame(numbers, [...numbers.keys()], 'the first lines arrived, in order')
  t.equal(numbers.length + (lost[0] as number), 1_100)
})

test('AccessLogPipe: lines stay whole if a write is partial, as on macOS above 512 bytes', async (t) => {
  // A TCP socket takes a part of a write when its buffer is nearly full.
  const { fd, theirs } = await acceptConnection(t)
  const pipe = new AccessLogPipe(fd, () => {})
  const line = `${'x'.repeat(4_090)}\n`
  for (let count = 0; count < 2_000; count++) {
    pipe.write(line)
    pipe.flush()
  }
  const received = readText(theirs)
  await pipe.waitUntilFlushed(60_000)
  close(fd)
  const lengths = (await received).split('\n').map(({ length }) => length)
  t.strictSame([...new Set(lengths)], [4_090, 0])
})
