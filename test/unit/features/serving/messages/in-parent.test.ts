/** The parent's side of messaging, over real pipes to kids that the test plays. */

import { fstatSync, writeSync } from 'node:fs'
import { type Test, test } from 'tap'
import { ServerMessages } from '../../../../../src/features/serving/messages/in-parent.js'
import { Channel } from '../../../../../src/features/serving/messages/ipc/channel.js'
import { createStoreClient } from '../../../../../src/features/serving/messages/kid/store.js'
import { openMessagePipes } from '../../../../../src/features/serving/messages/parent/message-pipes.js'
import {
  appChannelLimits,
  lostMessagesType,
  storeQuestionType,
} from '../../../../../src/features/serving/messages/protocol.js'
import type { KidResource } from '../../../../../src/parent/kids/spawn/kid-resource.js'
import {
  isNonBlocking,
  openPipe,
  openSocketPair,
  type Pipe,
} from '../../../../../src/system/descriptors.js'
import { FakeClock, pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { useRealTimeScale } from '../../../../support/harness/time-scale.js'
import { openSocket } from '../../socket-pair.js'

/**
 * A real kid gets copies of its descriptors. Here it keeps the real ones, and the parent closes
 * those of a spare pipe.
 */
function openKidPipes() {
  const [down, up, spare] = [openPipe(), openPipe(), openPipe()]
  const open = (ours: keyof Pipe | undefined): Pipe =>
    ours === 'writeFd' ? { ...down, readFd: spare.readFd } : { ...up, writeFd: spare.writeFd }
  return { open, kidEnds: { in: down.readFd, out: up.writeFd } }
}

function setUp(t: Test, messages = 'on') {
  const seen = { warnings: [] as string[], events: [] as unknown[], messages: [] as unknown[] }
  const kids = new Map<number, object>()
  const options = { messages, serves: { kind: 'handler' } }
  const feature = new ServerMessages({
    options,
    log: { warn: (...args: string[]) => seen.warnings.push(args.at(-1) as string) },
    reporter: { emit: (_: string, message: unknown) => seen.messages.push(message) },
    parent: { state: { kids }, dispatch: (event: unknown) => seen.events.push(event) },
  } as never)
  const spawn = (number: number, slots = 1, kind = 'handler') => {
    const { open, kidEnds } = openKidPipes()
    const part = feature.createKidResource(
      { options: { ...options, serves: { kind } }, identifiers: { number } } as never,
      undefined,
      open,
    )
    part?.start?.()
    kids.set(number, { number, slots })
    const channel = new Channel(kidEnds, kind === 'app' ? appChannelLimits : {})
    const store = createStoreClient((question) => channel.ask(storeQuestionType, question))
    const received: unknown[] = []
    channel.onAny((data) => void received.push(data))
    t.teardown(async () => {
      channel.destroy()
      await pollUntil(() => !feature.channels.has(number))
    })
    return { part: part as KidResource, channel, store, received, outFd: kidEnds.out }
  }
  return { feature, seen, spawn }
}

test('messages in the parent: send, broadcast and sendToAll reach exactly the intended kids', async (t) => {
  const { feature, seen, spawn } = setUp(t)
  const connected: number[] = []
  feature.onChannelOpened.push((kid) => connected.push(kid))
  const [first, second] = [spawn(1), spawn(2)]
  const results = [feature.send(1, 'a', 1), feature.send(3, 'a', 0), feature.broadcast('a', 2)]
  t.strictSame(results, [true, false, true])
  first.channel.sendToAll('a', 3)
  await pollUntil(() => second.received.length === 2)
  feature.relayFrame = () => true
  first.channel.sendToAll('a', 'taken by another feature')
  first.channel.send('up', 4)
  await pollUntil(() => seen.messages.length > 0)
  feature.broadcast('a', 5)
  await pollUntil(() => [first, second].every(({ received }) => received.includes(5)))
  t.strictSame([first.received.join(), second.received.join()], ['1,2,3,5', '2,3,5'])
  t.strictSame([seen.messages, connected], [[{ kid: 1, type: 'up', data: 4 }], [1, 2]])
})

test('messages in the parent: askAll asks only kids that are up, and lists those that do not answer', async (t) => {
  new FakeClock(t, { timersOnly: true })
  const { feature, spawn } = setUp(t)
  const [first, refusing, starting] = [spawn(1), spawn(2), spawn(3, 0)]
  for (const { channel } of [first, starting]) channel.answer('double', (n) => 2 * n)
  t.strictSame(await feature.askAll('double', 4), { answers: new Map([[1, 8]]), missing: [2] })
  await t.rejects(feature.askAll('double', Buffer.alloc(2 ** 20)), { code: 'TOO_LONG' })
  await t.rejects(feature.askAll('double', 1n), TypeError)
  await t.rejects(feature.ask(9, 'double', 1), { code: 'CLOSED', message: 'there is no kid 9' })
  feature.answer('who', ({ kid }) => kid)
  t.strictSame([await refusing.channel.ask('who'), await spawn(4).channel.ask('who')], [2, 4])
})

test('messages in the parent: with messages off, every call fails with "messages are disabled"', async (t) => {
  const { feature } = setUp(t, 'off')
  const error = { message: /^messages are disabled/ }
  t.throws(() => feature.send(1, 'a', 1), error)
  t.throws(() => feature.broadcast('a', 1), error)
  await t.rejects(feature.ask(1, 'a', 1), error)
  await t.rejects(feature.askAll('a', 1), error)
  t.strictSame(feature.metrics(feature.serverStats()), [])
})

test('messages in the parent: totals include exited kids, and losses are logged', async (t) => {
  new FakeClock(t, { timersOnly: true })
  const { feature, seen, spawn } = setUp(t)
  const [first] = [spawn(1), spawn(2)]
  for (const count of [0, 1.5, '1'])
    await t.rejects(first.channel.ask(lostMessagesType, count), { code: 'REFUSED' })
  await first.channel.ask(lostMessagesType, 1)
  const { sent, received } = first.channel.traffic
  const totals = { received: sent, sent: received, waiting: 0, dropped: 1 }
  t.strictSame(feature.kidDetails({ number: 1 } as never).messages, totals)
  await first.channel.close()
  await pollUntil(() => feature.channels.size === 1)
  t.strictSame(feature.traffic, totals)
  t.match(JSON.stringify(feature.metrics({ messages: totals })), `${sent.bytes}`)
  // The buffer holds 16 of these.
  for (let i = 0; i < 18; i++) feature.send(2, 'a', Buffer.allocUnsafe(1_000_000))
  feature.channels.get(2)?.destroy()
  feature.onEvent({ type: 'ready' } as never)
  t.strictSame(seen.warnings, [])
  feature.onEvent({ type: 'stopped' } as never)
  t.match(seen.warnings, [/^2 messages to kids were lost/, /^1 messages from kids were lost/])
})

test('kid.store: each operation reaches the store with all its arguments', async (t) => {
  new FakeClock(t, { timersOnly: true })
  const { feature, spawn } = setUp(t)
  const { store } = spawn(1)
  const expiry = { expires: 3_600_000 }
  await store.set('a', [1], expiry)
  t.strictSame([await store.increment('b', 5, expiry), await store.increment('b')], [5, 6])
  t.equal(await store.compareAndSet('c', undefined, 'new', expiry), true)
  t.equal(await store.compareAndSet('c', 'old', 'newer'), false)
  t.equal([...feature.store.toSetRequests()].filter(({ expires }) => expires).length, 3)
  t.strictSame([await store.get('a'), await store.delete('a')], [[1], true])
})

test('store handover: waits until the old parent is ready, and logs what is lost', async (t) => {
  const [old, successor] = [setUp(t), setUp(t)]
  const handOver = async (send: (socket: ReturnType<typeof openSocket>) => Promise<unknown>) => {
    const [ours, theirs] = openSocketPair()
    const sent = send(openSocket(t, ours))
    await runTurns()
    old.feature.store.set('before the request', 1)
    await Promise.all([sent, successor.feature.open({ takeSocket: () => theirs } as never)])
  }
  const ready = () => runTurns().then(() => old.feature.store.set('last', 2))
  await successor.feature.open(undefined)
  await handOver(async (socket) => void old.feature.sendToNewParent(socket, ready))
  await successor.feature.close()
  t.strictSame([successor.feature.store.size.entries, successor.seen.warnings], [2, []])
  await handOver(async (socket) => socket.resume().end('{"do":"unknown"}\n{"do":"trunc'))
  t.strictSame(successor.seen.warnings, ['values of kid.store that could not be taken over: 1'])
  await handOver((socket) => old.feature.sendToNewParent(socket, () => Promise.reject()))
  t.equal(successor.feature.store.size.entries, 2, 'a failed handover does not block the start')
})

type Parent = ReturnType<typeof setUp>

/** Upgrades `old`. Returns the new parent, and the old one's end of their socket. */
async function upgrade(t: Test, old: Parent, messages = 'on', ready = async () => {}) {
  const successor = setUp(t, messages)
  const [ours, theirs] = openSocketPair()
  const socket = openSocket(t, ours)
  void old.feature.sendToNewParent(socket, ready)
  await successor.feature.open({ takeSocket: () => theirs } as never)
  return { ...successor, socket }
}

/** Upgrades `old` to a parent that requests a link, and then hangs. */
async function upgradeToHangingParent(t: Test, old: Parent) {
  const [ours, theirs] = openSocketPair()
  void old.feature.sendToNewParent(openSocket(t, ours), async () => {})
  const socket = openSocket(t, theirs)
  socket.write('store link\n')
  await pollUntil(() => socket.bytesRead > 0)
  return socket
}

/** Sends a request to the store, and waits until the old parent has forwarded it. */
async function forward(countLinkBytes: () => number, request: () => unknown): Promise<void> {
  const before = countLinkBytes()
  request()
  await pollUntil(() => countLinkBytes() > before)
}

test('parent links: a burst of increments during the copy of the store is counted once', async (t) => {
  new FakeClock(t, { timersOnly: true })
  const old = setUp(t)
  for (let i = 0; i < 2_000; i++) old.feature.store.set(`key ${i}`, '\0\u00e9'.repeat(50))
  const { store } = old.spawn(1)
  const expected = Array.from({ length: 3_000 }, (_, i) => i + 1)
  let numbers: Promise<number>[] = []
  const successor = await upgrade(t, old, 'on', async () => {
    numbers = expected.map(() => store.increment('n'))
    await numbers[0]
  })
  t.strictSame(await Promise.all(numbers), expected)
  t.strictSame(successor.feature.store.size, old.feature.store.size)
  t.equal(successor.feature.store.get('n'), 3_000)
})

test('parent links: three parents share broadcasts and the newest store', async (t) => {
  new FakeClock(t, { timersOnly: true })
  const first = setUp(t)
  const second = await upgrade(t, first)
  const third = await upgrade(t, second)
  const kids = [first, second, third].map(({ spawn }) => spawn(1))
  const sent = [{ a: 1 }, Buffer.of(0, 1), undefined]
  for (const [i, { channel }] of kids.entries()) {
    channel.sendToAll('a', sent[i])
    await pollUntil(() => kids.every(({ received }) => received.length > i))
  }
  const numbers: number[] = []
  for (const { store } of [...kids, ...kids]) numbers.push(await store.increment('n'))
  t.strictSame(numbers, [1, 2, 3, 4, 5, 6])
  for (const { received } of kids) t.strictSame(received, sent)
})

test("parent links: the new parent's result or error counts, until that parent is gone", async (t) => {
  new FakeClock(t, { timersOnly: true })
  const old = setUp(t)
  const { store } = old.spawn(1)
  old.feature.store.set('a', 'text')
  const failed = await upgrade(t, old)
  failed.feature.store.set('a', 1)
  failed.feature.store.set('b', 'text')
  t.equal(await store.increment('a'), 2)
  await t.rejects(store.increment('b'), { code: 'REFUSED', message: /is not a number/ })
  await store.set('kept', 1)
  await failed.feature.close()
  t.strictSame([await store.get('a'), await store.get('kept')], ['text', 1])
  const retried = await upgrade(t, old)
  t.strictSame([await store.increment('kept'), retried.feature.store.get('kept')], [2, 2])
})

test('parent links: the local store answers if the new parent hangs for 1 s, or dies', async (t) => {
  useRealTimeScale(t)
  const clock = new FakeClock(t, { timersOnly: true })
  const old = setUp(t)
  const { store } = old.spawn(1)
  const socket = await upgradeToHangingParent(t, old)
  const numbers: number[] = []
  const increment = () =>
    forward(
      () => socket.bytesRead,
      () => store.increment('n').then((n) => numbers.push(n)),
    )
  await increment()
  clock.advance(999)
  await runTurns()
  t.strictSame(numbers, [])
  clock.advance(1)
  await pollUntil(() => numbers.length === 1)
  await increment()
  socket.destroy()
  await pollUntil(() => numbers.length === 2)
  t.strictSame(numbers, [1, 2])
  old.feature.onEvent({ type: 'stopped' } as never)
  t.match(old.seen.warnings.join(), /^requests to kid.store that the new parent [^:]*: 1$/)
})

test('parent links: a counter repeats no number after the newest parent has died', async (t) => {
  new FakeClock(t, { timersOnly: true })
  const first = setUp(t)
  const second = await upgrade(t, first)
  const third = await upgrade(t, second)
  const [oldest, middle, newest] = [first, second, third].map(({ spawn }) => spawn(1).store)
  const numbers: unknown[] = []
  const count = async (...stores: (typeof oldest)[]) => {
    for (const store of stores) numbers.push(await store?.increment('n'))
  }
  await count(oldest, middle, newest, newest)
  await third.feature.close()
  await count(oldest, middle, middle)
  await second.feature.close()
  await count(oldest)
  t.strictSame(numbers, [1, 2, 3, 4, 5, 6, 7, 8])
})

test('parent links: a counter goes on from the last number of the new kids if their parent hangs', async (t) => {
  useRealTimeScale(t)
  const clock = new FakeClock(t, { timersOnly: true })
  const old = setUp(t)
  const { store } = old.spawn(1)
  await store.set('n', 1)
  const successor = await upgrade(t, old)
  await successor.spawn(1).store.increment('n')
  await pollUntil(() => old.feature.store.get('n') === 2)
  // The old parent then gets no answer.
  successor.socket.pause()
  const outcomes: unknown[] = []
  const record = (outcome: unknown) => outcomes.push(outcome)
  await forward(
    () => successor.socket.bytesWritten,
    () => {
      store.get('n').then(record)
      store.increment('n').then(record, ({ message }) => record(message))
    },
  )
  clock.advance(1_000)
  await pollUntil(() => outcomes.length === 2)
  t.strictSame(outcomes, [2, 3])
})

test('parent links: store requests that wait for the new parent are not refused as too many', async (t) => {
  new FakeClock(t, { timersOnly: true })
  const old = setUp(t)
  const { channel, store } = old.spawn(1)
  const socket = await upgradeToHangingParent(t, old)
  const numbers = Promise.all(Array.from({ length: 1_100 }, () => store.increment('n')))
  old.feature.answer('other', () => 'answered')
  t.equal(await channel.ask('other'), 'answered')
  socket.destroy()
  t.equal((await numbers).at(-1), 1_100)
})

test('parent links: a parent that hangs gets a bounded buffer, and does not block an exit', async (t) => {
  const clock = new FakeClock(t, { timersOnly: true })
  const old = setUp(t)
  const { channel, received } = old.spawn(1, 1, 'app')
  await upgradeToHangingParent(t, old)
  for (let i = 1; i <= 6; i++) {
    channel.sendToAll('a', Buffer.alloc(16e6))
    await pollUntil(() => received.length === i)
  }
  old.feature.onEvent({ type: 'stopped' } as never)
  t.match(old.seen.warnings.join(), /^[12] messages to kids were lost/)
  const closed = old.feature.close()
  clock.advance(1_000)
  await closed
})

test("parent links: an app's last large broadcast arrives, except in a handler's kid", async (t) => {
  new FakeClock(t, { timersOnly: true })
  const old = setUp(t)
  const successor = await upgrade(t, old)
  const [handler, app] = [successor.spawn(1), successor.spawn(2, 1, 'app')]
  const { channel, received } = old.spawn(1, 1, 'app')
  t.throws(() => channel.sendToAll('a', Buffer.alloc(2 ** 24)), { code: 'TOO_LONG' })
  channel.sendToAll('a', Buffer.alloc(2 ** 24 - 1))
  await pollUntil(() => received.length === 1)
  await old.feature.close()
  await pollUntil(() => app.received.length === 1)
  t.strictSame([(app.received[0] as Buffer).length, handler.received], [2 ** 24 - 1, []])
  successor.feature.onEvent({ type: 'stopped' } as never)
  t.match(successor.seen.warnings.join(), /^1 messages to kids were lost/)
})

test('parent links: a new parent without messages gets the store, but no link', async (t) => {
  const old = setUp(t)
  old.feature.store.set('n', 1)
  const { feature, socket } = await upgrade(t, old, 'off')
  t.ok(socket.writableEnded)
  t.strictSame([await old.spawn(1).store.increment('n'), feature.store.get('n')], [2, 1])
})

test('message pipes: malformed data is a protocol violation only if the kid is still alive', async (t) => {
  const { feature, seen, spawn } = setUp(t)
  const [living, dead, cutOff, ignored] = [spawn(1), spawn(2), spawn(3), spawn(4)]
  const ended = dead.part.end?.()
  ignored.part.stopReading?.()
  for (const { outFd } of [living, dead]) writeSync(outFd, Buffer.alloc(12, 255))
  writeSync(cutOff.outFd, 'half')
  cutOff.channel.destroy()
  await ended
  await pollUntil(() => feature.channels.size === 0)
  t.equal(seen.events.length, 1)
  t.match(seen.events[0], {
    type: 'protocolViolation',
    kid: 1,
    reason: 'bad message',
    detail: /limit/,
  })
})

test("message pipes: a dead kid's pipe is read for as long as messages arrive", async (t) => {
  const clock = new FakeClock(t, { timersOnly: true })
  const { feature, seen, spawn } = setUp(t)
  const { part, channel } = spawn(1)
  const ended = part.end?.()
  for (const count of [1, 2]) {
    channel.send('late')
    await pollUntil(() => seen.messages.length === count)
    clock.advance(500)
    await runTurns()
  }
  t.ok(feature.channels.has(1))
  clock.advance(500)
  await ended
  await pollUntil(() => feature.channels.size === 0)
})

test("message pipes: the kid's ends are non-blocking, and a failed spawn closes all ends", async (t) => {
  const fds: number[] = []
  const open = () => {
    const pipe = openPipe()
    fds.push(pipe.readFd, pipe.writeFd)
    return pipe
  }
  const part = openMessagePipes(open, t.fail as never, t.fail)
  t.strictSame(Object.values(part.fds ?? {}).map(isNonBlocking), [true, true])
  part.onSpawnFailed?.()
  for (const fd of fds) t.throws(() => fstatSync(fd), { code: 'EBADF' })
  await t.resolves(part.end?.() as Promise<void>)

  const started = openMessagePipes(openPipe, (channel) => channel.destroy(), t.fail)
  started.start?.()
  for (const fd of Object.values(started.fds ?? {}))
    t.throws(() => fstatSync(fd), { code: 'EBADF' })
})
