/**
 * The options of an app's own server work as under plain Node.js, for programs and for exported
 * apps.
 */

import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import type { Socket } from 'node:net'
import type { PreforkerOptions } from 'preforkd'
import { connectTo, portOf, resolveEndpoint } from '../clients/tcp.js'
import { waitUntil, withTimeout } from '../harness/processes.js'
import { CliRun } from '../harness/run.js'
import { fixture, withServer } from '../harness/test-server.js'
import { tcpSockets } from './procfs.js'

const app = fixture('apps/with-settings.js')
/** How much two equal timeouts may differ. A loaded machine can exceed this, hence the retries. */
const toleranceMs = 1_200
const tries = 3

/** What a client observed. */
interface Observation {
  readonly text: string
  /** Milliseconds from the last byte to the close. */
  readonly closedAfter: number
}

type OpenSocket = (port: number) => Socket

/** Sends each request after the previous response, and waits for the server to close. */
async function exchange(socket: Socket, ...requests: string[]): Promise<Observation> {
  let text = ''
  let receivedAt = performance.now()
  socket.on('error', () => {})
  socket.on('data', (piece) => {
    text += piece
    receivedAt = performance.now()
    const next = requests.shift()
    if (next !== undefined) socket.write(next)
  })
  socket.write(requests.shift() as string)
  const closed = new Promise((resolve) => socket.once('close', resolve))
  await withTimeout(closed, 'the server to end the connection')
  return { text: text.replace(/Date: .*\r\n/g, ''), closedAfter: performance.now() - receivedAt }
}

const rawGet = (headers = '', path = '/') => `GET ${path} HTTP/1.1\r\nHost: a\r\n${headers}\r\n`
const connectionClose = 'Connection: close\r\n'

type Probe = (port: number, open: OpenSocket) => Promise<Observation>

interface Row {
  readonly settings: object
  readonly asks: Readonly<Record<string, Probe>>
}

const commonRow: Row = {
  settings: {
    options: {
      keepAliveTimeout: 1_000,
      keepAliveTimeoutBuffer: 3_000,
      maxHeaderSize: 2_000,
      headersTimeout: 700,
      requestTimeout: 900,
      connectionsCheckingInterval: 50,
      highWaterMark: 1_234,
      keepAlive: true,
      keepAliveInitialDelay: 60_000,
      insecureHTTPParser: true,
      requireHostHeader: false,
      joinDuplicateHeaders: true,
    },
    properties: { maxHeadersCount: 20, maxRequestsPerSocket: 3 },
  },
  asks: {
    'keepAliveTimeout and keepAliveTimeoutBuffer': (port, open) => exchange(open(port), rawGet()),
    headersTimeout: (port, open) => exchange(open(port), 'GET / HTTP/1.1\r\n'),
    requestTimeout: (port, open) =>
      exchange(open(port), 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nhalf'),
    'maxRequestsPerSocket and highWaterMark': (port, open) =>
      exchange(open(port), rawGet(), rawGet(), rawGet()),
    'maxHeaderSize and maxHeadersCount': (port, open) =>
      exchange(open(port), rawGet(`a: ${'b'.repeat(5_000)}\r\n`)),
    'requireHostHeader and joinDuplicateHeaders': (port, open) =>
      exchange(open(port), `GET / HTTP/1.1\r\ntwice: 1\r\ntwice: 2\r\n${connectionClose}\r\n`),
    insecureHTTPParser: (port, open) =>
      exchange(
        open(port),
        `${rawGet(`${connectionClose}Content-Length: 0\r\nTransfer-Encoding: chunked\r\n`)}0\r\n\r\n`,
      ),
    'keepAlive and keepAliveInitialDelay': async (port, open) => {
      const socket = open(port)
      await once(socket, 'connect')
      const seen = exchange(socket, rawGet())
      await once(socket, 'data')
      const timer = () => timerOf(port, socket.localPort as number)
      // Until the client acknowledges the response, the active timer is the retransmission timer.
      await waitUntil(() => timer() !== '01', 'the response to be acknowledged')
      const text = timer()
      return { ...(await seen), text }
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
  http: commonRow,
  https: { ...commonRow, settings: { kind: 'https', ...commonRow.settings } },
  'http with settings made late': {
    settings: { options: { keepAliveTimeout: 100 }, late: { keepAliveTimeout: 3_000 } },
    asks: { keepAliveTimeout: (port, open) => exchange(open(port), rawGet()) },
  },
  'http with few connections': {
    settings: { properties: { timeout: 1_500, maxConnections: 1 } },
    asks: {
      'timeout and maxConnections': async (port, open) => {
        const first = open(port)
        await once(first, 'connect')
        const seen = exchange(first, rawGet('', '/never'))
        const second = await exchange(open(port), rawGet())
        return { ...(await seen), text: `second: ${second.text}` }
      },
    },
  },
  http2: {
    settings: {
      kind: 'http2',
      options: { settings: { maxConcurrentStreams: 7, initialWindowSize: 99_000 } },
      properties: { timeout: 1_500 },
    },
    asks: {
      'settings and timeout': async (port) => {
        const session = connectHttp2(`http://127.0.0.1:${port}`)
        const [settings] = await withTimeout(once(session, 'remoteSettings'), 'the settings')
        const startedAt = performance.now()
        await withTimeout(once(session, 'close'), 'the session to end')
        return { text: JSON.stringify(settings), closedAfter: performance.now() - startedAt }
      },
    },
  },
}

const setups: Record<string, PreforkerOptions> = {
  'a program that calls listen()': { app, env: { LISTENS: '1' } },
  'an exported app': { handler: app, protocol: 'http', slots: 100 },
}

for (const [name, { settings, asks }] of Object.entries(rows)) {
  const env = { SETTINGS: JSON.stringify(settings) }
  const openConnection = (port: number) =>
    connectTo({ ...resolveEndpoint(port), secure: name === 'https' })
  for (const [way, options] of Object.entries(setups)) {
    // An HTTPS server cannot be exported, because preforkd terminates TLS itself (tlsCert).
    if (name === 'https' && way === 'an exported app') continue
    withServer(
      `server options of ${way} match plain Node.js: ${name}`,
      { ...options, kids: 1, env: { ...options.env, ...env }, listen: '127.0.0.1:0' },
      async (t, served) => {
        const port = portOf(served)
        const plainRun = new CliRun(t, [], { program: app, env: { LISTENS: '1', ...env } })
        await waitUntil(() => plainRun.stdout !== '', 'the program to listen without preforkd')
        try {
          const all = Object.entries(asks).map(async ([setting, ask]) => {
            const times: string[] = []
            for (let isSame = false; !isSame && times.length < tries; ) {
              const [withPreforkd, withNode] = await Promise.all([
                ask(port, openConnection),
                ask(Number(plainRun.stdout), openConnection),
              ])
              t.equal(withPreforkd.text, withNode.text, setting)
              isSame = Math.abs(withPreforkd.closedAfter - withNode.closedAfter) < toleranceMs
              if (!isSame)
                times.push(`${withPreforkd.closedAfter} ms, ${withNode.closedAfter} ms plain`)
            }
            t.ok(times.length < tries, `${setting}: ${times.join('; ')}`)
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
