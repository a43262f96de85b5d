/** How a kid closes HTTP/1 connections: when it has too many, drains, or was blocked. */

import { writeSync } from 'node:fs'
import { createServer, type ServerResponse } from 'node:http'
import { type Test, test } from 'tap'
import { httpConnectionOf } from '../../../../../src/features/serving/http/connection.js'
import {
  type HttpOptions,
  resolveHttpLimits,
} from '../../../../../src/features/serving/http/limits/limits.js'
import { setRouter } from '../../../../../src/features/serving/http/request-router.js'
import { attachServer } from '../../../../../src/features/serving/http/server/attach.js'
import { ConnectionSocket } from '../../../../../src/features/serving/sockets/connection-socket.js'
import { slotKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import { openSocketPair } from '../../../../../src/system/descriptors.js'
import { rawGet, rawPost } from '../../../../support/clients/raw-http.js'
import { FakeClock, pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { createFakeSlot, drainsOn, type SlotMembers } from '../../../kid/runtime/fake-slot.js'
import { connectPair, openPeer } from '../../socket-pair.js'

/** The app responds at once to `/`. The router marks `/poll` as a stream, and relays `/relay`. */
function setUp(t: Test, options: HttpOptions = {}, slotMembers: SlotMembers = {}) {
  const clock = new FakeClock(t)
  const held: ServerResponse[] = []
  const server = createServer(({ url }, response) => {
    if (url === '/') response.end('done')
    else held.push(response)
  })
  setRouter(server, {
    routeRequest({ url }, response, source) {
      if (url === '/poll') source.markStream(true)
      return url === '/relay' ? () => void held.push(response) : undefined
    },
    routeUpgrade: () => undefined,
    routeStream: () => undefined,
  })
  const connections = attachServer(server, resolveHttpLimits(options), false)
  const drain = new AbortController()
  const counts = { cut: 0, abandoned: 0 }
  const kidEvents = { closeExcess(_: number) {}, unpark() {} }
  const closeReasons: string[] = []
  const slot = createFakeSlot({
    markCut: () => counts.cut++,
    countAbandoned: () => counts.abandoned++,
    ...slotMembers,
    parking: drainsOn(drain.signal)({
      onExcess: (closeExcess) => Object.assign(kidEvents, { closeExcess }),
      onUnpark: (unpark) => Object.assign(kidEvents, { unpark }),
      countClose: (reason) => closeReasons.push(reason),
      ...slotMembers.parking,
    }),
  })
  const pairs: ReturnType<typeof connectPair>[] = []
  const connect = async (request = '') => {
    const pair = connectPair(t)
    pairs.push(pair)
    connections.serveConnection(pair.socket, { signal: drain.signal, [slotKey]: slot } as never)
    pair.peer.write(request)
    await pollUntil(() => pair.socket.bytesRead === request.length)
    await runTurns()
    return pair
  }
  /** One word per connection, in order of arrival. */
  const readStates = async () => {
    await runTurns()
    return pairs.map(({ socket }) => (socket.writable ? 'open' : 'closed')).join(' ')
  }
  return { clock, held, connections, drain, counts, closeReasons, kidEvents, connect, readStates }
}

test('too many HTTP connections: those that sent nothing close first, then the longest idle', async (t) => {
  const { clock, counts, kidEvents, connect, readStates } = setUp(t)
  await connect(rawGet('/hold'))
  const reused = await connect(rawGet())
  clock.advance(1)
  for (const request of [rawGet(), '', '', 'GET']) await connect(request)
  clock.advance(1_000)
  reused.peer.write(rawGet())
  await pollUntil(() => reused.peer.text.split('done').length === 3)
  await connect()
  const steps = [
    [1, 'open open open closed open open open'],
    [2, 'open open closed closed closed open open'],
    [9, 'open closed closed closed closed open open'],
  ] as const
  for (const [excess, expected] of steps) {
    kidEvents.closeExcess(excess)
    t.equal(await readStates(), expected)
  }
  t.equal(counts.cut, 2, 'only the silent ones count as cut off')
})

test('drainGrace: idle connections close when it expires, and new ones after a second of silence', async (t) => {
  const { clock, held, drain, kidEvents, connect, readStates } = setUp(t, { drainGrace: 300 })
  await connect(rawGet())
  await connect()
  const busy = await connect(rawGet('/hold'))
  drain.abort()
  kidEvents.unpark()
  clock.advance(299)
  t.equal(
    await readStates(),
    'open open open',
    'the parent cannot cut short an explicit drainGrace',
  )
  clock.advance(1)
  t.equal(await readStates(), 'closed open open')
  clock.advance(1_000)
  t.equal(await readStates(), 'closed closed open')
  held[0]?.end()
  await pollUntil(() => busy.peer.closed)
  t.match(busy.peer.text, /Connection: close/)
})

// biome-ignore format: one row a line
const lateResponseRows = [
  ['by default', {}, {}, 1_000],
  ['with a shorter drainGrace', { drainGrace: 300 }, {}, 300],
  ['once a long drainGrace has reached its deadline', { drainGrace: 60_000 }, { isPastGraceDeadline: true }, 1_000],
  ['when the shutdown code is due', {}, { hasNoTimeForRequests: true }, 0],
  ['after unpark', {}, {}, 0],
] as const
for (const [when, options, parking, openMs] of lateResponseRows) {
  test(`drain: ${when}, a connection stays open for ${openMs} ms after a late response`, async (t) => {
    const { clock, held, drain, kidEvents, connect, readStates } = setUp(t, options, { parking })
    await connect(rawGet('/hold'))
    held[0]?.write('begun')
    drain.abort()
    if (when === 'after unpark') kidEvents.unpark()
    clock.advance(6_000)
    held[0]?.end()
    await runTurns()
    clock.advance(Math.max(0, openMs - 1))
    t.equal(await readStates(), 'open')
    clock.advance(100)
    t.equal(await readStates(), 'closed')
  })
}

test('HTTP timeouts: pause while the kid is blocked, and their check also removes closed sockets', async (t) => {
  const { clock, connections, counts, connect, readStates } = setUp(t, { headersTimeout: 4_000 })
  let emptyCount = 0
  connections.onEmpty = () => emptyCount++
  const [first, second] = [await connect('GET'), await connect()]
  clock.advance(1_000)
  clock.now += 11_000
  clock.advance(2_000)
  t.equal(await readStates(), 'open open')
  clock.advance(1_000)
  await pollUntil(() => first.peer.closed && connections.count === 1)
  t.match(first.peer.text, /^HTTP\/1.1 408 /)
  t.strictSame([counts.cut, emptyCount, httpConnectionOf(first.socket)], [1, 0, undefined])
  second.socket.removeAllListeners('close').destroy()
  clock.advance(1_000)
  t.strictSame([connections.count, emptyCount], [0, 1])
})

// biome-ignore format: one per line
const disconnects: [request: string, afterMs: number, hasGivenUp: boolean][] = [
  [rawGet('/hold'), 0, true],
  [rawGet('/'), 0, false],
  [rawGet('/poll'), 999, false],
  [rawGet('/relay'), 999, false],
  [rawGet('/beacon').replace('GET', 'POST'), 200, false],
  [rawGet('/hold').replace('GET', 'POST'), 201, true],
]
for (const [request, afterMs, hasGivenUp] of disconnects) {
  const [line] = request.split(' HTTP')
  const outcome = hasGivenUp ? 'has given up' : 'is no sign of overload'
  test(`HTTP disconnect: a client that closes ${afterMs} ms after ${line} ${outcome}`, async (t) => {
    const { clock, connections, counts, connect } = setUp(t)
    const { socket, peer } = await connect(request)
    const connection = httpConnectionOf(socket)
    t.equal(connection?.queue.state, /hold|beacon/.test(request) ? 'runs' : 'over')
    t.equal(connection?.isRelaying, request.includes('/relay'))
    clock.advance(afterMs)
    peer.destroy()
    await pollUntil(() => connections.count === 0)
    t.equal(counts.abandoned, Number(hasGivenUp))
  })
}

test('server.timeout: closes a running request and an idle connection, but not a relayed request', async (t) => {
  const { connect, readStates } = setUp(t)
  for (const path of ['/hold', '/', '/relay']) (await connect(rawGet(path))).socket.emit('timeout')
  t.equal(await readStates(), 'closed closed open')
})

test("server.timeout: the app's listener decides about an idle connection", async (t) => {
  const { connect, readStates } = setUp(t)
  const { socket } = await connect(rawGet())
  const sockets: unknown[] = []
  Reflect.get(socket, 'server').on('timeout', (each: unknown) => sockets.push(each))
  socket.emit('timeout')
  t.ok(sockets[0] === socket)
  t.equal(await readStates(), 'open')
})

test('keep-alive: an idle connection with a PROXY header stays open for 950 s', async (t) => {
  const { clock, connect, readStates } = setUp(t, {}, { peerKind: 'proxyProtocol' })
  const { socket, peer } = await connect(rawGet())
  t.match(peer.text, /Keep-Alive: timeout=950/)
  socket.emit('timeout')
  clock.advance(949_000)
  t.equal(await readStates(), 'open')
  clock.advance(1_000)
  t.equal(await readStates(), 'closed')
})

test('maxConnections: the longest idle connections of a proxy give way, after 3 s', async (t) => {
  const { clock, connections, counts, connect, readStates } = setUp(t, {}, { peerKind: 'local' })
  await connect(rawGet('/hold'))
  await connect()
  const reused = await connect(rawGet())
  for (let count = 0; count < 3; count++) await connect(rawGet())
  clock.advance(10)
  reused.peer.write(rawGet())
  await pollUntil(() => reused.peer.text.split('done').length === 3)
  clock.advance(2_989)
  t.equal(connections.makeRoom(1), false, 'none has been idle for 3 s')
  clock.advance(99)
  t.equal(connections.makeRoom(1), false, 'there is no new search for 100 ms')
  clock.advance(1)
  for (const excess of [1, 1, 2, 3]) t.ok(connections.makeRoom(excess), 'the closing ones count')
  t.equal(await readStates(), 'open open open closed closed closed')
  t.strictSame([connections.makeRoom(1), connections.makeRoom(2)], [true, false])
  t.equal(await readStates(), 'open open closed closed closed closed')
  t.equal(counts.cut, 0)
})

test('maxConnections: a connection whose next request has begun, or is in the kernel, stays', async (t) => {
  const { clock, connections, connect, readStates } = setUp(t, {}, { peerKind: 'local' })
  const [begun, unread] = [await connect(rawGet()), await connect(rawGet())]
  clock.advance(3_000)
  begun.peer.write('GET')
  await runTurns()
  writeSync(Reflect.get(unread.peer, 'descriptor'), rawGet())
  t.equal(connections.makeRoom(1), false)
  t.equal(await readStates(), 'open open')
})

for (const [name, options, peerKind] of [
  ['a distant client', {}, 'remote'],
  ["a proxy with the user's keepAliveTimeout", { keepAliveTimeout: 5_000 }, 'local'],
] as const)
  test(`maxConnections: the idle connection of ${name} stays`, async (t) => {
    const { clock, connections, connect } = setUp(t, options, { peerKind })
    await connect(rawGet())
    clock.advance(4_000)
    t.equal(connections.makeRoom(1), false)
  })

test("refused upload: Node's timer runs, except while the refusal is delivered or once idle", async (t) => {
  const { clock, connections } = setUp(t)
  const slot = createFakeSlot({ peerKind: 'local' })
  const [ours, theirs] = openSocketPair()
  const [socket, peer] = [new ConnectionSocket(ours), openPeer(t, theirs)]
  t.teardown(() => void socket.destroy())
  const owner = { isOutputHeld: true, onSocketChange() {}, failed() {} }
  socket.owner = owner
  connections.serveConnection(socket, {
    signal: new AbortController().signal,
    [slotKey]: slot,
  } as never)
  const server = Reflect.get(socket, 'server')
  server.prependListener('request', (_: unknown, response: ServerResponse) => {
    response.statusCode = 413
  })
  peer.write(rawPost(4, 'ab'))
  await pollUntil(() => peer.text.endsWith('done'))
  const timeoutAfterTick = async () => {
    await runTurns()
    clock.advance(1_000)
    return socket.timeout
  }
  t.equal(await timeoutAfterTick(), 6_000)
  Object.assign(httpConnectionOf(socket)?.clientProgress ?? {}, { isOffloaded: true })
  t.equal(await timeoutAfterTick(), 0, 'the kernel still holds the response')
  owner.isOutputHeld = false
  t.equal(await timeoutAfterTick(), 6_000, 'the client has it')
  peer.write('cd')
  t.equal(await timeoutAfterTick(), 0, 'the body is complete')
})

test('keep-alive: a connection is closed after a long wait, except on its first request', async (t) => {
  const { closeReasons, connect } = setUp(t, {}, { measureWaitMs: () => 200 })
  const { peer } = await connect(rawGet())
  t.strictSame(closeReasons, [])
  peer.write(rawGet())
  await pollUntil(() => peer.closed)
  t.match(peer.text, /Connection: keep-alive.*Connection: close/s)
  t.strictSame(closeReasons, ['longWait'])
})

for (const [title, peerKind, encrypted, expected] of [
  ['a plain connection of a local proxy', 'local', {}, ['proxyLimit']],
  ['no TLS connection of a local proxy', 'local', { encrypted: true }, []],
  ['no connection of a remote client', 'remote', {}, []],
] as const) {
  test(`keep-alive: waits of 199 ms close ${title}`, async (t) => {
    const members = { peerKind, measureWaitMs: () => 199, parking: { maxKids: 2 } } as const
    const { clock, closeReasons, connect } = setUp(t, {}, members)
    clock.advance(6_000)
    await connect(rawGet())
    const { socket, peer } = await connect()
    Object.assign(socket, encrypted)
    peer.write(rawGet().repeat(4))
    await pollUntil(() => peer.text.split('done').length > 4)
    t.strictSame(closeReasons, expected)
  })
}

test('keep-alive: pipelined requests count as one close, and their wait is not measured', async (t) => {
  const measureWaitMs = () => Number(t.fail('the result is already known'))
  const { closeReasons, connect } = setUp(t, {}, { measureWaitMs, parking: { isOverfull: true } })
  await connect(rawGet('/hold').repeat(3))
  await connect(rawGet('/', 'Connection: close\r\n'))
  t.strictSame(closeReasons, ['overfull'], "a client's own close is not counted")
})
