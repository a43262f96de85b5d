/** In each protocol, a slow but steady upload succeeds and a trickling one times out. */

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { connect as connectHttp2, createServer as createHttp2Server } from 'node:http2'
import { createServer as createHttpsServer } from 'node:https'
import { connect, type Socket } from 'node:net'
import type { Writable } from 'node:stream'
import { connect as connectTls } from 'node:tls'
import t, { type Test } from 'tap'
import type { BlockingConnection } from '../../../src/features/blocking/connection.js'
import { RequestInput } from '../../../src/features/blocking/scgi.js'
import { httpLimits } from '../../../src/features/http/limits/limits.js'
import { attach } from '../../../src/features/http/server/attach.js'
import { serveScgi } from '../../../src/features/scgi/handler.js'
import { scgiLimits } from '../../../src/features/scgi/limits.js'
import type { Handler } from '../../../src/kid/kernel/handler/handler.js'
import { post, Serving } from '../../features/http/serving.js'
import { within } from '../../harness/processes.js'
import { fixture } from '../../harness/served.js'

const requestTimeout = 400
const rate = 500
const pem = readFileSync(fixture('listening/localhost.pem'))
const secret = { key: pem, cert: pem }

/** Upload patterns: `piece` bytes every 50 ms. Both take longer than `requestTimeout`. */
const steady = { piece: 200, pieces: 20 }
const dripping = { piece: 1, pieces: 200 }
type Way = typeof steady

function answer(request: IncomingMessage, response: ServerResponse): void {
  request.resume().on('end', () => response.end('taken'))
}

function byHttp(server: unknown): Handler {
  const limits = { ...httpLimits(), requestTimeout, leastRate: rate }
  const attached = attach(server as Parameters<typeof attach>[0], limits, false)
  return (socket, kid) => attached.begin(socket, kid)
}

/** Sends the body in pieces until it is complete or the stream closes. */
function sendSlowly(stream: Writable, { piece, pieces }: Way): void {
  let left = pieces
  const timer = setInterval(() => {
    if (left-- > 0 && stream.writable) stream.write('x'.repeat(piece))
    else clearInterval(timer)
  }, 50)
  stream.once('close', () => clearInterval(timer))
}

/** Uploads over a socket and returns the first bytes of the response. */
async function askBy(socket: Socket, head: string, way: Way): Promise<string> {
  socket.on('error', () => {}).write(head)
  sendSlowly(socket, way)
  const [text] = await within(once(socket, 'data'), 'an answer')
  socket.destroy()
  return String(text)
}

async function askByHttp2(port: number, way: Way): Promise<string> {
  const session = connectHttp2(`http://127.0.0.1:${port}`)
  const stream = session.request({ ':method': 'POST', ':path': '/' }).on('error', () => {})
  sendSlowly(stream, way)
  // The app responds only after the end of the body.
  setTimeout(() => stream.end(), 50 * (way.pieces + 1)).unref()
  const [headers] = await within(once(stream, 'response'), 'an answer')
  session.destroy()
  return String(headers[':status'])
}

function scgiHead({ piece, pieces }: Way): string {
  const header = `CONTENT_LENGTH\0${piece * pieces}\0SCGI\x001\0`
  return `${header.length}:${header},`
}

const headOf = ({ piece, pieces }: Way) => post(piece * pieces, '')

interface Row {
  readonly handler: Handler
  ask(port: number, way: Way): Promise<string>
}

const rows: Record<string, Row> = {
  'HTTP/1': {
    handler: byHttp(createServer(answer)),
    ask: (port, way) => askBy(connect(port, '127.0.0.1'), headOf(way), way),
  },
  'HTTP/1 over TLS': {
    handler: byHttp(createHttpsServer(secret, answer)),
    ask: (port, way) =>
      askBy(connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false }), headOf(way), way),
  },
  'HTTP/2': { handler: byHttp(createHttp2Server(answer as never)), ask: askByHttp2 },
  SCGI: {
    handler: serveScgi(
      async (_env, body, out) => {
        for await (const _ of body);
        out.end('Status: 200 OK\r\n\r\n')
      },
      { ...scgiLimits(), requestTimeout, leastRate: rate },
    ),
    ask: (port, way) => askBy(connect(port, '127.0.0.1'), scgiHead(way), way),
  },
}

for (const [name, { handler, ask }] of Object.entries(rows)) {
  t.test(`${name}: a steady upload succeeds, and a trickling one gets a 408`, async (t: Test) => {
    const { port } = await Serving.start(t, handler)
    const [taken, cut] = await Promise.all([ask(port, steady), ask(port, dripping)])
    t.match(taken, /200/)
    t.match(cut, /408/)
  })
}

t.test('blocking SCGI: received bytes extend the request timeout', async (t) => {
  const timeouts: number[] = []
  const connection = {
    set timeout(value: number) {
      timeouts.push(value)
    },
    read: () => Buffer.alloc(5_000),
  }
  // One of the 60 seconds is left, and each chunk earns ten more.
  const since = performance.now() - 59_000
  const input = (limits = {}) =>
    new RequestInput(
      connection as unknown as BlockingConnection,
      15_000,
      Buffer.alloc(0),
      since,
      scgiLimits(limits),
    )
  t.equal(input().read().length, 15_000)
  t.strictSame(timeouts.splice(0).map(seconds), [1, 11, 21])
  input({ requestTimeout: 60_000 }).read()
  t.strictSame(timeouts.map(seconds), [1, 1, 1], 'an explicit requestTimeout is not extended')
})

const seconds = (milliseconds: number) => Math.ceil(milliseconds / 1_000)
