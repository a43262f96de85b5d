/** The pipes on which a program's kid sends requests to the parent. */

import { type Test, test } from 'tap'
import { parseListenerRequest } from '../../../src/features/serving/apps/listen-requests.js'
import { sendRequestSync } from '../../../src/kid/runtime/request-channel.js'
import { openRequestPipes } from '../../../src/parent/kids/request-pipes.js'
import { close, isNonBlocking, openPipe, read, write } from '../../../src/system/descriptors.js'
import { waitUntil } from '../../support/harness/processes.js'
import { connectKid, isOpen } from '../features/serving/apps/pipe-client.js'

/** Pipes that accept lines of up to 10 bytes with the newline, except "bad". */
function openEchoPipes(handle = async (line: string): Promise<unknown> => line) {
  const fds: number[] = []
  const faults: string[] = []
  const recordPipe = () => {
    const pipe = openPipe()
    fds.push(pipe.readFd, pipe.writeFd)
    return pipe
  }
  const pipes = openRequestPipes(recordPipe, {
    logName: 'request',
    maxBytes: 10,
    parse: (line) => (line === 'bad' ? undefined : line),
    handle,
    onInvalidRequest: (detail) => faults.push(detail),
  })
  return { pipes, fds, faults }
}

test('request pipes: lines may be batched, or split within a character', async (t) => {
  const { pipes, faults } = openEchoPipes()
  const kid = connectKid(t, pipes, pipes.kidFds)
  const bytes = Buffer.from('a\nb\n1234567é\n')
  kid.send(bytes.subarray(0, 12))
  t.strictSame([await kid.nextReply(), await kid.nextReply()], ['a', 'b'])
  kid.send(bytes.subarray(12))
  t.equal(await kid.nextReply(), '1234567é')
  t.strictSame(faults, [], 'a line of exactly maxBytes is allowed')
})

for (const [data, fault] of [
  ['bad\nnext\n', 'request is malformed'],
  ['1234567890', 'request is too long'],
] as const) {
  test(`request pipes: nothing more is read once a ${fault}`, async (t) => {
    const handled: string[] = []
    const { pipes, faults } = openEchoPipes(async (line) => handled.push(line))
    const kid = connectKid(t, pipes, pipes.kidFds)
    kid.send(data)
    await waitUntil(() => faults.length > 0, 'the fault')
    t.ok(kid.send('late\n') < 0, 'the pipe has no reader')
    t.strictSame({ faults, handled }, { faults: [fault], handled: [] })
  })
}

test('request pipes: every descriptor is closed, whether or not the kid started', async (t) => {
  const abandoned = openEchoPipes()
  abandoned.pipes.onSpawnFailed()
  t.strictSame(abandoned.fds.filter(isOpen), [])
  const { pipes, fds } = openEchoPipes()
  pipes.start()
  t.strictSame(pipes.kidFds.filter(isOpen), [])
  t.ok(isNonBlocking(fds[1] as number), 'a kid that reads no replies cannot block the parent')
  pipes.onReaped()
  t.strictSame(fds.filter(isOpen), [])
  const reused = Object.values(openPipe())
  pipes.onReaped()
  t.ok(reused.every(isOpen), 'a second call closes nothing')
  for (const fd of reused) close(fd)
})

/** Calls `sendRequestSync` with a reply that is already in the pipe. The parent then exits. */
function requestWithReply(t: Test, reply: string): unknown {
  const [requests, replies] = [openPipe(), openPipe()]
  write(replies.writeFd, Buffer.from(reply))
  close(replies.writeFd)
  const result = sendRequestSync([requests.writeFd, replies.readFd], 'hello\n')
  close(requests.writeFd)
  const buffer = Buffer.alloc(16)
  t.equal(buffer.toString('utf8', 0, read(requests.readFd, buffer)), 'hello\n')
  for (const fd of [requests.readFd, replies.readFd]) close(fd)
  return result
}

test('sendRequestSync: returns a reply of any length, or undefined if the parent died', async (t) => {
  const long = 'x'.repeat(5_000)
  t.strictSame(requestWithReply(t, '{"a":1}\n'), { a: 1 })
  t.equal(requestWithReply(t, `"${long}"\n`), long)
  t.equal(requestWithReply(t, '{"a"'), undefined)
  t.equal(requestWithReply(t, ''), undefined)
})

test('parseListenerRequest: accepts only valid listen, close and free requests', async (t) => {
  t.strictSame(['listen 80', 'listen a b', 'close 0', 'free 999999'].map(parseListenerRequest), [
    { type: 'listen', address: '80' },
    { type: 'listen', address: 'a b' },
    { type: 'close', listener: 0 },
    { type: 'free', listener: 999_999 },
  ])
  const invalid = ['', 'listen', 'export 1', 'close a', 'close -1', 'free 1000000']
  t.strictSame(invalid.filter(parseListenerRequest), [])
})
