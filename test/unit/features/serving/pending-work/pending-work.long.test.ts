/** Which timers, sockets, requests and child processes a draining program waits for. */

import { spawn } from 'node:child_process'
import cluster from 'node:cluster'
import { channel } from 'node:diagnostics_channel'
import { EventEmitter, once } from 'node:events'
import { createServer as createHttpServer, get } from 'node:http'
import { connect as connectHttp2, createServer as createHttp2Server } from 'node:http2'
import { type AddressInfo, connect, createServer, type ListenOptions, Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import timers from 'node:timers'
import timerPromises, { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { Worker } from 'node:worker_threads'
import { gzip } from 'node:zlib'
import { Server } from 'socket.io'
import { type Test, test } from 'tap'
import { ChildProcesses } from '../../../../../src/features/serving/pending-work/child-processes.js'
import { withPendingWork } from '../../../../../src/features/serving/pending-work/handler-work.js'
import { findReferencedHandles } from '../../../../../src/features/serving/pending-work/handles.js'
import { LiveMap } from '../../../../../src/features/serving/pending-work/live-map.js'
import { OutboundRequests } from '../../../../../src/features/serving/pending-work/requests.js'
import { OutboundSockets } from '../../../../../src/features/serving/pending-work/sockets.js'
import { findConnectionsAwaitingResponse } from '../../../../../src/features/serving/pending-work/system/awaited-responses.js'
import { PendingTimers } from '../../../../../src/features/serving/pending-work/timers.js'
import { PendingWork } from '../../../../../src/features/serving/pending-work/work.js'
import { WorkerThreads } from '../../../../../src/features/serving/pending-work/worker-threads.js'
import { systemIo } from '../../../../../src/kid/runtime/loop/kid-io.js'
import { countLoopRequests } from '../../../../../src/system/event-loop.js'
import { hasFacility } from '../../../../../src/system/facilities.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { waitUntil } from '../../../../support/harness/processes.js'
import { failsWith, fakeCalls } from '../../../system/fakes.js'
import { restoreProperties, restoreSubscriptions } from '../apps/kid/restore-globals.js'

const never = Number.POSITIVE_INFINITY
const anyTime = {
  timersDeadline: never,
  lastClientAt: -never,
  backgroundDeadline: -never,
  flushGraceMs: 0,
  awaitsLongTimers: true,
  childrenStartedSince: 0,
  includesBackground: false,
}
const noWork = { lastWorkAt: -never, lastRequestWorkAt: -never, firstPollAt: -never }
const afterSignal = { ...anyTime, includesBackground: true }
/** No other timer of this process has such a delay, and no test lasts that long. */
const hourMs = 3_600_001

/** `list` describes the timers that the test has added to those of the test runner. */
function watchTimers(t: Test, pending = new PendingTimers()) {
  const started: NodeJS.Timeout[] = []
  const controller = new AbortController()
  t.teardown(() => {
    for (const timer of started) clearTimeout(timer)
    controller.abort()
  })
  const keep = (timer: NodeJS.Timeout) => started[started.push(timer) - 1] as NodeJS.Timeout
  const list = (scope = anyTime, history = {}) =>
    pending
      .listPending(scope, { ...noWork, ...history })
      .map(
        ({ description, isDueAfterDeadline }) =>
          `${isDueAfterDeadline ? 'cuts' : 'awaits'} ${description}`,
      )
      .sort()
  const count = (scope = anyTime) =>
    pending.listPending(scope, noWork).find(({ isBackground }) => !isBackground)?.count ?? 0
  return { pending, keep, list, count, signal: controller.signal }
}

test("PendingTimers: lists the app's ref'd timers, and marks those that fire after the deadline", async (t) => {
  const { keep, list } = watchTimers(t)
  for (const delayMs of [hourMs, hourMs, 3 * hourMs]) keep(setTimeout(() => {}, delayMs))
  keep(setTimeout(() => {}, hourMs)).unref()
  clearTimeout(setTimeout(() => {}, hourMs))
  keep(systemIo.setTimeout(() => {}, hourMs) as NodeJS.Timeout)
  const scope = { ...anyTime, timersDeadline: performance.now() + 2 * hourMs }
  t.strictSame(list(scope), ['awaits 2 timers', 'cuts a timer'])
  for (let i = 0; i < 1_000; i++) keep(setTimeout(() => {}, hourMs))
  t.strictSame(list(), ['awaits 1000 or more timers'])
})

test('PendingTimers: finds the timers of every timer API, and wraps none', async (t) => {
  const before = [setTimeout, timerPromises.setTimeout, Reflect.ownKeys(globalThis)]
  const { keep, count, signal } = watchTimers(t)
  sleep(hourMs + 1, undefined, { signal }).catch(() => {})
  timerPromises.scheduler.wait(hourMs + 2, { signal }).catch(() => {})
  keep(timers.setTimeout(() => {}, hourMs + 3))
  t.equal(count(), 3)
  t.strictSame([setTimeout, timerPromises.setTimeout, Reflect.ownKeys(globalThis)], before)
})

test('PendingTimers: awaits an interval that is due soon, until it has fired after the last work', async (t) => {
  const { keep, list } = watchTimers(t)
  keep(setInterval(() => {}, hourMs))
  const now = performance.now()
  const soon = { ...anyTime, lastClientAt: now - 60_000, flushGraceMs: 2 * hourMs }
  t.strictSame(list(soon, { lastWorkAt: now }), ['awaits an interval'])
  t.strictSame(list(soon), ['cuts an interval'])
  t.strictSame(list({ ...soon, flushGraceMs: 0 }, { lastWorkAt: now }), ['cuts an interval'])
})

test('PendingTimers: an interval does not seem to have fired if the kid is preempted', async (t) => {
  const { keep, list } = watchTimers(t)
  keep(setInterval(() => {}, hourMs))
  const now = performance.now.bind(performance)
  const scope = { ...anyTime, lastClientAt: now(), flushGraceMs: 2 * hourMs }
  const clock = t.capture(performance, 'now', () => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
    return now()
  })
  const pending = list(scope)
  clock.restore()
  t.strictSame(pending, ['awaits an interval'])
})

test('PendingTimers: a timer like one from the startup is a loop unless a request may have set it', async (t) => {
  const { pending, keep, list } = watchTimers(t)
  const renew = () => keep(setTimeout(() => 'tick', hourMs))
  const first = renew()
  pending.markAsBackgroundWork()
  clearTimeout(first)
  const before = performance.now()
  renew()
  const now = performance.now()
  const [work, loop] = ['awaits a timer', 'cuts a timer from the startup']
  const dropped = 'cuts a timer of 60 min for an anonymous function'
  const byDefault = { awaitsLongTimers: false, lastClientAt: now }
  const flush = { flushGraceMs: 2 * hourMs }
  // biome-ignore format: one per line
  for (const [title, scope, history, expected] of [
    ['no client', {}, {}, loop],
    ['soon after a client', { lastClientAt: now - 2_000 }, {}, work],
    ['long after a client', { lastClientAt: before - 6_000 }, {}, loop],
    ['due too late', { lastClientAt: now, timersDeadline: now }, {}, loop],
    ["during a request's work", {}, { lastRequestWorkAt: now }, work],
    ['during other work', {}, { lastWorkAt: now }, loop],
    ['before the drain, and due soon', { ...flush, timersDeadline: now }, { firstPollAt: now }, 'awaits a timer from the startup'],
    ['before the drain, and due in time', { flushGraceMs: 1 }, { firstPollAt: now }, 'awaits a timer from the startup'],
    ['before the drain, with a listener', {}, { firstPollAt: now }, loop],
    ['during the drain', flush, { firstPollAt: before - 6_000 }, loop],
    ['after the signal', afterSignal, {}, work],
    ['a long delay', { ...byDefault, flushGraceMs: 3_000 }, { firstPollAt: now }, dropped],
    ['a long delay, but due within the grace', { ...byDefault, ...flush }, { firstPollAt: now }, work],
    ['a long delay, and due too late anyway', { ...byDefault, timersDeadline: now }, {}, loop],
  ] as const)
    t.strictSame(list({ ...anyTime, ...scope }, history), [expected], title)
})

test("PendingTimers: a library's phrase in an app's timer does not hide it", async (t) => {
  const { keep, count } = watchTimers(t)
  const phrases = ['remove idle clients', 'no namespace joined yet', 'ping timeout']
  for (const phrase of phrases)
    keep(setTimeout(new Function(`console.log('${phrase}') // ${phrase}`) as () => void, hourMs))
  t.equal(count(), phrases.length)
})

test('PendingTimers: a long wait is not dropped for sharing its helper with a quick loop', async (t) => {
  const { pending, keep, list } = watchTimers(t)
  const sleep = (ms: number) => keep(setTimeout(() => 'resolve', ms))
  sleep(1_000)
  pending.markAsBackgroundWork()
  sleep(15_000)
  t.match(list({ ...anyTime, awaitsLongTimers: false, lastClientAt: performance.now() }), [
    /2 timers/,
  ])
})

test("PendingTimers: whole seconds under 30 s are not taken for a scheduler's delay", async (t) => {
  const { pending, keep, list } = watchTimers(t)
  const sleep = (ms: number) => keep(setTimeout(() => 'resolve', ms))
  const reload = { ...anyTime, awaitsLongTimers: false, lastClientAt: never }
  const stop = { ...reload, timersDeadline: 0 }
  const [awaited, warned] = [/^awaits a timer$/, /^cuts a timer$/]
  const [dropped, loop] = [/^cuts a timer of/, /^cuts a timer from the startup$/]
  for (const [title, startupMs, delayMs, scope, expected] of [
    ['a debounce', 15_000, 15_000, reload, awaited],
    ['a wait beside a daily loop', 86_400_000, 29_000, reload, awaited],
    ['a wait beside an imminent job', 12_345, 15_000, reload, awaited],
    ['a random wait beside a polling loop', 15_000, 17_654, reload, awaited],
    ['a computed delay', 14_999, 14_999, reload, dropped],
    ["croner's wakeup", 30_000, 30_000, reload, dropped],
    ['a debounce in a stop', 11_000, 11_000, stop, warned],
    ["MongoDB's heartbeat in a stop", 10_000, 10_000, stop, loop],
    ['a polling loop on a quiet site', 15_000, 15_000, { ...stop, lastClientAt: -never }, loop],
  ] as const) {
    const first = sleep(startupMs)
    pending.markAsBackgroundWork()
    clearTimeout(first)
    const timer = sleep(delayMs)
    t.match(list(scope).join(), expected, title)
    clearTimeout(timer)
  }
})

test('PendingTimers: a wrapper around every callback does not make all timers look alike', async (t) => {
  const { pending, keep, list } = watchTimers(t)
  const wrapping = (callback: () => void, ms: number) => timers.setTimeout(() => callback(), ms)
  const { restore } = t.capture(globalThis, 'setTimeout', wrapping)
  keep(setTimeout(() => 'cron job', 2 * hourMs))
  pending.markAsBackgroundWork()
  keep(setTimeout(() => 'mail', hourMs))
  const listed = list()
  restore()
  t.strictSame(listed, ['awaits a timer', 'cuts a timer from the startup'])
})

test("PendingTimers: a timer of the SIGTERM listener is not a request's work", async (t) => {
  const { pending, keep, count } = watchTimers(t)
  const start = () => keep(setTimeout(() => {}, hourMs))
  start()
  pending.beforeListeners()
  start()
  pending.afterListeners()
  t.strictSame([count(), count(afterSignal)], [1, 2])
})

test('PendingTimers: without an inspector, counts the timers beyond those of the startup', async (t) => {
  const { pending, keep, list } = watchTimers(t, new PendingTimers(() => undefined))
  keep(setInterval(() => {}, hourMs))
  pending.markAsBackgroundWork()
  keep(setTimeout(() => {}, hourMs))
  t.strictSame(list(), ['awaits a timer', 'cuts a timer from the startup'])
})

test('countLoopRequests: counts jobs in the thread pool, but no stalled write', async (t) => {
  const { client } = await (await listen(t, { port: 0, host: '127.0.0.1' }))()
  client.write(Buffer.alloc(2 ** 25))
  await waitUntil(() => countLoopRequests()[0] === 0, 'earlier requests to end')
  gzip('a', () => {})
  t.strictSame(countLoopRequests(), [1, 0])
})

test("WorkerThreads: awaits a ref'd worker like a timer", async (t) => {
  restoreSubscriptions(t)
  const workers = new WorkerThreads()
  const start = () =>
    new Worker('setInterval(() => {}, 1_000)', { eval: true, execArgv: [], env: {} })
  const started = [start()]
  workers.markAsBackgroundWork()
  started.push(start(), start())
  started[2]?.unref()
  const flags = () =>
    workers.listPending(anyTime).map((each) => [each.isBackground, each.isDueAfterDeadline])
  t.strictSame(flags(), [
    [true, true],
    [false, false],
  ])
  await Promise.all(started.map((worker) => worker.terminate()))
  t.strictSame(flags(), [])
})

test("PendingTimers: ignores Socket.IO's own timers, but not those of its event listeners", async (t) => {
  const server = createHttpServer()
  const io = new Server(server, { serveClient: false, pingInterval: hourMs })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { keep, count } = watchTimers(t)
  t.teardown(() => io.close())
  const { port } = server.address() as AddressInfo
  const connected = once(io.engine, 'connection')
  const url = `http://127.0.0.1:${port}/socket.io/?EIO=4&transport=polling`
  await text((await once(get(url, { agent: false }), 'response'))[0])
  const [client] = await connected
  client.resetPingTimeout()
  client.pingIntervalTimer.refresh()
  // Between two polls, Engine.IO waits for another one to deliver its close packet.
  client.transport.close()
  t.equal(count(afterSignal), 0)
  client.once('heartbeat', () => keep(setTimeout(() => {}, hourMs)))
  client.onPacket({ type: 'pong' })
  t.equal(count(), 1)
})

test('findReferencedHandles: follows ref() and unref() of TCP and TLS sockets', async (t) => {
  const { client } = await (await listen(t, { port: 0, host: '127.0.0.1' }))()
  const secure = connectTls({ port: client.remotePort as number, host: '127.0.0.1' })
  await once(
    secure.on('error', () => {}),
    'connect',
  )
  const isUnreferenced = (socket: Socket) => !findReferencedHandles().has(socket)
  for (const socket of [client, secure])
    t.strictSame([isUnreferenced(socket.unref()), isUnreferenced(socket.ref())], [true, false])
  secure.destroy()
})

/** Starts a server, and returns a function that opens a connection and resolves with both ends. */
async function listen(t: Test, options: ListenOptions) {
  const server = createServer().listen(options)
  await once(server, 'listening')
  server.on('connection', (peer) => t.teardown(() => void peer.destroy()))
  t.teardown(() => void server.close())
  const address = server.address()
  return async () => {
    const client =
      typeof address === 'string'
        ? new Socket().connect(address)
        : connect((address as AddressInfo).port, '127.0.0.1')
    const [[peer]] = await Promise.all([once(server, 'connection'), once(client, 'connect')])
    for (const end of [client, peer]) end.on('error', () => {})
    t.teardown(() => void client.destroy())
    return { client, peer: peer as Socket }
  }
}

const sendTo = (socket: Socket) => new Promise((resolve) => socket.write('a', resolve))

test('OutboundSockets: a Unix socket counts as pending work from a write until the response', async (t) => {
  restoreProperties(t, Socket.prototype)
  const sockets = new OutboundSockets()
  const awaitedPaths = () =>
    sockets
      .socketsAwaitingResponse(false, findReferencedHandles())
      .flatMap((each) => sockets.pathOf(each) ?? [])
  const path = `${shortTempDirectory(t)}/s`
  const open = await listen(t, { path })
  const [{ client, peer }, subscription] = [await open(), await open()]
  await sendTo(subscription.client.resume())
  sockets.markAsBackgroundWork()
  await sendTo(client)
  t.strictSame(awaitedPaths(), [], 'a socket without a reader expects nothing')
  client.resume()
  t.strictSame(awaitedPaths(), [path])
  await Promise.all([sendTo(peer), once(client, 'data')])
  t.strictSame(awaitedPaths(), [])
  client.cork()
  client.write('a')
  t.strictSame(awaitedPaths(), [path], 'unsent data is work too')
  client.unref()
  t.strictSame(awaitedPaths(), [])
  client.ref().destroy()
  t.strictSame(awaitedPaths(), [])
  await once(client.unref(), 'close')
  t.equal(sockets.allSockets.length, 1)
  const tcp = await (await listen(t, { port: 0, host: '127.0.0.1' }))()
  await sendTo(tcp.client.resume())
  t.strictSame(awaitedPaths(), [])
})

test('OutboundSockets: a TCP socket counts as pending work for 3 s after an unanswered write', async (t) => {
  restoreProperties(t, Socket.prototype)
  const sockets = new OutboundSockets()
  const { client, peer } = await (await listen(t, { port: 0, host: '127.0.0.1' }))()
  const clock = new FakeClock(t)
  const counts: number[] = []
  const count = () =>
    counts.push(sockets.socketsAwaitingResponse(false, findReferencedHandles()).length)
  await sendTo(client.resume())
  count()
  await Promise.all([sendTo(peer), once(client, 'data')])
  count()
  await sendTo(client)
  for (const ms of [2_999, 1]) {
    clock.advance(ms)
    count()
  }
  t.strictSame(counts, [1, 0, 1, 0])

  const { _write, remotePort } = client
  await once(client.destroy(), 'close')
  await once(client.connect(remotePort as number, '127.0.0.1'), 'connect')
  await sendTo(client.resume())
  t.equal(
    sockets.socketsAwaitingResponse(false, findReferencedHandles()).length,
    1,
    'also after a reconnect',
  )
  t.equal(client._write, _write, 'which adds no further wrapper')
})

test('OutboundSockets: the blocking pop of a queue worker is background work', async (t) => {
  restoreProperties(t, Socket.prototype)
  const sockets = new OutboundSockets()
  const { client } = await (await listen(t, { path: `${shortTempDirectory(t)}/s` }))()
  const counts: number[] = []
  for (const command of ['blpop', 'bzpopmin', 'set', 'BRPOPLPUSH', 'bitcount']) {
    const text = `*2\r\n$${command.length}\r\n${command}\r\n$5\r\nbrpop\r\n`
    await new Promise((resolve) => client.resume().write(text, resolve))
    counts.push(sockets.socketsAwaitingResponse(false, findReferencedHandles()).length)
  }
  t.strictSame(counts, [1, 0, 1, 0, 1])
})

test('OutboundSockets: only the Redis keys that are awaited when the kid comes up are queues', async (t) => {
  restoreProperties(t, Socket.prototype)
  const sockets = new OutboundSockets()
  const open = await listen(t, { path: `${shortTempDirectory(t)}/s` })
  const isQueue = async ({ client }: { client: Socket }, key: string) => {
    const text = `*3\r\n$5\r\nblpop\r\n$1\r\n${key}\r\n$1\r\n0\r\n`
    client.resume().cork()
    client.write('*1\r\n$4\r\nping\r\n')
    await new Promise((resolve) => {
      client.write(text, resolve)
      client.uncork()
    })
    return sockets.socketsAwaitingJobs.includes(client)
  }
  const [consumer, unused, idle] = [await open(), await open(), await open()]
  await Promise.all([sendTo(idle.peer), once(idle.client, 'data')])
  await isQueue(consumer, 'a')
  const migration = await open()
  await isQueue(migration, 'l')
  migration.client.write('*3\r\n$5\r\nrpush\r\n$1\r\nl\r\n$1\r\n1\r\n')
  const locker = await open()
  await isQueue(locker, 'm')
  await Promise.all([sendTo(locker.peer), once(locker.client, 'data')])
  const opening = open()
  new FakeClock(t)
  sockets.markAsBackgroundWork()
  const connecting = await opening
  t.notOk(await isQueue(locker, 'm'), 'a lock that the startup got on a connection of its own')
  t.ok(sockets.socketsAwaitingJobs.includes(consumer.client))
  t.notOk(await isQueue(await open(), 'l'), 'a lock that the startup has released')
  t.ok(await isQueue(connecting, 'b'), 'a consumer that was still connecting')
  t.notOk(await isQueue(await open(), 'a'), 'on another connection, the key may be a lock')
  for (const each of [consumer, connecting, unused, idle, await open()])
    t.notOk(await isQueue(each, 'r'), "a request's result")
})

test('OutboundSockets: a queue worker is busy unless it waits in its blocking pop', async (t) => {
  restoreProperties(t, Socket.prototype)
  const sockets = new OutboundSockets()
  const { client, peer } = await (await listen(t, { path: `${shortTempDirectory(t)}/s` }))()
  const states: boolean[] = []
  for (const command of [
    'client setname bull:cQ==:qe',
    'client setname bull:cQ==',
    'info',
    'bzpopmin key',
  ]) {
    const words = command.split(' ').map((word) => `$${word.length}\r\n${word}\r\n`)
    const text = `*${words.length}\r\n${words.join('')}`
    await new Promise((resolve) => client.resume().write(text, resolve))
    states.push(sockets.hasBusyQueueWorker)
  }
  await Promise.all([sendTo(peer), once(client, 'data')])
  t.strictSame([...states, sockets.hasBusyQueueWorker], [false, true, true, false, true])
})

test('OutboundSockets: a new connection counts as pending work until its greeting, for 3 s', async (t) => {
  restoreProperties(t, Socket.prototype)
  const sockets = new OutboundSockets()
  const open = await listen(t, { port: 0, host: '127.0.0.1' })
  const [greeted, unused] = [await open(), await open()]
  for (const { client } of [greeted, unused]) client.resume()
  const count = () => sockets.socketsAwaitingResponse(false, findReferencedHandles()).length
  const counts = [count()]
  await Promise.all([sendTo(greeted.peer), once(greeted.client, 'data')])
  counts.push(count())
  const later = performance.now() + 3_000
  t.capture(performance, 'now', () => later)
  t.strictSame([...counts, count()], [2, 1, 0])
})

test('findConnectionsAwaitingResponse: lists a connection with an unanswered write until its peer closes', {
  skip: !hasFacility('tcpInfo') && 'needs TCP_INFO',
}, async (t) => {
  const { client, peer } = await (await listen(t, { port: 0, host: '127.0.0.1' }))()
  const { localPort, remotePort } = client
  const find = (port: number | undefined) =>
    findConnectionsAwaitingResponse()
      .filter((each) => each.localPort === port)
      .map(({ fd, ...addresses }) => addresses)
  client.write('a')
  t.strictSame(find(localPort), [{ localPort, remoteHost: '127.0.0.1', remotePort }])
  const restoreCalls = fakeCalls(t, { getSocketName: failsWith('EBADF') })
  t.strictSame(find(localPort), [], 'another thread has closed it meanwhile')
  restoreCalls()
  peer.resume().end()
  await once(client.resume(), 'end')
  t.strictSame(find(localPort), [], 'a peer that has closed will not respond')
})

test('OutboundRequests: a request counts as pending work until its end, error or close', async (t) => {
  restoreSubscriptions(t)
  const requests = new OutboundRequests()
  const socket = { localPort: 1, remoteAddress: '::1', remotePort: 2 }
  const start = (name: string, fields: object = {}) => {
    const request = Object.assign(new EventEmitter(), { socket }, fields)
    channel(name).publish({ request, socket: request.socket })
    return request
  }
  const [http, undici] = ['http.client.request.start', 'undici:client:sendHeaders']
  for (const [first, last] of [
    [http, 'close'],
    [undici, 'undici:request:trailers'],
    [undici, 'undici:request:error'],
  ] as const) {
    const request = start(first)
    t.strictSame(requests.socketsAwaitingResponse([], false), [socket], first)
    if (last === 'close') request.emit('close')
    else channel(last).publish({ request })
    t.strictSame(requests.socketsAwaitingResponse([], false), [], last)
  }
  start(http, { socket: null })
  start(undici, { upgrade: 'websocket' })
  t.strictSame(
    requests.socketsAwaitingResponse([], false),
    [],
    'upgrades and requests without a socket do not count',
  )
  start(undici, { socket: { readableLength: 1 } })
  start(http, { res: { complete: true } })
  t.strictSame(
    requests.socketsAwaitingResponse([], false),
    [],
    'nor do responses that nobody reads',
  )
  start(undici)
  requests.markAsBackgroundWork([])
  t.strictSame(
    [requests.socketsAwaitingResponse([], false), requests.socketsAwaitingResponse([], true)],
    [[], [socket]],
  )
})

test('OutboundRequests: an HTTP/2 request counts as pending work until its response has ended', async (t) => {
  restoreSubscriptions(t)
  const requests = new OutboundRequests()
  const server = createHttp2Server().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const session = connectHttp2(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  t.teardown(() => void server.close(void session.destroy()))
  const [, socket] = await once(session, 'connect')
  const count = () => requests.socketsAwaitingResponse([socket], false).length
  const counts = [count()]
  const request = session.request().resume()
  const [, response] = await once(server, 'request')
  response.write('first part')
  await once(request, 'data')
  counts.push(count())
  response.end()
  await once(request, 'close')
  t.strictSame([...counts, count()], [0, 1, 0])
})

test("ChildProcesses: lists running, ref'd children, but no cluster workers", async (t) => {
  restoreSubscriptions(t)
  restoreProperties(t, cluster, ['workers'])
  const children = new ChildProcesses()
  const start = () => {
    const child = spawn('cat', { stdio: ['pipe', 'ignore', 'ignore'] })
    const closed = once(child, 'close')
    t.teardown(async () => {
      child.ref()
      child.stdin.destroy()
      await closed
    })
    return child
  }
  start()
  await nextTurn()
  children.markAsBackgroundWork()
  Reflect.set(cluster, 'workers', { 1: { process: start() } })
  start().unref()
  spawn('/nonexistent').on('error', () => {})
  const child = start()
  await new Promise((resolve) => process.nextTick(resolve))
  t.match(children.listPending(anyTime, findReferencedHandles()), [
    { isBackground: true, isDueAfterDeadline: true },
    { description: 'the child process cat', isDueAfterDeadline: false },
  ])
  t.match(
    children.listPending({ ...anyTime, childrenStartedSince: never }, findReferencedHandles()),
    [{ isBackground: true }, { isBackground: false, isDueAfterDeadline: true }],
  )
  t.strictSame(
    [anyTime, afterSignal].map(
      (scope) =>
        children.listPending(scope, findReferencedHandles()).filter((each) => !each.isBackground)
          .length,
    ),
    [1, 2],
  )
  child.stdin.end()
  await once(child, 'close')
  t.equal(children.listPending(anyTime, findReferencedHandles()).length, 1)
})

test('ChildProcesses: forgets a child that has exited while its output stays open', async (t) => {
  restoreSubscriptions(t)
  const children = new ChildProcesses()
  const child = Object.assign(new EventEmitter(), { pid: 1, spawnfile: 'sh', exitCode: 0 })
  channel('child_process').publish({ process: child })
  await nextTurn()
  child.emit('exit')
  t.equal(
    children.listPending(anyTime, findReferencedHandles()).length,
    1,
    'its output may still arrive',
  )
  await waitUntil(
    () => children.listPending(anyTime, findReferencedHandles()).length === 0,
    'the end of the grace period',
  )
})

test('pending work: ends even if the app has removed all listeners', async (t) => {
  restoreSubscriptions(t)
  restoreProperties(t, Socket.prototype, ['connect'])
  const [children, workers] = [new ChildProcesses(), new WorkerThreads()]
  const [sockets, requests] = [new OutboundSockets(), new OutboundRequests()]
  const socketPath = `${shortTempDirectory(t)}/s`
  const server = createHttpServer().listen(socketPath)
  t.teardown(() => new Promise((resolve) => server.close(resolve)))
  const child = spawn('sleep', ['60'], { stdio: 'ignore' })
  const worker = new Worker('setInterval(() => {}, 1_000)', { eval: true, execArgv: [], env: {} })
  const request = get({ socketPath, agent: false })
  await once(server, 'request')
  const counts = () =>
    [
      children.listPending(anyTime, findReferencedHandles()),
      workers.listPending(anyTime),
      sockets.allSockets,
      requests.socketsAwaitingResponse([], true),
    ].map(({ length }) => length)
  t.strictSame(counts(), [1, 1, 1, 1])
  child.removeAllListeners().kill()
  request.removeAllListeners().socket?.removeAllListeners().destroy()
  await Promise.all([once(child, 'exit'), worker.removeAllListeners().terminate()])
  t.strictSame(counts(), [0, 0, 0, 0])
})

test('LiveMap: drops ended entries as it grows, with few checks and without being read', async (t) => {
  let checks = 0
  const map = new LiveMap<number, boolean>((_, hasEnded) => ++checks > 0 && hasEnded)
  for (let key = 0; key < 10_000; key++) map.set(key, key % 10 !== 0)
  t.strictSame([map.get(5_000), map.get(5_001)], [false, undefined])
  t.ok(checks <= 20_000, `${checks} checks`)
  t.equal(map.list().length, 1_000)
})

test('PendingWork: a drain awaits the save and the flush that follow the work of a surplus kid', async (t) => {
  restoreProperties(t, Socket.prototype)
  restoreSubscriptions(t)
  const { keep, signal } = watchTimers(t)
  const createWork = () =>
    new PendingWork({ handleDependencies: { signal } } as never, () => new Set())
  const scheduleSave = () => keep(setTimeout(() => 'save', hourMs))
  const firstSave = scheduleSave()
  const [declined, neverAsked] = [createWork(), createWork()]
  for (const work of [declined, neverAsked]) work.onKidUp()
  clearTimeout(firstSave)

  const job = keep(setTimeout(() => 'job', hourMs / 2))
  t.ok(await declined.isWorking())
  clearTimeout(job)
  scheduleSave()
  keep(setInterval(() => {}, hourMs))

  const listAwaited = async (work: PendingWork, flushGraceMs: number) => {
    const scope = { ...anyTime, lastClientAt: performance.now() - 60_000, flushGraceMs }
    const pending = await work.poll(() => nextTurn(), scope)
    return pending
      .filter((each) => !each.isDueAfterDeadline && /timer|interval/.test(each.description))
      .map(({ description }) => description)
      .sort()
  }
  t.strictSame(await listAwaited(neverAsked, 0), [])
  t.strictSame(await listAwaited(declined, 2 * hourMs), ['a timer', 'an interval'])
})

test("withPendingWork: a poll does not list the process's handles for each awaited response", async (t) => {
  restoreProperties(t, Socket.prototype)
  restoreSubscriptions(t)
  const { signal } = watchTimers(t)
  const startupInfo = { settings: {}, listeners: [] }
  const kid = { isUp: true, startupInfo, handleDependencies: { signal } }
  const service = await withPendingWork(kid as never, async () => ({ serve: () => ({}) as never }))
  const open = await listen(t, { host: '127.0.0.1', port: 0 })
  const count = 20
  for (let i = 0; i < count; i++) await sendTo((await open()).client)

  const getHandles = Reflect.get(process, '_getActiveHandles')
  let calls = 0
  t.teardown(() => void Reflect.set(process, '_getActiveHandles', getHandles))
  Reflect.set(process, '_getActiveHandles', () => ++calls && getHandles.call(process))
  const pending = service.pendingWork?.(false)?.peek?.(anyTime) ?? []
  t.equal(pending.filter(({ description }) => /^a response/.test(description)).length, count)
  t.ok(calls < count, `${calls} calls`)
})
