/** Which timers, sockets, requests and child processes a draining program waits for. */

import { spawn } from 'node:child_process'
import cluster from 'node:cluster'
import { channel } from 'node:diagnostics_channel'
import { EventEmitter, once } from 'node:events'
import { type AddressInfo, connect, createServer, type ListenOptions, Socket } from 'node:net'
import timers from 'node:timers'
import timerPromises, { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { watchConnects } from '../../../../src/features/programs/kid/job.js'
import { ChildProcesses } from '../../../../src/features/programs/kid/pending-work/child-processes.js'
import {
  isUnreferenced,
  watchRefs,
} from '../../../../src/features/programs/kid/pending-work/refs.js'
import { OutboundRequests } from '../../../../src/features/programs/kid/pending-work/requests.js'
import { OutboundSockets } from '../../../../src/features/programs/kid/pending-work/sockets.js'
import { PendingTimers } from '../../../../src/features/programs/kid/pending-work/timers.js'
import { findAwaitedConnections } from '../../../../src/features/programs/system/awaited-responses.js'
import { hasFacility } from '../../../../src/system/facilities.js'
import { shortTempDirectory } from '../../../harness/addresses.js'
import { FakeClock } from '../../../harness/fake-clock.js'
import { waitUntil } from '../../../harness/processes.js'
import { restoreProperties, restoreSubscriptions } from './restore-globals.js'

const never = Number.POSITIVE_INFINITY
/** No other timer of this process has such a delay, and no test lasts that long. */
const hourMs = 3_600_001

function watchTimers(t: Test) {
  for (const owner of [globalThis, timers, timerPromises])
    restoreProperties(t, owner, ['setTimeout'])
  restoreProperties(t, Object.getPrototypeOf(timerPromises.scheduler))
  const started: NodeJS.Timeout[] = []
  const controller = new AbortController()
  t.teardown(() => {
    for (const timer of started) clearTimeout(timer)
    controller.abort()
  })
  const start = (callback: () => unknown, delayMs = hourMs) => {
    started.push(setTimeout(callback, delayMs))
    return started.at(-1) as NodeJS.Timeout
  }
  return { pending: new PendingTimers(), start, signal: controller.signal }
}

t.test("PendingTimers: counts ref'd one-shot timers that are due in time", async (t) => {
  const { pending, start } = watchTimers(t)
  start(() => 'soon')
  start(() => 'heartbeat')
  start(() => 'later', 3 * hourMs)
  start(() => "unref'd").unref()
  clearTimeout(start(() => 'cleared'))
  const interval = setInterval(() => {}, hourMs)
  const counts = [0, 2 * hourMs, never].map((withinMs) => pending.count(withinMs, 10))
  counts.push(pending.count(never, 1), pending.count(never, 10, /heartbeat/))
  clearInterval(interval)
  t.strictSame(counts, [0, 2, 3, 1, 2])
})

t.test('PendingTimers: finds every form of timer, among many expired delays', async (t) => {
  const { pending, start, signal } = watchTimers(t)
  sleep(hourMs + 1, undefined, { signal }).catch(() => {})
  timerPromises.scheduler.wait(hourMs + 2, { signal }).catch(() => {})
  const timer = timers.setTimeout(() => {}, hourMs + 3)
  for (let delayMs = 1; delayMs < 600; delayMs++)
    clearTimeout(start(() => {}, 2 * hourMs + delayMs))
  const count = pending.count(never, 10)
  clearTimeout(timer)
  t.equal(count, 3)
  t.equal(setTimeout, timers.setTimeout)
  t.equal(await promisify(setTimeout)(1, 'value'), 'value')
})

t.test('PendingTimers: ignores as many timers of a background loop as it had', async (t) => {
  const { pending, start, signal } = watchTimers(t)
  const poll = () => 'poll'
  const startSleep = (delayMs: number) => sleep(delayMs, undefined, { signal }).catch(() => {})
  const first = start(poll)
  void new Promise((resolve) => start(resolve as () => void))
  pending.markBackground()
  clearTimeout(first)
  const counts = [
    () => start(poll, 2 * hourMs),
    () => start(poll),
    () => start(() => 'other'),
    () => startSleep(3 * hourMs),
  ].map((startTimer) => startTimer() && pending.count(never, 10))
  t.strictSame(counts, [0, 1, 2, 3])
})

t.test('watchRefs: follows the last call, and still calls the original', async (t) => {
  const handle = { ref: () => 'ref', unref: () => 'unref' }
  watchRefs(handle)
  t.equal(isUnreferenced(handle), false)
  t.strictSame([handle.unref(), isUnreferenced(handle)], ['unref', true])
  t.strictSame([handle.ref(), isUnreferenced(handle)], ['ref', false])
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

t.test('OutboundSockets: a Unix socket is awaited from a write until its response', async (t) => {
  restoreProperties(t, Socket.prototype)
  const sockets = new OutboundSockets()
  const path = `${shortTempDirectory(t)}/s`
  const open = await listen(t, { path })
  const [{ client, peer }, subscription] = [await open(), await open()]
  await sendTo(subscription.client.resume())
  sockets.markBackground()
  await sendTo(client)
  t.strictSame(sockets.awaitedPaths, [], 'a socket without a reader expects nothing')
  client.resume()
  t.strictSame(sockets.awaitedPaths, [path])
  await Promise.all([sendTo(peer), once(client, 'data')])
  t.strictSame(sockets.awaitedPaths, [])
  client.cork()
  client.write('a')
  t.strictSame(sockets.awaitedPaths, [path], 'unsent data is work too')
  client.unref()
  t.strictSame([sockets.awaitedPaths, sockets.unreferenced.length], [[], 1])
  client.ref().destroy()
  t.strictSame(sockets.awaitedPaths, [])
  await once(client.unref(), 'close')
  t.equal(sockets.unreferenced.length, 0)
  const tcp = await (await listen(t, { port: 0, host: '127.0.0.1' }))()
  await sendTo(tcp.client.resume())
  t.strictSame(sockets.awaitedPaths, [])
})

t.test('OutboundSockets: a TCP socket is awaited for 3 s after an unanswered write', async (t) => {
  restoreProperties(t, Socket.prototype)
  const sockets = new OutboundSockets()
  const { client, peer } = await (await listen(t, { port: 0, host: '127.0.0.1' }))()
  const clock = new FakeClock(t)
  const counts: number[] = []
  const count = () => counts.push(sockets.recentlyAwaited.length)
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
  t.equal(sockets.recentlyAwaited.length, 1, 'also after a reconnect')
  t.equal(client._write, _write, 'which adds no further wrapper')
})

t.test(
  'findAwaitedConnections: has a request until its peer has closed',
  { skip: !hasFacility('tcpInfo') && 'needs TCP_INFO' },
  async (t) => {
    const { client, peer } = await (await listen(t, { port: 0, host: '127.0.0.1' }))()
    const { localPort, remotePort } = client
    const find = (port: number | undefined) =>
      findAwaitedConnections().filter((each) => each.localPort === port)
    client.write('a')
    t.strictSame(find(localPort), [{ localPort, remoteHost: '127.0.0.1', remotePort }])
    peer.resume().end()
    await once(client.resume(), 'end')
    t.strictSame(find(localPort), [], 'a peer that has closed will not respond')
  },
)

t.test('OutboundRequests: a request is awaited until its response, error or close', async (t) => {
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
    [http, 'http.client.response.finish'],
    [http, 'close'],
    [undici, 'undici:request:headers'],
    [undici, 'undici:request:error'],
  ] as const) {
    const request = start(first)
    t.strictSame(requests.awaited, [socket], first)
    if (last === 'close') request.emit('close')
    else channel(last).publish({ request })
    t.strictSame(requests.awaited, [], last)
  }
  start(http, { socket: null })
  start(undici, { upgrade: 'websocket' })
  t.strictSame(requests.awaited, [], 'upgrades and requests without a socket do not count')
})

t.test("ChildProcesses: lists running, ref'd children, but no cluster workers", async (t) => {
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
  children.markBackground()
  Reflect.set(cluster, 'workers', { 1: { process: start() } })
  start().unref()
  spawn('/nonexistent').on('error', () => {})
  const child = start()
  await new Promise((resolve) => process.nextTick(resolve))
  t.strictSame(children.startedSince(0), ['cat'])
  t.strictSame(children.startedSince(performance.now() + 1), [])
  child.stdin.end()
  await once(child, 'close')
  t.strictSame(children.startedSince(0), [])
})

t.test('ChildProcesses: forgets a child that has exited while its output stays open', async (t) => {
  restoreSubscriptions(t)
  const children = new ChildProcesses()
  const child = Object.assign(new EventEmitter(), { pid: 1, spawnfile: 'sh', ref() {}, unref() {} })
  channel('child_process').publish({ process: child })
  await nextTurn()
  child.emit('exit')
  t.strictSame(children.startedSince(0), ['sh'], 'its output may still arrive')
  await waitUntil(() => children.startedSince(0).length === 0, 'the end of the grace period')
})

t.test('watchConnects: reports a connection that is pending or has failed', async (t) => {
  const directory = shortTempDirectory(t)
  const open = await listen(t, { path: `${directory}/s` })
  const afterFailure = watchConnects()
  await once(connect(`${directory}/missing`), 'error')
  await nextTurn()
  t.equal(afterFailure(), true)
  const [whilePending, afterSuccess] = [watchConnects(), watchConnects()]
  const connecting = open()
  t.equal(whilePending(), true)
  await connecting
  const socket = connect(`${directory}/s`)
  await once(socket, 'connect')
  await nextTurn()
  t.equal(afterSuccess(), false)
  socket.destroy()
})
