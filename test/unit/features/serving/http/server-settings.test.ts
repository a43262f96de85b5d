/** What preforkd reads from an app's server, and what it changes on it. */

import { createServer, type Server } from 'node:http'
import http2 from 'node:http2'
import https from 'node:https'
import net from 'node:net'
import tls from 'node:tls'
import { test } from 'tap'
import {
  type HttpOptions,
  resolveHttpLimits,
  tickIntervalMs,
} from '../../../../../src/features/serving/http/limits/limits.js'
import {
  isForwarded,
  shortKeepAliveWarning,
} from '../../../../../src/features/serving/http/limits/proxy-keep-alive.js'
import { withServerLimits } from '../../../../../src/features/serving/http/limits/server-limits.js'
import { attachServer } from '../../../../../src/features/serving/http/server/attach.js'
import { emulateClose } from '../../../../../src/features/serving/http/server/server-close.js'
import {
  alpnProtocols,
  connectionEventName,
  httpKindOf,
} from '../../../../../src/features/serving/http/server/server-kinds.js'
import { MAX_DURATION_MS } from '../../../../../src/options/durations.js'
import { runTurns } from '../../../../support/harness/fake-clock.js'

const limitsOf = (settings: object, options: HttpOptions = {}) =>
  withServerLimits(resolveHttpLimits(options), Object.assign(createServer(), settings))

test("HTTP limits: an option beats the server's setting, which beats the default", async (t) => {
  const own = { headersTimeout: 1, requestTimeout: 2, keepAliveTimeout: 3 }
  const options = { headersTimeout: 4, requestTimeout: 5, keepAliveTimeout: 6 }
  const defaults = { headersTimeout: 10_000, requestTimeout: 60_000, leastRate: 500 }
  const explicit = { leastRate: Infinity, isDefaultKeepAlive: false }
  const off = { headersTimeout: 0, requestTimeout: 0, keepAliveTimeout: 0 }
  t.has({ ...limitsOf({}) }, { ...defaults, isDefaultKeepAlive: true, keepAliveBufferMs: 1_000 })
  t.has({ ...limitsOf(own) }, { ...own, ...explicit })
  t.has({ ...limitsOf(own, options) }, { ...options, ...explicit })
  t.has({ ...limitsOf({}, options) }, { ...options, ...explicit })
  t.has({ ...limitsOf(off) }, { ...defaults, keepAliveTimeout: Infinity })
  t.equal(limitsOf({ keepAliveTimeoutBuffer: 0 }).keepAliveBufferMs, 0)
})

test('HTTP limits: the bounds are inclusive, and Infinity means off', async (t) => {
  for (const sendTimeout of [1, MAX_DURATION_MS])
    t.has(resolveHttpLimits({ sendTimeout }), { sendTimeout })
  for (const value of [0.5, MAX_DURATION_MS + 1, '5'])
    t.throws(() => resolveHttpLimits({ sendTimeout: value as number }), /sendTimeout must be/)
  const off = resolveHttpLimits({ sendTimeout: Infinity, keepAliveTimeout: Infinity })
  t.has(off, { sendTimeout: Infinity, keepAliveTimeout: 0, drainGrace: 0 })
})

test('HTTP timeouts: are checked four times per shortest timeout, but every 10 to 1000 ms', async (t) => {
  for (const name of ['headersTimeout', 'requestTimeout', 'sendTimeout', 'keepAliveTimeout']) {
    const intervals = [4, 400, 40_000, 0].map((ms) =>
      tickIntervalMs(resolveHttpLimits({ [name]: ms })),
    )
    t.strictSame(intervals, [10, 100, 1_000, 1_000], name)
  }
})

test('proxy keep-alive: warns only if the app sets its own keepAliveTimeout of 120 s or less', async (t) => {
  t.match(shortKeepAliveWarning(limitsOf({ keepAliveTimeout: 120_000 })), / sets 120 s,/)
  t.equal(shortKeepAliveWarning(limitsOf({ keepAliveTimeout: 120_001 })), undefined)
  t.equal(shortKeepAliveWarning(limitsOf({})), undefined)
  t.equal(shortKeepAliveWarning(limitsOf({}, { keepAliveTimeout: 9 })), undefined)
  const headers = [{ 'x-forwarded-for': '' }, { forwarded: 'for=a' }, { host: 'a' }]
  t.strictSame(headers.map(isForwarded), [true, true, false])
})

test("server kinds: each of Node's servers is recognized", async (t) => {
  const rows: [server: object, kind: string | undefined, alpn: string, isTls: boolean][] = [
    [createServer(), 'plain', 'http/1.1', false],
    [https.createServer(), 'tls', 'http/1.1', true],
    [http2.createServer(), 'plain', 'h2', false],
    [http2.createSecureServer(), 'tls', 'h2,http/1.1', true],
    [net.createServer(), undefined, 'http/1.1', false],
    [tls.createServer(), undefined, 'http/1.1', true],
  ]
  const listener = { number: 1 } as never
  for (const [server, kind, alpn, isTls] of rows) {
    t.equal(httpKindOf(server, listener, { tlsListeners: [0] }), kind)
    t.equal(httpKindOf(server, listener, { tlsListeners: [1] }), kind && 'tls')
    t.equal(alpnProtocols(server).join(), alpn)
    t.equal(connectionEventName(server, {}), 'connection')
    const event = connectionEventName(server, { encrypted: true })
    t.equal(event, isTls ? 'secureConnection' : 'connection')
  }
  t.equal(httpKindOf(undefined, listener, {}), undefined)
})

test("attachServer: an app's keepAliveTimeout is replaced only by an option", async (t) => {
  const rows: [hasOwnServer: boolean, HttpOptions, expected: number][] = [
    [true, {}, 77],
    [true, { keepAliveTimeout: 9 }, 9],
    [false, {}, 5_000],
  ]
  for (const [hasOwnServer, options, expected] of rows) {
    const server = Object.assign(createServer(), { keepAliveTimeout: 77 })
    const { limits } = attachServer(server, resolveHttpLimits(options), hasOwnServer)
    t.strictSame([server.keepAliveTimeout, limits.keepAliveTimeout], [expected, expected])
    t.equal(limits.keepAliveBufferMs, hasOwnServer ? 1_000 : undefined)
  }
  const server = http2.createServer() as unknown as Server
  attachServer(server, resolveHttpLimits(), true)
  t.notOk('closeIdleConnections' in server, 'an HTTP/2 server gains no method')
})

test('attachServer: closeIdleConnections() works until the kid drains', async (t) => {
  let closeCount = 0
  const server = Object.assign(createServer(), { closeIdleConnections: () => void closeCount++ })
  const connections = attachServer(server, resolveHttpLimits(), true)
  for (const kid of [undefined, { signal: { aborted: false } }, { signal: { aborted: true } }]) {
    connections.kid = kid as never
    server.closeIdleConnections()
  }
  t.equal(closeCount, 2)
})

test('server.close(): drains the kid once, and calls back after the last connection', async (t) => {
  for (const aborted of [false, true]) {
    const events: string[] = []
    const kid = { signal: { aborted }, recycle: () => events.push('recycle') }
    const connections = { count: 0, kid, onEmpty() {} }
    const server = createServer().on('close', () => events.push('close'))
    const takeEvents = () => runTurns().then(() => events.splice(0))
    emulateClose(server, connections as never)
    connections.onEmpty()
    connections.count = 1
    t.equal(server.close(), server)
    server.close(() => events.push('callback'))
    t.strictSame(await takeEvents(), aborted ? [] : ['recycle'])
    connections.count = 0
    connections.onEmpty()
    t.strictSame(await takeEvents(), ['close', 'callback'])
    server.close(() => events.push('late callback'))
    t.strictSame(await takeEvents(), ['late callback'])
  }
})
