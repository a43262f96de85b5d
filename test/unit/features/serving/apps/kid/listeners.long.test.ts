/** How a kid gets listeners for a program's servers, and what those servers then report. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { type AddressInfo, connect, Server, Socket } from 'node:net'
import { resolve } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Test, test } from 'tap'
import { publishSocketDiagnostics } from '../../../../../../src/features/serving/apps/kid/diagnostics-channels.js'
import {
  DynamicListeners,
  PortProbes,
} from '../../../../../../src/features/serving/apps/kid/dynamic-listeners.js'
import { parseListenArguments } from '../../../../../../src/features/serving/apps/kid/listen-arguments.js'
import {
  hasBetterClaim,
  type ListenerAddress,
  type ListenerClaims,
  noListenerClaims,
  StaticListeners,
} from '../../../../../../src/features/serving/apps/kid/listener-claims.js'
import { ServerInterceptor } from '../../../../../../src/features/serving/apps/kid/servers.js'
import type { ListenerReply } from '../../../../../../src/features/serving/apps/listen-requests.js'
import { parseListenAddress } from '../../../../../../src/options/listen-address.js'
import {
  close,
  openPipe,
  read,
  setNonBlocking,
  write,
} from '../../../../../../src/system/descriptors.js'
import { closeListener, type Listener } from '../../../../../../src/system/sockets/listeners.js'
import { openListeners } from '../../../../../../src/system/sockets/open-listeners.js'
import { describeDescriptor } from '../../../../../../src/system/sockets/socket-name.js'
import { restoreProperties } from './restore-globals.js'

const host = '127.0.0.1'

test('parseListenArguments: handles null, numeric strings, out-of-range ports and mixed options', async (t) => {
  const { signal } = new AbortController()
  const parse = (...args: unknown[]) => parseListenArguments(args)
  t.strictSame(
    [parse(null), parse('0'), parse(65_535)],
    [{ port: 0 }, { port: 0 }, { port: 65_535 }],
  )
  t.strictSame(
    [
      parse(-1),
      parse(65_536),
      parse(' '),
      parse({ port: 1, handle: {} }),
      parse({ path: 1 }),
    ].filter(Boolean),
    [],
  )
  t.strictSame(parse(1, undefined, host), { port: 1, host })
  t.strictSame(parse('/a', host), { path: '/a' })
  for (const [options, target] of [
    [{ port: 1, path: '/a', host: null }, { port: 1 }],
    [
      { path: '/a', signal },
      { path: '/a', signal },
    ],
  ])
    t.strictSame(parse(options), { ...target, options })
})

test('StaticListeners: reports an address as missing until listen() claims its port or path', async (t) => {
  const claims = new StaticListeners([
    { number: 0, host, port: 80 },
    { number: 1, host: '::1', port: 80 },
    { number: 2, path: '/a' },
    { number: 3, path: '/b' },
  ])
  const claimed = claims.claimListeners({ port: 80, host }) as ListenerAddress[]
  claims.claimListeners({ path: '/b' })
  t.strictSame(claims.missingAddresses, ['/a'])
  claims.releaseListeners(claimed)
  t.strictSame(claims.missingAddresses.sort(), ['/a', 'port 80', 'port 80'])
})

/** `DynamicListeners` with listener 0 inherited and a spare for listener 1. */
async function createDynamic(t: Test, changes: object = {}, isKidUp = false) {
  restoreProperties(t, Socket.prototype)
  restoreProperties(t, process.env, ['LISTEN_FDS', 'LISTEN_PID', 'LISTEN_FDNAMES'])
  const open = async () =>
    (await openListeners([parseListenAddress(`${host}:0`)], 8, []))[0] as Listener
  const [inherited, spare] = [await open(), await open()]
  const [requests, replies] = [openPipe(), openPipe()]
  setNonBlocking(requests.readFd, true)
  t.teardown(() => {
    for (const listener of [inherited, spare]) closeListener(listener)
    for (const fd of [requests, replies].flatMap(Object.values)) close(fd)
  })
  const address = describeDescriptor(inherited.fd)
  const listeners = [{ number: 0, name: 'a:b', fd: inherited.fd, address }]
  const pipes = [requests.writeFd, replies.readFd] as const
  const settings = {
    pipes,
    unboundSocketFds: { 7: spare.fd },
    expectedListeners: [0],
    activatedCount: 0,
    ...changes,
  }
  const claims = new DynamicListeners(
    settings,
    listeners,
    () => isKidUp,
    () => false,
  )
  /** Runs `action` with the parent's reply already in the pipe. */
  const exchange = (
    action: () => unknown,
    reply: ListenerReply = { type: 'failed', code: 'EACCES' },
  ) => {
    write(replies.writeFd, Buffer.from(`${JSON.stringify(reply)}\n`))
    const result = action()
    const buffer = Buffer.alloc(512)
    return { result, line: buffer.toString('utf8', 0, read(requests.readFd, buffer) - 1) }
  }
  const claim = (request: object, reply?: ListenerReply) =>
    exchange(() => claims.claimListeners(request, new Server()), reply)
  const [port, sparePort] = [inherited, spare].map((each) => Reflect.get(each.address, 'port'))
  return { claims, listeners, exchange, claim, port, sparePort }
}

test('DynamicListeners: each form of listen() becomes an address for the parent', async (t) => {
  const { claim } = await createDynamic(t)
  const umask = process.umask(0o077)
  t.teardown(() => void process.umask(umask))
  for (const [request, address] of [
    [{ port: 1 }, '[::]:1'],
    [{ port: 1, host: '' }, '[::]:1'],
    [{ port: 1, options: { ipv6Only: true } }, '[::]:1?ipv6only=1'],
    [{ port: 1, host, options: { ipv6Only: true } }, `${host}:1`],
    [{ fd: 3 }, 'fd:3'],
    [{ path: 'a' }, `unix:${resolve('a')}?mode=0700`],
    [{ path: '/a', options: { readableAll: true } }, 'unix:/a?mode=0744'],
    [{ path: '/a', options: { writableAll: true } }, 'unix:/a?mode=0722'],
  ] as const) {
    t.strictSame(claim(request), { line: `listen ${address}`, result: { code: 'EACCES' } })
  }
})

test('DynamicListeners: a server for one client, or a probe in a kid that is up, is not shared', async (t) => {
  for (const [isKidUp, maxConnections, onConnection, isShared] of [
    [false, 1, () => {}, false],
    [true, 1, () => {}, false],
    [true, 0, undefined, false],
    [false, 0, undefined, true],
    [true, 0, () => {}, true],
    [true, 2, undefined, true],
    [true, undefined, undefined, true],
  ] as const) {
    const { claims, exchange } = await createDynamic(t, {}, isKidUp)
    const server = Object.assign(new Server(onConnection), { maxConnections })
    t.strictSame(
      exchange(() => claims.claimListeners({ port: 1, host }, server)),
      isShared
        ? { line: `listen ${host}:1`, result: { code: 'EACCES' } }
        : { line: '', result: 'alone' },
      JSON.stringify({ isKidUp, maxConnections, hasListener: onConnection !== undefined }),
    )
  }
})

test('DynamicListeners: a path that is too long for a request fails in the kid', async (t) => {
  const { claim } = await createDynamic(t)
  t.strictSame(claim({ path: '\u00e9'.repeat(512) }), {
    line: '',
    result: { code: 'ENAMETOOLONG' },
  })
})

test('DynamicListeners: a kid serves a listener from when it claims it until it releases it', async (t) => {
  const { claims, listeners, exchange, claim, port, sparePort } = await createDynamic(t)
  const progress = () => [Object.keys(listeners), claims.missingAddresses, claims.hasClaimedAll]
  t.strictSame(progress(), [[], [`${host}:${port}`], false])
  t.equal(exchange(() => claims.stopWaitingForMissing()).line, 'close 0')
  const { result } = claim(
    { port: 1 },
    { type: 'at', listeners: [{ listener: 0 }, { listener: 1, spare: 7 }] },
  )
  t.hasStrict(result, [
    { number: 0, port },
    { number: 1, port: sparePort },
  ])
  t.strictSame(progress(), [['0', '1'], [], true])
  t.equal(exchange(() => claims.releaseListeners([{ number: 0 }], false)).line, 'close 0')
  t.equal(exchange(() => claims.releaseListeners([{ number: 1 }], true)).line, 'free 1')
  t.strictSame(Object.keys(listeners), [])
  t.strictSame([claims.nextListenTimeoutMs, process.env.LISTEN_FDS], [1_000, undefined])
})

test('DynamicListeners: sets LISTEN_FDS for socket activation, and warns if no more addresses can be shared', async (t) => {
  const { claims, claim } = await createDynamic(t, { expectedListeners: [], activatedCount: 1 })
  t.strictSame([claims.hasClaimedAll, claims.nextListenTimeoutMs], [false, 100])
  const { LISTEN_FDS, LISTEN_PID, LISTEN_FDNAMES } = process.env
  t.strictSame([LISTEN_FDS, LISTEN_PID, LISTEN_FDNAMES], ['1', `${process.pid}`, 'a;b'])
  const stderr = t.capture(process.stderr, 'write')
  const results = [{}, { max: 12 }].map(
    (limit) => claim({ port: 1 }, { type: 'alone', ...limit }).result,
  )
  stderr.restore()
  t.strictSame(results, ['alone', 'alone'])
  t.match(stderr.args(), {
    length: 1,
    0: [
      /"preforkd.listener.limit_reached","msg":"only this kid serves \[::\]:1, .* share 12 addresses/,
    ],
  })
})

test('PortProbes: a recent connection to an unclaimed port counts as a probe if it sent no data', async (t) => {
  restoreProperties(t, Socket.prototype)
  const server = new Server((socket) => socket.on('error', () => {}).resume()).listen(0, host)
  await once(server, 'listening')
  t.teardown(() => void server.close())
  const { port } = server.address() as AddressInfo
  let unclaimedPorts = [port]
  let now = 0
  const probes = new PortProbes(() => unclaimedPorts)
  const probe = async (data = '') => {
    const socket = connect(port, host)
    await once(socket, 'connect')
    socket.end(data)
  }
  t.capture(performance, 'now', () => now)
  await probe()
  now += 1_999
  t.strictSame([probes.takeProbedPort(), probes.takeProbedPort()], [port, undefined])
  await probe()
  now += 2_000
  t.equal(probes.takeProbedPort(), undefined, 'too old')
  await probe('data')
  t.equal(probes.takeProbedPort(), undefined, 'a real client')
  unclaimedPorts = [port + 1]
  await probe()
  t.equal(probes.takeProbedPort(), undefined, 'another port')
})

const twoListeners = () =>
  new StaticListeners([
    { number: 0, host, port: 80 },
    { number: 1, path: '/a' },
  ])

function intercept(t: Test, claims: ListenerClaims = twoListeners(), isWorker = false) {
  restoreProperties(t, Server.prototype)
  const events: string[] = []
  const interceptor = new ServerInterceptor(
    claims,
    {
      onListening: () => events.push('shared'),
      onClosed: () => events.push('released'),
      onUnsharedListen: (target) => events.push(`unshared ${target}`),
    },
    isWorker,
  )
  const createServer = () => {
    const server = new Server()
    for (const name of ['listening', 'close']) server.on(name, () => events.push(name))
    server.on('error', (error: NodeJS.ErrnoException) => events.push(`${error.code}`))
    t.teardown(() => void server.close())
    return server
  }
  /** The events since the last call. */
  const takeEvents = () => nextTurn().then(() => events.splice(0))
  return { interceptor, events, createServer, takeEvents }
}

test('shared server: reports its address, and closes after its last connection', async (t) => {
  const { interceptor, events, createServer, takeEvents } = intercept(t)
  const server = createServer().listen(3_000, () => events.push('callback'))
  t.strictSame(
    [server.listening, server.address()],
    [true, { address: host, family: 'IPv4', port: 80 }],
  )
  t.throws(() => server.listen(3_001), { code: 'ERR_SERVER_ALREADY_LISTEN' })
  t.equal(createServer().listen('/b').address(), '/a')
  t.strictSame(await takeEvents(), ['shared', 'listening', 'callback', 'shared', 'listening'])
  const owners = [1, 2].map(() => ({ onClosed() {} }))
  for (const owner of owners)
    t.ok(interceptor.admitConnection(server, Object.assign(new Socket(), { owner }) as never))
  t.equal(await new Promise((resolve) => server.getConnections((_, count) => resolve(count))), 2)
  for (const _ of [1, 2]) server.close((error) => events.push(`closed: ${error?.message}`))
  owners[0]?.onClosed()
  t.strictSame(
    [server.listening, server.address(), await takeEvents()],
    [false, null, ['released']],
  )
  owners[1]?.onClosed()
  t.strictSame(await takeEvents(), ['close', 'closed: undefined', 'closed: Server is not running.'])
})

test('shared server: close(), a signal and asyncDispose release its listener', async (t) => {
  const { interceptor, createServer, takeEvents } = intercept(t)
  createServer().listen(80).close()
  t.strictSame(await takeEvents(), ['released', 'close'])
  createServer().listen({ port: 80, signal: AbortSignal.abort() })
  t.strictSame(await takeEvents(), ['released', 'close'])
  const controller = new AbortController()
  createServer().listen({ port: 80, signal: controller.signal })
  await takeEvents()
  controller.abort()
  t.strictSame(await takeEvents(), ['released', 'close'])
  const server = createServer().listen(80)
  await takeEvents()
  for (const _ of [1, 2]) await server[Symbol.asyncDispose]()
  t.strictSame([await takeEvents(), interceptor.sharedServers.length], [['released', 'close'], 0])
})

test('shared server: a port that listen(0) has opened is taken', async (t) => {
  const claimListeners = () => [{ number: 0, host: '::', port: 4_000 }]
  const { createServer, takeEvents } = intercept(t, { ...noListenerClaims, claimListeners })
  for (const port of [0, 4_000]) createServer().listen(port)
  t.strictSame(await takeEvents(), ['shared', 'listening', 'EADDRINUSE'])
})

test('shared server: a second server at the same address fails as under node', async (t) => {
  const { createServer, takeEvents } = intercept(t, noListenerClaims)
  for (const [first, second, isTaken] of [
    [{ port: 1 }, { port: 1 }, true],
    [{ port: 2 }, { port: 2, host }, true],
    [{ port: 3, host }, { port: 3, host: '0.0.0.0' }, true],
    [{ port: 4, host }, { port: 4, host: '::1' }, false],
    [{ port: 5, host: '0.0.0.0' }, { port: 5, host: '::1' }, false],
    [{ port: 6, ipv6Only: true }, { port: 6, host: '0.0.0.0' }, false],
    [{ port: 7, host: '::1' }, { port: 7, ipv6Only: true }, true],
    [{ port: 0 }, { port: 0 }, false],
    [{ path: '/a' }, { path: '/a' }, true],
    [{ path: '/b' }, { path: '/c' }, false],
    [{ fd: 3 }, { fd: 3 }, true],
    [{ fd: 4 }, { fd: 5 }, false],
  ] as const) {
    for (const options of [first, second]) createServer().listen(options)
    t.equal(
      (await takeEvents()).at(-1),
      isTaken ? 'EADDRINUSE' : 'listening',
      JSON.stringify(second),
    )
  }
  const [error] = await once(createServer().listen(1), 'error')
  t.match(error, {
    message: 'listen EADDRINUSE: address already in use :::1',
    address: '::',
    port: 1,
  })
  const [pathError] = await once(createServer().listen('/a'), 'error')
  t.strictSame([pathError.address, 'port' in pathError], ['/a', false])
  t.strictSame(createServer().listen(9).address(), { address: '::', family: 'IPv6', port: 9 })
})

test('shared server: publishes the same diagnostics_channel messages as net.Server', async (t) => {
  const { createServer } = intercept(t, noListenerClaims)
  const messages: string[] = []
  const names = ['asyncStart', 'asyncEnd', 'error'].map(
    (step) => `tracing:net.server.listen:${step}`,
  )
  const record = (message: unknown, name: string | symbol) =>
    messages.push(`${String(name).split(':').at(-1)} ${Object.keys(message as object)}`)
  for (const name of [...names, 'net.server.socket']) {
    subscribe(name, record)
    t.teardown(() => unsubscribe(name, record))
  }
  for (const _ of [1, 2]) createServer().listen(1)
  publishSocketDiagnostics(new Socket())
  t.strictSame(messages, [
    'asyncStart server,options',
    'asyncEnd server',
    'asyncStart server,options',
    'error server,error',
    'net.server.socket socket',
  ])
})

test('shared server: in a real cluster worker, only an exclusive listen on port 0 is not shared', async (t) => {
  const { interceptor, createServer, takeEvents } = intercept(t, noListenerClaims, true)
  for (const options of [{ port: 0 }, { port: 1, exclusive: true }]) createServer().listen(options)
  await takeEvents()
  const server = createServer().listen({ port: 0, host, exclusive: true })
  await once(server, 'listening')
  t.strictSame(
    [await takeEvents(), interceptor.sharedServers.length],
    [['unshared port 0', 'listening'], 2],
  )
  t.ok(server.listening && (server.address() as AddressInfo).port > 0)
})

test('shared server: after cluster.fork(), the primary keeps only listeners that match exactly', async (t) => {
  const claims = twoListeners()
  const { interceptor, createServer, takeEvents } = intercept(t, claims)
  const server = createServer().listen(0, host)
  createServer().listen('/a')
  await takeEvents()
  interceptor.requireExactMatches(false)
  t.strictSame(await takeEvents(), [])
  interceptor.requireExactMatches(true)
  await once(server, 'listening')
  t.strictSame(await takeEvents(), ['released', 'unshared port 0'], 'no second `listening`')
  await once(server.close(), 'close')
  await once(server.listen(0, host), 'listening')
  t.strictSame(await takeEvents(), ['close', 'unshared port 0', 'listening'])
  t.strictSame(claims.missingAddresses, ['port 80'])
})

test('shared server: an exact match takes its listener from a server that asked for another', async (t) => {
  const { createServer, takeEvents } = intercept(t)
  const first = createServer().listen(1)
  await takeEvents()
  const second = createServer().listen(80)
  const events = await takeEvents()
  t.strictSame(events, ['released', 'shared', 'listening', 'shared'], 'one more `listening`')
  t.strictSame([first.address(), (second.address() as AddressInfo).port], ['/a', 80])
})

test('hasBetterClaim: only an exact match wins, unless it adds a host to the same port', async (t) => {
  const listeners = [{ number: 0, host, port: 80 }]
  for (const [holder, request, expected] of [
    [{ port: 1 }, { port: 80 }, true],
    [{ port: 0 }, { port: 80, host }, true],
    [{ path: '/a' }, { port: 80 }, true],
    [{ port: 1, host }, { port: 80, host }, true],
    [{ port: 1, host }, { port: 80, host: '0.0.0.0' }, true],
    [{ port: 1 }, { port: 2 }, false],
    [{ port: 80 }, { port: 80, host }, false],
    [{ port: 1, host: 'localhost' }, { port: 80, host: '::1' }, false],
    [{ port: 1, host: '0.0.0.0' }, { port: 80, host: '::', options: { ipv6Only: true } }, false],
  ] as const) {
    const title = JSON.stringify([holder, request])
    t.equal(hasBetterClaim(request, { request: holder, listeners }), expected, title)
  }
})
