/**
 * The options of an app's own server work as under plain Node.js, for programs and for exported
 * apps.
 */

import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import type { Socket } from 'node:net'
import type { PreforkerOptions } from 'preforkd'
import { connectTo, placeOf, portOf } from '../clients/tcp.js'
import { until, within } from '../harness/processes.js'
import { Run } from '../harness/run.js'
import { fixture, withServer } from '../harness/served.js'
import { tcpSockets } from './kernel.js'

const app = fixture('apps/with-settings.js')
/** How much two equal timeouts may differ. A loaded machine can exceed this, hence the retries. */
const tolerance = 1_200
const tries = 3

/** What a client observed. */
interface Seen {
  readonly text: string
  /** Milliseconds from the last byte to the close. */
  readonly closedAfter: number
}

type Open = (port: number) => Socket

/** Sends each request after the previous response, and waits for the server to close. */
async function talk(socket: Socket, ...says: string[]): Promise<Seen> {
  let text = ''
  let heardAt = performance.now()
  socket.on('error', () => {})
  socket.on('data', (piece) => {
    text += piece
    heardAt = performance.now()
    const next = says.shift()
    if (next !== undefined) socket.write(next)
  })
  socket.write(says.shift() as string)
  const closed = new Promise((resolve) => socket.once('close', resolve))
  await within(closed, 'the server to end the connection')
  return { text: text.replace(/Date: .*\r\n/g, ''), closedAfter: performance.now() - heardAt }
}

const get = (headers = '', path = '/') => `GET ${path} HTTP/1.1\r\nHost: a\r\n${headers}\r\n`
const last = 'Connection: close\r\n'

type Ask = (port: number, open: Open) => Promise<Seen>

interface Row {
  readonly settings: object
  readonly asks: Readonly<Record<string, Ask>>
}

const usual: Row = {
  settings: {
    options: {
      ...{ keepAliveTimeout: 1_000, keepAliveTimeoutBuffer: 3_000, maxHeaderSize: 2_000 },
      ...{ headersTimeout: 700, requestTimeout: 900, connectionsCheckingInterval: 50 },
      ...{ highWaterMark: 1_234, keepAlive: true, keepAliveInitialDelay: 60_000 },
      ...{ insecureHTTPParser: true, requireHostHeader: false, joinDuplicateHeaders: true },
    },
    properties: { maxHeadersCount: 20, maxRequestsPerSocket: 3 },
  },
  asks: {
    'keepAliveTimeout and keepAliveTimeoutBuffer': (port, open) => talk(open(port), get()),
    headersTimeout: (port, open) => talk(open(port), 'GET / HTTP/1.1\r\n'),
    requestTimeout: (port, open) =>
      talk(open(port), 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nhalf'),
    'maxRequestsPerSocket and highWaterMark': (port, open) => talk(open(port), get(), get(), get()),
    'maxHeaderSize and maxHeadersCount': (port, open) =>
      talk(open(port), get(`a: ${'b'.repeat(5_000)}\r\n`)),
    'requireHostHeader and joinDuplicateHeaders': (port, open) =>
      talk(open(port), `GET / HTTP/1.1\r\ntwice: 1\r\ntwice: 2\r\n${last}\r\n`),
    insecureHTTPParser: (port, open) =>
      talk(
        open(port),
        `${get(`${last}Content-Length: 0\r\nTransfer-Encoding: chunked\r\n`)}0\r\n\r\n`,
      ),
    'keepAlive and keepAliveInitialDelay': async (port, open) => {
      const socket = open(port)
      await once(socket, 'connect')
      const seen = talk(socket, get())
      await once(socket, 'data')
      const timer = () => timerOf(port, socket.localPort as number)
      // Until the client acknowledges the response, the active timer is the retransmission timer.
      await until(() => timer() !== '01', 'the response to be acknowledged')
      const text = timer()
      return { ...(await seen), text }
    },
  },
}

/** The kernel's active timer for the server side of a connection. */
function timerOf(server: number, client: number): string {
  const found = tcpSockets().find(({ port, otherPort }) => port === server && otherPort === client)
  return found?.timer ?? 'none'
}

const rows: Record<string, Row> = {
  http: usual,
  https: { ...usual, settings: { kind: 'https', ...usual.settings } },
  'http with settings made late': {
    settings: { options: { keepAliveTimeout: 100 }, late: { keepAliveTimeout: 3_000 } },
    asks: { keepAliveTimeout: (port, open) => talk(open(port), get()) },
  },
  'http with few connections': {
    settings: { properties: { timeout: 1_500, maxConnections: 1 } },
    asks: {
      'timeout and maxConnections': async (port, open) => {
        const first = open(port)
        await once(first, 'connect')
        const seen = talk(first, get('', '/never'))
        const second = await talk(open(port), get())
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
        const [settings] = await within(once(session, 'remoteSettings'), 'the settings')
        const begun = performance.now()
        await within(once(session, 'close'), 'the session to end')
        return { text: JSON.stringify(settings), closedAfter: performance.now() - begun }
      },
    },
  },
}

const ways: Record<string, PreforkerOptions> = {
  'a program that calls listen()': { app, env: { LISTENS: '1' } },
  'an exported app': { handler: app, protocol: 'http', slots: 100 },
}

for (const [name, { settings, asks }] of Object.entries(rows)) {
  const env = { SETTINGS: JSON.stringify(settings) }
  const open = (port: number) => connectTo({ ...placeOf(port), secure: name === 'https' })
  for (const [way, options] of Object.entries(ways)) {
    // An HTTPS server cannot be exported, because preforkd terminates TLS itself (tlsCert).
    if (name === 'https' && way === 'an exported app') continue
    withServer(
      `server options of ${way} match plain Node.js: ${name}`,
      { ...options, kids: 1, env: { ...options.env, ...env }, listen: '127.0.0.1:0' },
      async (t, served) => {
        const port = portOf(served)
        const plain = new Run(t, [], { program: app, env: { LISTENS: '1', ...env } })
        await until(() => plain.stdout !== '', 'the program to listen without preforkd')
        try {
          const all = Object.entries(asks).map(async ([setting, ask]) => {
            const times: string[] = []
            for (let isSame = false; !isSame && times.length < tries; ) {
              const [here, there] = await Promise.all([
                ask(port, open),
                ask(Number(plain.stdout), open),
              ])
              t.equal(here.text, there.text, setting)
              isSame = Math.abs(here.closedAfter - there.closedAfter) < tolerance
              if (!isSame) times.push(`${here.closedAfter} ms, ${there.closedAfter} ms plain`)
            }
            t.ok(times.length < tries, `${setting}: ${times.join('; ')}`)
          })
          await Promise.all(all)
        } finally {
          plain.signal('SIGTERM')
          await plain.ended
        }
      },
    )
  }
}
