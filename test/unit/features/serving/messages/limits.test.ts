/** The exact limits of the store, of a channel's buffer, and of its questions. */

import { PassThrough, Writable } from 'node:stream'
import { test } from 'tap'
import { Channel } from '../../../../../src/features/serving/messages/ipc/channel.js'
import { openEnds } from '../../../../../src/features/serving/messages/ipc/channel-ends.js'
import { ChannelError } from '../../../../../src/features/serving/messages/ipc/errors.js'
import {
  encodeFrame,
  headerLength,
} from '../../../../../src/features/serving/messages/ipc/frames.js'
import { Outbox } from '../../../../../src/features/serving/messages/ipc/outbox.js'
import { Store } from '../../../../../src/features/serving/messages/parent/store.js'
import { openPipe, openSocketPair } from '../../../../../src/system/descriptors.js'
import { FakeClock, runTurns } from '../../../../support/harness/fake-clock.js'

test('Store: a value is gone at exactly its expiry time', async (t) => {
  const clock = new FakeClock(t)
  const store = new Store()
  store.set('a', 1, { expires: 10 })
  store.set('b', 1, { expires: 10 })
  clock.advance(9)
  t.strictSame(
    [store.get('a'), [...store.toSetRequests()].map(({ expires }) => expires)],
    [1, [1, 1]],
  )
  clock.advance(1)
  t.strictSame(
    [[...store.toSetRequests()], store.get('a'), store.delete('b')],
    [[], undefined, false],
  )
  t.strictSame(store.size, { entries: 0, bytes: 0 })
  t.throws(() => store.set('a', 1, { expires: 0 }), /expires must be/)
  t.doesNotThrow(() => store.set('k'.repeat(1_024), 1))
})

test('Store: can be filled to the last byte, and then removes expired values once per second', async (t) => {
  const clock = new FakeClock(t)
  const store = new Store({ entries: 9, bytes: 8 })
  store.set('a', 1, { expires: 10 })
  store.set('b', 1)
  store.set('b', 2)
  t.strictSame(store.size, { entries: 2, bytes: 8 })
  clock.advance(10)
  store.set('c', 1, { expires: 10 })
  clock.advance(999)
  t.throws(() => store.set('d', 1), /the store is full/)
  clock.advance(1)
  store.set('d', 1)
  t.strictSame([store.get('b'), store.get('d')], [2, 1])
})

test('Outbox: accepts messages exactly up to its limits, and batches the writes of one tick', async (t) => {
  const batches: number[] = []
  const stream = new Writable({
    writev(chunks, done) {
      batches.push(chunks.length)
      done()
    },
  })
  const outbox = new Outbox(stream, { maxMessage: 8, maxWaiting: 2 * (headerLength + 8) })
  const send = (length: number) => outbox.write([Buffer.alloc(headerLength), Buffer.alloc(length)])
  t.throws(() => send(9), { name: 'ChannelError', code: 'TOO_LONG' })
  t.strictSame([8, 8, 1].map(send), [true, true, false])
  await runTurns()
  t.strictSame([batches, outbox.bufferedBytes], [[4], 0])
  stream.destroy(new Error('the other side has closed'))
  t.equal(send(1), false)
  t.has(outbox, { sentMessages: 2, sentBytes: 2 * (headerLength + 8), droppedMessages: 1 })
  await runTurns()
})

test('Outbox: drained() waits for a buffered message, even without backpressure', async (t) => {
  const outbox = new Outbox(new Writable({ write: (_, __, done) => void setImmediate(done) }), {
    maxMessage: 8,
    maxWaiting: 100,
  })
  t.ok(outbox.write([Buffer.alloc(headerLength)]))
  await outbox.drained()
  t.equal(outbox.bufferedBytes, 0)
})

test('Channel: ask() times out after 5 s, or never with Infinity', async (t) => {
  const clock = new FakeClock(t, { timersOnly: true })
  const ends = { in: new PassThrough(), out: new PassThrough() }
  const channel = new Channel(ends, { maxMessage: 8_192 })
  const outcomes: unknown[] = []
  const ask = (options?: { timeout: number }) =>
    channel.ask('a', 1, options).catch((error) => outcomes.push(error.code))
  const answered = channel.ask('a')
  const timerCount = clock.timerCount
  ends.in.write(Buffer.concat(encodeFrame('answer', '', 1, 'yes')))
  t.strictSame([await answered, clock.timerCount], ['yes', timerCount - 1])
  const [ordinary, endless] = [ask(), ask({ timeout: Infinity })]
  clock.advance(4_999)
  await runTurns()
  t.strictSame(outcomes, [])
  clock.advance(1)
  await ordinary
  channel.destroy()
  await endless
  t.strictSame(outcomes, ['TIMEOUT', 'CLOSED'])
  t.strictSame([ends.in.destroyed, ends.out.destroyed], [true, true])
})

test('Channel: works over streams, a pair of pipes or a single socket', async (t) => {
  const [one, other] = openSocketPair().map((fd) => new Channel(fd)) as [Channel, Channel]
  other.answer('long', () => Promise.reject(new Error('x'.repeat(2_000))))
  const error = await one.ask('long', 1, { timeout: Infinity }).catch((error) => error)
  t.strictSame([error instanceof ChannelError, error.message.length], [true, 1_000])
  await Promise.all([one.close(), other.closed])
  const { readFd, writeFd } = openPipe()
  const ends = Object.values(openEnds({ in: readFd, out: writeFd })) as PassThrough[]
  const modes = ends.flatMap(({ readable, writable }) => [readable, writable])
  t.strictSame(modes, [true, false, false, true])
  for (const end of ends) end.destroy()
  t.throws(() => openEnds({ in: new PassThrough(), out: undefined }), /no stream for out/)
  t.throws(() => openEnds({ in: new PassThrough(), out: null }), /no stream for out/)
})
