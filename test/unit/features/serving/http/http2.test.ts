/**
 * The timeouts, slots and shutdown of an HTTP/2 connection, with a real session and a fake clock.
 */

import { once } from 'node:events'
import {
  type ClientHttp2Stream,
  connect,
  constants,
  createServer,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2'
import { Socket } from 'node:net'
import { type Test, test } from 'tap'
import { Http2Connection } from '../../../../../src/features/serving/http/http2-connection.js'
import {
  type HttpOptions,
  resolveHttpLimits,
} from '../../../../../src/features/serving/http/limits/limits.js'
import type { RequestRouter } from '../../../../../src/features/serving/http/request-router.js'
import { LINGER_TIMEOUT_MS } from '../../../../../src/features/serving/sockets/lingering-close.js'
import type { Work } from '../../../../../src/kid/runtime/contract.js'
import { slotKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import {
  close,
  openSocketPair,
  read,
  shutdownWrite,
} from '../../../../../src/system/descriptors.js'
import { FakeClock, pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { createFakeSlot, type SlotMembers } from '../../../kid/runtime/fake-slot.js'
import { openSocket } from '../../socket-pair.js'

const { NGHTTP2_CANCEL, NGHTTP2_INTERNAL_ERROR } = constants
const tickMs = 1_000
const maxStreamId = 2 ** 31 - 1

interface Settings {
  readonly options?: HttpOptions
  readonly slot?: SlotMembers
}

/** `/wait` gets no slot. The router marks `/poll` as a stream, and relays `/relay`. */
async function setUp(t: Test, { options, slot: more }: Settings = {}) {
  const clock = new FakeClock(t)
  const [ours, theirs] = openSocketPair()
  const socket = openSocket(t, ours)
  const counts = { dispatched: 0, abandoned: 0, cut: 0 }
  const works: Work[] = []
  let path: string | undefined
  const closeReasons: string[] = []
  const slot = createFakeSlot({
    acquire(work) {
      works.push(work)
      work.state = path === '/wait' ? 'waits' : 'runs'
      if (work.state === 'runs') work.begin()
    },
    markCut: () => void counts.cut++,
    countAbandoned: () => void counts.abandoned++,
    ...more,
    parking: { countClose: (reason) => closeReasons.push(reason), ...more?.parking },
  })
  const marks: ((releasesSlot: boolean) => void)[] = []
  const routeStream: RequestRouter['routeStream'] = (_, __, { markStream }) => {
    marks.push(markStream)
    if (path === '/poll') markStream(true)
    return path === '/relay' ? () => {} : undefined
  }
  const server = createServer()
  const accepted = once(server, 'session')
  server.emit('connection', socket)
  const [session] = (await accepted) as [ServerHttp2Session]
  const kid = { [slotKey]: slot } as never
  const limits = resolveHttpLimits(options)
  const connection = new Http2Connection(session, socket, kid, limits, { routeStream } as never)
  const streams: ServerHttp2Stream[] = []
  server.on('stream', (stream: ServerHttp2Stream, headers) => {
    path = headers[':path']
    streams.push(stream.on('error', () => {}))
    connection.handleStream(stream, headers, () => counts.dispatched++)
  })
  const client = connect('http://localhost', { createConnection: () => openSocket(t, theirs) })
  const goaways: number[] = []
  client.on('goaway', (_, lastStreamId) => goaways.push(lastStreamId)).on('error', () => {})
  t.teardown(() => client.destroy())
  await runTurns()
  return {
    clock,
    socket,
    session,
    slot,
    closeReasons,
    counts,
    connection,
    goaways,
    /** Starts a request, and returns both ends of its stream. */
    async request(path = '/', method = 'GET') {
      const index = streams.length
      const sent = client.request({ ':path': path, ':method': method }).on('error', () => {})
      const head = new Promise((resolve) => sent.once('response', resolve))
      await pollUntil(() => streams[index])
      const stream = streams[index] as ServerHttp2Stream
      return { sent, head, stream, work: works.at(-1) as Work, markStream: marks[index] }
    },
    tickAfter(ms: number) {
      clock.advance(ms)
      connection.onTick(clock.now, tickMs)
    },
  }
}

async function cancel({ sent, stream }: { sent: ClientHttp2Stream; stream: ServerHttp2Stream }) {
  sent.close(NGHTTP2_CANCEL)
  await once(stream, 'close')
}

const idleRows: [name: string, Settings, timeoutMs: number][] = [
  ['a distant client', {}, 5_000],
  ['a local proxy', { slot: { peerKind: 'local' } }, 950_000],
  ['a PROXY header', { slot: { peerKind: 'proxyProtocol' } }, 950_000],
  ['an explicit timeout', { slot: { peerKind: 'local' }, options: { keepAliveTimeout: 70 } }, 70],
]
for (const [name, settings, timeoutMs] of idleRows) {
  test(`HTTP/2: with ${name}, an idle connection ends after ${timeoutMs} ms`, async (t) => {
    const { clock, connection, goaways, request, tickAfter } = await setUp(t, settings)
    const exchange = await request()
    tickAfter(1_000_000)
    t.strictSame([connection.idleSince, connection.isSilentAt()], [undefined, false])
    await cancel(exchange)
    t.equal(connection.idleSince, clock.now)
    connection.extendTimeouts(500)
    tickAfter(500 + timeoutMs - 1)
    t.not(connection.idleSince, undefined)
    tickAfter(1)
    t.equal(connection.idleSince, undefined)
    await pollUntil(() => goaways.length > 0)
    t.equal(goaways[0], maxStreamId, 'the first GOAWAY rejects no request')
  })
}

const goawayRows: [name: string, Settings, reason: string][] = [
  [
    'the kid has too many connections',
    { slot: { parking: { isNearParkedLimit: true } } },
    'parkedLimit',
  ],
  ['clients are rebalanced', { slot: { parking: { isRebalancing: true } } }, 'rebalance'],
  ['the kid begins to drain', {}, 'drain'],
]
for (const [name, settings, reason] of goawayRows) {
  test(`HTTP/2: if ${name}, the session closes after its requests`, async (t) => {
    const { session, connection, request, closeReasons } = await setUp(t, settings)
    const { stream, head } = await request()
    if (settings.slot === undefined) {
      connection.endIfIdle()
      await runTurns()
      t.notOk(session.closed, 'a busy connection is not idle')
      connection.onDrain()
    }
    await pollUntil(() => session.closed)
    stream.respond({ ':status': 204 })
    t.has(await head, { ':status': 204 })
    t.strictSame(closeReasons, [reason])
  })
}

test('HTTP/2: a connection that arrives during a drain gets GOAWAY with its first request', async (t) => {
  const { goaways, request, counts } = await setUp(t, { slot: { parking: { isDraining: true } } })
  t.strictSame(goaways, [])
  await request()
  await pollUntil(() => goaways.length > 0)
  t.equal(counts.dispatched, 1)
})

test('HTTP/2: a connection that arrives during a stop gets GOAWAY at once', async (t) => {
  const parking = { isDraining: true, hasNoTimeForRequests: true }
  const { connection } = await setUp(t, { slot: { parking } })
  t.equal(connection.idleSince, undefined)
})

test('HTTP/2: the session closes 1 s after GOAWAY, even without a PING ack', async (t) => {
  const { clock, session, tickAfter } = await setUp(t)
  tickAfter(5_000)
  clock.advance(999)
  t.notOk(session.closed)
  clock.advance(1)
  t.ok(session.closed)
})

test('HTTP/2: endIfIdle() ends an idle connection, and drop() cuts a busy one', async (t) => {
  await t.test('endIfIdle() sends GOAWAY on an idle connection', async (t) => {
    const { connection, goaways } = await setUp(t)
    connection.endIfIdle()
    await pollUntil(() => goaways.length > 0)
    t.equal(goaways[0], maxStreamId)
  })
  const { socket, session, counts, connection, request } = await setUp(t)
  await request()
  connection.drop()
  t.strictSame([counts.cut, session.destroyed, socket.destroyed], [1, true, true])
})

test('HTTP/2: a stalled request body gets a 408, but delays caused by the kid do not count', async (t) => {
  const options = { requestTimeout: 2_000 }
  const { connection, request, tickAfter } = await setUp(t, { options })
  const all = {
    stalled: await request('/', 'POST'),
    unread: await request('/', 'POST'),
    complete: await request('/', 'POST'),
    waiting: await request('/wait', 'POST'),
    get: await request(),
  }
  all.unread.sent.write('a')
  all.complete.sent.end()
  await pollUntil(() => all.unread.stream.readableLength && all.complete.stream.state.remoteClose)
  const timedOut = () =>
    Object.entries(all).flatMap(([n, { stream }]) => (stream.headersSent ? n : []))
  connection.extendTimeouts(500)
  tickAfter(2_499)
  t.strictSame(timedOut(), [])
  tickAfter(1)
  t.strictSame(timedOut(), ['stalled'])
  const head = await all.stalled.head
  t.has(head, { ':status': 408 })
  t.notOk('retry-after' in (head as object))
})

test('HTTP/2: by default, every 500 bytes of a body extend the request timeout by one second', async (t) => {
  const { request, tickAfter } = await setUp(t)
  const { sent, stream } = await request('/', 'POST')
  sent.write(Buffer.alloc(1_000))
  await once(stream, 'data')
  tickAfter(30_000)
  tickAfter(31_999)
  t.notOk(stream.headersSent)
  tickAfter(1)
  t.ok(stream.headersSent)
  await pollUntil(() => stream.closed)
})

test('HTTP/2: a refused request gets a 503, or a reset if its response has begun', async (t) => {
  const { counts, request } = await setUp(t)
  const [waiting, started] = [await request('/wait', 'POST'), await request()]
  t.strictSame([waiting.work.isSafe, started.work.isSafe], [undefined, true])
  t.equal(waiting.work.refuse(false), true)
  t.match(await waiting.head, { ':status': 503, 'retry-after': /^\d+$/ })
  waiting.work.begin()
  t.equal(counts.dispatched, 1, 'the app never gets the refused request')
  started.stream.respond()
  started.work.refuse(true)
  started.sent.resume()
  await pollUntil(() => started.stream.destroyed)
  t.equal(started.stream.rstCode, NGHTTP2_INTERNAL_ERROR)
  t.equal(started.work.refuse(true), true, 'a closed stream may be refused again')
})

test('HTTP/2: a request counts as abandoned only if it is canceled before an ordinary response', async (t) => {
  const { slot, counts, request } = await setUp(t)
  t.equal(slot.activity?.isSequential, false)
  const [poll, kept, released] = [await request('/poll'), await request(), await request()]
  kept.markStream?.(false)
  released.markStream?.(true)
  const states = [poll, kept, released].map(({ work }) => work.state)
  t.strictSame(states, ['over', 'runs', 'over'], 'a stream may give back its slot')
  const [started, failed] = [await request(), await request()]
  started.stream.respond()
  failed.sent.close(NGHTTP2_INTERNAL_ERROR)
  for (const each of [poll, kept, released, started, await request('/relay')]) await cancel(each)
  t.strictSame([counts.abandoned, slot.activity?.isAppWorking(false)], [0, false])
  const ordinary = await request()
  t.equal(slot.activity?.isAppWorking(false), true)
  await cancel(ordinary)
  t.strictSame([counts.abandoned, ordinary.work.state], [1, 'over'])
})

test("HTTP/2: a connection's response kind is that of the stream that a drain waits for longest", async (t) => {
  const { slot, request } = await setUp(t)
  const kinds = [slot.activity?.responseKind()]
  const note = () => kinds.push(slot.activity?.responseKind())
  const health = await request('/grpc.health.v1.Health/Watch')
  note()
  health.stream.respond()
  note()
  ;(await request()).stream.respond({ 'Content-Type': 'text/event-stream' })
  note()
  const { stream } = await request()
  stream.respond()
  note()
  stream.write('unsent')
  note()
  t.strictSame(kinds, [undefined, 'result', 'subscription', 'events', 'download', 'result'])
})

test('HTTP/2: a stream is reset after sendTimeout if its client reads nothing', async (t) => {
  const { request, tickAfter } = await setUp(t, { options: { sendTimeout: 5 } })
  const [unread, slowApp] = [await request(), await request()]
  unread.stream.respond()
  unread.stream.write(Buffer.alloc(1_000_000))
  // The first look at a Unix socket counts as a movement.
  await runTurns()
  for (const ms of [1, 5, 5]) tickAfter(ms)
  t.strictSame([unread.stream.rstCode, slowApp.stream.closed], [NGHTTP2_INTERNAL_ERROR, false])
})

test('HTTP/2: sendTimeout spares one large write while the client reads it', async (t) => {
  const { request, tickAfter } = await setUp(t, { options: { sendTimeout: 5_000 } })
  const { sent, stream } = await request()
  stream.end(Buffer.alloc(1_000_000))
  let receivedBytes = 0
  while (receivedBytes < 1_000_000 && !stream.rstCode) {
    await pollUntil(() => sent.readableLength)
    while (sent.readableLength > 0) receivedBytes += sent.read().length
    await runTurns()
    tickAfter(2_000)
  }
  t.equal(receivedBytes, 1_000_000)
})

test("HTTP/2: sendTimeout leaves a tunnel to the relaying kid, and an app's timeout to the app", async (t) => {
  for (const isAdopted of [true, false]) {
    const settings = { options: { sendTimeout: 5 }, slot: { isAdopted } }
    await t.test(isAdopted ? 'a tunnel' : 'stream.setTimeout()', async (t) => {
      const { request, tickAfter } = await setUp(t, settings)
      const { stream } = await request()
      if (!isAdopted) stream.setTimeout(1_000_000)
      stream.write(Buffer.alloc(1_000_000))
      await runTurns()
      for (const ms of [1, 5, 5, 5]) tickAfter(ms)
      t.notOk(stream.closed)
    })
  }
})

test('HTTP/2: a HEAD request reaches the app, and counts as abandoned if it is canceled', async (t) => {
  const { counts, request } = await setUp(t)
  const { sent, stream, work } = await request('/', 'HEAD')
  await cancel({ sent, stream })
  t.strictSame([counts.dispatched, counts.abandoned, work.state], [1, 1, 'over'])
})

test('HTTP/2: an ended session keeps its socket while the client has output to read', async (t) => {
  const clock = new FakeClock(t)
  const [ours, theirs] = openSocketPair()
  const socket = openSocket(t, ours)
  t.teardown(() => void close(theirs))
  const kid = { signal: { aborted: true } } as never
  const limits = resolveHttpLimits({ sendTimeout: 70_000 })
  const connection = new Http2Connection({ destroyed: true } as never, socket, kid, limits)
  for (let i = 0; i < 10; i++) socket.write('frame')
  const isOpenAfter = (ms: number) => {
    clock.advance(ms)
    connection.onTick(clock.now, tickMs)
    return !socket.destroyed
  }
  t.ok(isOpenAfter(LINGER_TIMEOUT_MS) && isOpenAfter(69_000), 'a pause')
  read(theirs, Buffer.alloc(10))
  t.ok(isOpenAfter(1_000) && isOpenAfter(69_999), 'a read restarts sendTimeout')
  t.notOk(isOpenAfter(1))
})

test('HTTP/2: the socket of an ended session is destroyed if the client does not close it in time', async (t) => {
  const clock = new FakeClock(t)
  const limits = resolveHttpLimits({ sendTimeout: 70_000 })
  const rows: [state: object, timeoutMs: number][] = [
    [{ destroyed: true }, LINGER_TIMEOUT_MS],
    [{ closed: true }, 70_000],
  ]
  for (const [state, timeoutMs] of rows) {
    const socket = new Socket()
    const [session, kid] = [{ ...state, destroy() {} }, { signal: { aborted: true } }]
    const connection = new Http2Connection(session as never, socket, kid as never, limits)
    connection.onTick(clock.now + timeoutMs - 1, tickMs)
    t.notOk(socket.destroyed)
    connection.onTick(clock.now + timeoutMs, tickMs)
    // The first look at a socket without TCP_INFO counts as a movement.
    connection.onTick(clock.now + 2 * timeoutMs, tickMs)
    t.ok(socket.destroyed)
  }
})

test('HTTP/2: an idle connection is closed if Node.js has missed that its client is gone', async (t) => {
  const [ours, theirs] = openSocketPair()
  // This socket reads nothing, so only a poll of the descriptor can tell.
  const socket = Object.assign(new Socket(), { descriptor: ours })
  t.teardown(() => close(ours))
  const kid = { [slotKey]: createFakeSlot() } as never
  const limits = resolveHttpLimits({ keepAliveTimeout: 3_600_000 })
  const connection = new Http2Connection({} as never, socket, kid, limits)
  const isOpenAfterTick = async () => {
    connection.onTick(performance.now(), tickMs)
    await runTurns()
    return !socket.destroyed
  }
  shutdownWrite(theirs)
  t.ok(await isOpenAfterTick(), 'a client that half-closes may still read')
  close(theirs)
  t.notOk(await isOpenAfterTick())
})
