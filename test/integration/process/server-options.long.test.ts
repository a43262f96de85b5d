/**
 * The options of an app's own server work as under plain Node.js, for programs and for exported
 * apps.
 */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import type { Socket } from 'node:net'
import type { PreforkerOptions } from 'preforkd'
import { connectTo, portOf, resolveEndpoint } from '../../support/clients/tcp.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { fixture, withServer } from '../../support/harness/test-server.js'
import { tcpSockets } from './procfs.js'

const app = fixture('apps/with-settings.js')
/** Timers use a coarse clock, so they may seem to fire this much too early. */
const clockErrorMs = 20
/** Older Node.js versions ignore `keepAliveTimeoutBuffer`. */
const hasKeepAliveBuffer = 'keepAliveTimeoutBuffer' in createServer()

/** Sends each request after the previous response. Returns all responses once the socket closes. */
async function readUntilClosed(socket: Socket, requests: string[], onLastResponse = () => {}) {
  let text = ''
  socket.on('error', () => {})
  socket.on('data', (piece) => {
    text += piece
    const next = requests.shift()
    if (next === undefined) onLastResponse()
    else socket.write(next)
  })
  socket.write(requests.shift() as string)
  const closed = new Promise((resolve) => socket.once('close', resolve))
  await withTimeout(closed, 'the server to end the connection')
  return text.replace(/Date: .*\r\n/g, '')
}

/** Returns the responses to the requests, and closes the connection. */
function exchange(socket: Socket, ...requests: string[]): Promise<string> {
  return readUntilClosed(socket, requests, () => socket.end())
}

const rawGet = (headers = '', path = '/') => `GET ${path} HTTP/1.1\r\nHost: a\r\n${headers}\r\n`
const connectionClose = 'Connection: close\r\n'

/** Connects with `open`, and returns what it observed. */
type Probe = (open: () => Socket, port: number) => Promise<string>

/** Makes a probe fail if the server closes the connection before the timeout has passed. */
function lastingAtLeast(timeoutMs: number, probe: Probe): Probe {
  return async (open, port) => {
    const startedAt = performance.now()
    const text = await probe(open, port)
    const elapsedMs = performance.now() - startedAt
    assert.ok(elapsedMs >= timeoutMs - clockErrorMs, `closed after ${elapsedMs} of ${timeoutMs} ms`)
    return text
  }
}

/** Sends the text, and waits until the server closes the connection because of a timeout. */
function timesOut(timeoutMs: number, request: string): Probe {
  return lastingAtLeast(timeoutMs, (open) => readUntilClosed(open(), [request]))
}

interface Row {
  readonly settings: object
  readonly probes: Readonly<Record<string, Probe>>
}

/** Each short timeout has a server of its own, where it cannot cut off another probe. */
const commonRows: Record<string, Row> = {
  'parser and socket': {
    settings: {
      options: {
        keepAliveTimeout: 120_000,
        maxHeaderSize: 2_000,
        highWaterMark: 1_234,
        keepAlive: true,
        keepAliveInitialDelay: 60_000,
        insecureHTTPParser: true,
        requireHostHeader: false,
        joinDuplicateHeaders: true,
      },
      properties: { maxHeadersCount: 20, maxRequestsPerSocket: 3 },
    },
    probes: {
      'maxRequestsPerSocket and highWaterMark': (open) =>
        exchange(open(), rawGet(), rawGet(), rawGet()),
      'maxHeaderSize and maxHeadersCount': (open) =>
        exchange(open(), rawGet(`a: ${'b'.repeat(5_000)}\r\n`)),
      'requireHostHeader and joinDuplicateHeaders': (open) =>
        exchange(open(), `GET / HTTP/1.1\r\ntwice: 1\r\ntwice: 2\r\n${connectionClose}\r\n`),
      insecureHTTPParser: (open) =>
        exchange(
          open(),
          `${rawGet(`${connectionClose}Content-Length: 0\r\nTransfer-Encoding: chunked\r\n`)}0\r\n\r\n`,
        ),
      'keepAlive and keepAliveInitialDelay': async (open, port) => {
        const socket = open()
        socket.write(rawGet())
        await withTimeout(once(socket, 'data'), 'the response')
        let timer = ''
        // Until the client acknowledges the response, the active timer is the retransmission timer.
        await waitUntil(() => {
          timer = timerOf(port, socket.localPort as number)
          return timer !== '01'
        }, 'the response to be acknowledged')
        socket.destroy()
        return timer
      },
    },
  },
  'request timeouts': {
    settings: {
      options: { headersTimeout: 1_500, requestTimeout: 2_000, connectionsCheckingInterval: 50 },
    },
    probes: {
      headersTimeout: timesOut(1_500, 'GET / HTTP/1.1\r\n'),
      requestTimeout: timesOut(
        2_000,
        'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nhalf',
      ),
    },
  },
  'keep-alive timeout': {
    settings: { options: { keepAliveTimeout: 1_000, keepAliveTimeoutBuffer: 3_000 } },
    probes: {
      'keepAliveTimeout and keepAliveTimeoutBuffer': timesOut(
        hasKeepAliveBuffer ? 4_000 : 1_000,
        rawGet(),
      ),
    },
  },
}

/** The kernel's active timer for the server side of a connection. */
function timerOf(server: number, client: number): string {
  const socketEntry = tcpSockets().find(
    ({ port, otherPort }) => port === server && otherPort === client,
  )
  return socketEntry?.timer ?? 'none'
}

const rows: Record<string, Row> = {
  'http, settings made late': {
    settings: { options: { keepAliveTimeout: 100 }, late: { keepAliveTimeout: 3_000 } },
    probes: { keepAliveTimeout: timesOut(3_000, rawGet()) },
  },
  'http, socket timeout': {
    settings: { properties: { timeout: 1_500 } },
    probes: { timeout: timesOut(1_500, rawGet('', '/never')) },
  },
  'http, few connections': {
    settings: { properties: { keepAliveTimeout: 120_000, maxConnections: 1 } },
    probes: {
      maxConnections: async (open) => {
        const first = open()
        first.write(rawGet())
        await withTimeout(once(first, 'data'), 'the response')
        return exchange(open(), rawGet()).finally(() => first.destroy())
      },
    },
  },
  http2: {
    settings: {
      kind: 'http2',
      options: { settings: { maxConcurrentStreams: 7, initialWindowSize: 99_000 } },
      properties: { timeout: 1_500 },
    },
    probes: {
      'settings and timeout': lastingAtLeast(1_500, async (_, port) => {
        const session = connectHttp2(`http://127.0.0.1:${port}`)
        const events = Promise.all([once(session, 'remoteSettings'), once(session, 'close')])
        const [[settings]] = await withTimeout(events, 'the settings and the end of the session')
        return JSON.stringify(settings)
      }),
    },
  },
}
for (const kind of ['http', 'https']) {
  for (const [name, { settings, probes }] of Object.entries(commonRows)) {
    rows[`${kind}, ${name}`] = { settings: { kind, ...settings }, probes }
  }
}

const setups: Record<string, PreforkerOptions> = {
  'a program that calls listen()': { app, env: { LISTENS: '1' } },
  'an exported app': { handler: app, protocol: 'http', slots: 100 },
}

for (const [name, { settings, probes }] of Object.entries(rows)) {
  const env = { SETTINGS: JSON.stringify(settings) }
  const secure = name.startsWith('https')
  const runProbe = (probe: Probe, port: number) =>
    probe(() => connectTo({ ...resolveEndpoint(port), secure }), port)
  for (const [way, options] of Object.entries(setups)) {
    // An HTTPS server cannot be exported, because preforkd terminates TLS itself (tlsCert).
    if (secure && way === 'an exported app') continue
    withServer(
      `server options of ${way} match plain Node.js: ${name}`,
      { ...options, kids: 1, env: { ...options.env, ...env }, listen: '127.0.0.1:0' },
      async (t, served) => {
        const port = portOf(served)
        const plainRun = new CliRun(t, [], { program: app, env: { LISTENS: '1', ...env } })
        await waitUntil(() => plainRun.stdout !== '', 'the program to listen without preforkd')
        try {
          const all = Object.entries(probes).map(async ([setting, probe]) => {
            const [withPreforkd, withNode] = await Promise.all([
              runProbe(probe, port),
              runProbe(probe, Number(plainRun.stdout)),
            ])
            t.equal(withPreforkd, withNode, setting)
          })
          await Promise.all(all)
        } finally {
          plainRun.signal('SIGTERM')
          await plainRun.ended
        }
      },
    )
  }
}
