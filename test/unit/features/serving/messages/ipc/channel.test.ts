/** Channels within one process: messages, questions, limits and closing. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { spawn } from 'node:child_process'
import { type Duplex, PassThrough } from 'node:stream'
import { test } from 'tap'
import {
  Channel,
  waitForDeliveryTurn,
} from '../../../../../../src/features/serving/messages/ipc/channel.js'
import { encodeFrame } from '../../../../../../src/features/serving/messages/ipc/frames.js'
import { FakeClock, runTurns } from '../../../../../support/harness/fake-clock.js'
import { withTimeout } from '../../../../../support/harness/processes.js'

/** A channel, and the raw streams of its other side. */
function rawChannel(options = {}): { channel: Channel; out: PassThrough; in: PassThrough } {
  const ends = { in: new PassThrough(), out: new PassThrough() }
  return { channel: new Channel(ends, options), out: ends.in, in: ends.out }
}

test('Channel: messages arrive in order at the listeners for their type', async (t) => {
  const [one, other] = Channel.pair()
  const received: unknown[] = []
  const listener = (data: unknown) => void received.push(data)
  const end = other.on('a', listener)
  other.on('a', listener)
  other.onAny((data, type) => void received.push([type, data]))
  one.send('a', { n: 1 })
  one.send('b', Buffer.of(1, 2))
  one.sendToAll('c')
  await one.ask('all').catch(() => {})
  t.strictSame(received, [
    { n: 1 },
    { n: 1 },
    ['a', { n: 1 }],
    ['b', Buffer.of(1, 2)],
    ['c', undefined],
  ])
  end()
  received.length = 0
  one.send('a', 2)
  await one.ask('all').catch(() => {})
  t.strictSame(received, [2, ['a', 2]])
})

test('Channel: bytes of every kind arrive as they were when they were sent', async (t) => {
  const [one, other] = Channel.pair()
  const received: string[] = []
  other.on('x', (data: Buffer) => void received.push(data.toString('hex')))
  const memory = new ArrayBuffer(4)
  const views = [Buffer.from(memory, 1, 2), new Uint8Array(memory, 2), new DataView(memory, 3)]
  for (const [at, data] of [memory, ...views].entries()) {
    new Uint8Array(memory).fill(at + 1)
    one.send('x', data)
  }
  await one.close()
  t.strictSame(received, ['01010101', '0202', '0303', '04'])
})

test('Channel: other typed arrays than Uint8Array keep their numbers, as JSON', async (t) => {
  const [one, other] = Channel.pair()
  const received: unknown[] = []
  other.on('x', (data) => void received.push(data))
  for (const data of [Float64Array.of(1.5, -2), Int8Array.of(-1), new Uint16Array()])
    one.send('x', data)
  await one.close()
  t.strictSame(received, [{ 0: 1.5, 1: -2 }, { 0: -1 }, {}])
})

test('Channel: data that JSON would lose is refused', async (t) => {
  const [one] = Channel.pair()
  for (const data of [new Map([[1, 2]]), new Set([1]), new Headers({ a: 'b' }), Promise.resolve()])
    t.throws(() => one.send('x', data), { name: 'TypeError', message: /cannot be serialized/ })
  for (const data of [{}, Object.create(null), null, new Date()]) t.ok(one.send('x', data))
})

test('Channel: an answerer that returns a value by accident is not refused', async (t) => {
  const [one, other] = Channel.pair()
  const timer = setInterval(() => {}, 1_000)
  t.teardown(() => clearInterval(timer))
  for (const [result, expected] of [
    [new Set([1]), {}],
    [Promise.resolve(new Map([[1, 2]])), {}],
    [new DOMException('aborted'), {}],
    [() => {}, undefined],
    [timer, undefined],
  ]) {
    other.answer('x', () => result)
    t.strictSame(await one.ask('x'), expected)
  }
})

test('Channel: any error can be sent, and an answerer can throw any value', async (t) => {
  const [one, other] = Channel.pair()
  const circular = Object.assign(new Error('a'), { code: 'B', size: 1n, request: {} })
  circular.request = { circular }
  other.answer('echo', (data) => data)
  t.strictSame(await one.ask('echo', AbortSignal.abort().reason), {})
  t.strictSame(await one.ask('echo', circular), { code: 'B' })
  for (const thrown of [Object.create(null), Object.assign(new Error(), { message: 404 })]) {
    other.answer('x', () => Promise.reject(thrown))
    await t.rejects(one.ask('x'), { code: 'REFUSED' })
  }
})

test('Channel: synchronous work after ask() does not cause a timeout', async (t) => {
  const clock = new FakeClock(t, { timersOnly: true })
  const [one, other] = Channel.pair()
  other.answer('x', async () => runTurns().then(() => 'answered'))
  const answer = one.ask('x')
  clock.now += 60_000
  clock.advance(0)
  t.equal(await answer, 'answered')
})

test('Channel: messages that are sent just before or during process.exit() arrive', async (t) => {
  const script = `
    import { Channel } from 'preforkd/ipc'
    const channel = new Channel(3)
    process.on('exit', () => channel.send('x', 'last'))
    channel.send('x', 'large'.padEnd(1_000_000))
    await channel.drained()
    channel.send('x', 'small')
    process.exit(0)`
  const { stdio } = spawn(process.execPath, ['--input-type=module', '-e', script], {
    stdio: ['ignore', 'ignore', 'inherit', 'pipe'],
  })
  const channel = new Channel(stdio[3] as Duplex)
  const received: string[] = []
  channel.on('x', (text: string) => void received.push(text.trim()))
  await withTimeout(channel.closed, 'the process to exit')
  t.strictSame(received, ['large', 'small', 'last'])
})

test('Channel: ask() gets a synchronous or asynchronous answer, or is rejected with the cause', async (t) => {
  const [one, other] = Channel.pair()
  other.answer('sum', ([a, b]) => a + b)
  other.answer('later', async (data) => data)
  other.answer('fails', () => {
    throw new Error('no such thing')
  })
  other.answer('rejects', () => Promise.reject('a text'))
  other.answer('odd', () => 1n)
  other.answer('long', () => Buffer.alloc(2 ** 21))
  other.answer('never', () => new Promise(() => {}))
  const answers = [one.ask('sum', [1, 2]), one.ask('later', 'x'), one.ask('sum', ['a', 'b'])]
  t.strictSame(await Promise.all(answers), [3, 'x', 'ab'])
  await t.rejects(one.ask('fails'), { code: 'REFUSED', message: 'no such thing' })
  await t.rejects(one.ask('rejects'), { code: 'REFUSED', message: 'a text' })
  await t.rejects(one.ask('odd'), { code: 'REFUSED', message: /BigInt/ })
  await t.rejects(one.ask('long'), { code: 'REFUSED', message: /2097152 bytes/ })
  await t.rejects(one.ask('nobody'), {
    code: 'REFUSED',
    message: 'no handler is registered for "nobody"',
  })
  const timeoutError = { code: 'TIMEOUT', message: 'no answer to "never" within 10 ms' }
  await t.rejects(one.ask('never', undefined, { timeout: 10 }), timeoutError)
  const pendingRejection = t.rejects(one.ask('never'), { code: 'CLOSED' })
  await other.close()
  await pendingRejection
  await t.rejects(one.ask('sum'), { code: 'CLOSED' })
})

test('Channel: ask() is rejected beyond 1,024 concurrent calls, and works again later', async (t) => {
  const [one, other] = Channel.pair()
  const pendingSettlers: (() => void)[] = []
  other.answer('wait', () => new Promise<void>((resolve) => pendingSettlers.push(resolve)))
  const questions = Array.from({ length: 1_025 }, () => one.ask('wait'))
  await t.rejects(questions.pop() as Promise<unknown>, { message: 'too many concurrent requests' })
  for (const settle of pendingSettlers) settle()
  await Promise.all(questions)
  const nextAnswer = one.ask('wait')
  while (pendingSettlers.length === 1_024) await new Promise(setImmediate)
  pendingSettlers.at(-1)?.()
  t.equal(await nextAnswer, undefined)
})

test('Channel: a sender that respects backpressure loses nothing', async (t) => {
  const [one, other] = Channel.pair()
  let sum = 0
  other.on('n', (n) => {
    sum += n
  })
  let waits = 0
  for (let n = 1; n <= 20_000; n++) {
    if (one.send('n', n)) continue
    waits++
    await one.drained()
  }
  await one.close()
  await other.closed
  t.equal(sum, 200_010_000)
  t.ok(waits > 1)
  t.same(other.traffic.received, one.traffic.sent)
})

test('Channel: the send buffer is bounded, and dropped messages are counted', async (t) => {
  const { channel, in: reading } = rawChannel({ maxWaiting: 100_000 })
  for (let i = 0; i < 200; i++) channel.send('x', Buffer.alloc(1_000))
  const { waiting, dropped, sent } = channel.traffic
  t.ok(waiting <= 100_000)
  t.equal(dropped + sent.messages, 200)
  t.ok(dropped > 80)
  await t.rejects(channel.ask('x', Buffer.alloc(1_000)), { code: 'FULL' })
  const drained = channel.drained()
  reading.resume()
  await drained
  t.equal(channel.send('x'), true)
  t.throws(() => channel.send('x', Buffer.alloc(2 ** 20)), { code: 'TOO_LONG' })
  t.throws(() => new Channel({ in: null, out: undefined }), /no stream for in/)
  t.throws(() => new Channel(new PassThrough(), { maxMessage: 1 }), RangeError)
})

test('Channel: malformed input closes it, after delivering the earlier messages', async (t) => {
  const { channel, out } = rawChannel()
  const received: unknown[] = []
  channel.on('x', (data) => void received.push(data))
  const pendingRejection = t.rejects(channel.ask('x'), { code: 'CLOSED' })
  out.write(Buffer.concat([...encodeFrame('message', 'x', 0, 1), Buffer.alloc(12, 255)]))
  out.write(Buffer.concat(encodeFrame('message', 'x', 0, 2)))
  await t.rejects(channel.closed, { code: 'MALFORMED', message: /^the other side sent a m/ })
  await pendingRejection
  await t.rejects(channel.drained(), { code: 'CLOSED' })
  t.strictSame(received, [1])
  t.equal(channel.send('x'), false)
})

test('Channel: EOF inside a message is distinguished from EOF after it, at every byte', async (t) => {
  const bytes = Buffer.concat(encodeFrame('message', 'x', 0, { n: 1 }))
  for (let splitOffset = 0; splitOffset <= bytes.length; splitOffset++) {
    const { channel, out } = rawChannel()
    let receivedCount = 0
    channel.on('x', () => receivedCount++)
    out.end(bytes.subarray(0, splitOffset))
    if (splitOffset === 0 || splitOffset === bytes.length) await channel.closed
    else await t.rejects(channel.closed, { code: 'CUT_OFF' })
    t.equal(receivedCount, splitOffset === bytes.length ? 1 : 0)
  }
})

test('Channel: delivery yields to timers and is fair between channels', async (t) => {
  const counts = { one: 0, other: 0 }
  let turns = 0
  const turnTimer = setInterval(() => turns++, 0)
  const ends = (['one', 'other'] as const).map((name) => {
    const [one, other] = Channel.pair()
    other.on('slow', () => {
      counts[name]++
      for (const deadline = performance.now() + 0.2; performance.now() < deadline; );
    })
    for (let n = 0; n < 300; n++) one.send('slow')
    return one.close().then(() => other.closed)
  })
  await Promise.race(ends)
  t.ok(Math.abs(counts.one - counts.other) < 60, `${JSON.stringify(counts)} were delivered`)
  await Promise.all(ends)
  clearInterval(turnTimer)
  t.strictSame(counts, { one: 300, other: 300 })
  t.ok(turns > 20, `a timer fired ${turns} times in between`)
})

test('Channel: a new message does not overtake channels that are waiting for their turn', async (t) => {
  const { channel, out } = rawChannel()
  const order: string[] = []
  const received = new Promise((resolve) => channel.on('x', () => resolve(order.push('new'))))
  const pendingTurns = [1, 2, 3].map(() => waitForDeliveryTurn().then(() => order.push('waited')))
  out.end(Buffer.concat(encodeFrame('message', 'x', 0, 1)))
  await Promise.all([received, ...pendingTurns, channel.closed])
  t.strictSame(order, ['waited', 'waited', 'waited', 'new'])
})

test('Channel: destroy() discards buffered messages, unlike close()', async (t) => {
  const bareChannel = rawChannel()
  bareChannel.channel.send('x')
  bareChannel.channel.destroy()
  await bareChannel.channel.closed
  t.equal(bareChannel.in.read(), null)
})

test("Channel: each message and question has the channel's async context, not the previous one's", async (t) => {
  const users = new AsyncLocalStorage<string>()
  t.teardown(() => users.disable())
  const seen: unknown[] = []
  const logIn = () => {
    seen.push(users.getStore())
    users.enterWith('alice')
    return null
  }
  await users.run('channel', async () => {
    const { channel, out } = rawChannel()
    channel.on('a', logIn)
    channel.answer('a', logIn)
    const kinds = ['message', 'question', 'question', 'message', 'message'] as const
    const frames = kinds.flatMap((kind) => encodeFrame(kind, 'a', Number(kind === 'question'), 0))
    out.end(Buffer.concat(frames))
    await channel.closed
  })
  t.strictSame(seen, Array(5).fill('channel'))
})
