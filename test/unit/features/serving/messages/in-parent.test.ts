/** The parent's side of messaging, over real pipes to kids that the test plays. */

import { fstatSync, writeSync } from 'node:fs'
import { type Test, test } from 'tap'
import { ServerMessages } from '../../../../../src/features/serving/messages/in-parent.js'
import { Channel } from '../../../../../src/features/serving/messages/ipc/channel.js'
import { createStoreClient } from '../../../../../src/features/serving/messages/kid/store.js'
import { openMessagePipes } from '../../../../../src/features/serving/messages/parent/message-pipes.js'
import { Store } from '../../../../../src/features/serving/messages/parent/store.js'
import { sendStoreToNewParent } from '../../../../../src/features/serving/messages/parent/store-handover.js'
import {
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
  const options = { messages }
  const feature = new ServerMessages({
    options,
    log: { warn: (...args: string[]) => seen.warnings.push(args.at(-1) as string) },
    reporter: { emit: (_: string, message: unknown) => seen.messages.push(message) },
    parent: { state: { kids }, dispatch: (event: unknown) => seen.events.push(event) },
  } as never)
  const spawn = (number: number, slots = 1) => {
    const { open, kidEnds } = openKidPipes()
    const part = feature.createKidResource(
      { options, identifiers: { number } } as never,
      undefined,
      open,
    )
    part?.start?.()
    kids.set(number, { number, slots })
    const channel = new Channel(kidEnds)
    const received: unknown[] = []
    channel.onAny((data) => void received.push(data))
    t.teardown(async () => {
      channel.destroy()
      await pollUntil(() => !feature.channels.has(number))
    })
    return { part: part as KidResource, channel, received, outFd: kidEnds.out }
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
  const { channel } = spawn(1)
  const store = createStoreClient((question) => channel.ask(storeQuestionType, question))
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
  await handOver((socket) => old.feature.sendToNewParent(socket, ready))
  t.strictSame([successor.feature.store.size.entries, successor.seen.warnings], [2, []])
  await handOver(async (socket) => socket.resume().end('{"do":"unknown"}\n{"do":"trunc'))
  t.strictSame(successor.seen.warnings, ['values of kid.store that could not be taken over: 1'])
  await handOver((socket) => sendStoreToNewParent(new Store(), socket, () => Promise.reject()))
  t.equal(successor.feature.store.size.entries, 2, 'a failed handover does not block the start')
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
