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
import type { BlockingConnection } from '../../../../src/features/serving/blocking/connection.js'
import { RequestInput } from '../../../../src/features/serving/blocking/scgi.js'
import { resolveHttpLimits } from '../../../../src/features/serving/http/limits/limits.js'
import { attachServer } from '../../../../src/features/serving/http/server/attach.js'
import { serveScgi } from '../../../../src/features/serving/scgi/handler.js'
import { scgiLimits } from '../../../../src/features/serving/scgi/limits.js'
import type { Handler } from '../../../../src/kid/runtime/handler/handler.js'
import { rawPost } from '../../../support/clients/raw-http.js'
import { blockEventLoop, withTimeout } from '../../../support/harness/processes.js'
import { fixture } from '../../../support/harness/test-server.js'
import { HttpTestServer } from '../../features/serving/http/test-server.js'

const requestTimeout = 400
const minRate = 500
const pem = readFileSync(fixture('listening/localhost.pem'))
const tlsOptions = { key: pem, cert: pem }

/** Upload patterns: `piece` bytes every 50 ms. Both take longer than `requestTimeout`. */
const steadyUpload = { piece: 200, pieces: 20 }
const tricklingUpload = { piece: 1, pieces: 200 }
type UploadPattern = typeof steadyUpload

function respondAfterBody(request: IncomingMessage, response: ServerResponse): void {
  request.resume().on('end', () => response.end('taken'))
}

function httpHandler(server: unknown): Handler {
  const limits = { ...resolveHttpLimits(), requestTimeout, leastRate: minRate }
  const attachedServer = attachServer(server as Parameters<typeof attachServer>[0], limits, false)
  return (socket, kid) => attachedServer.serveConnection(socket, kid)
}

/**
 * Sends the body in pieces until it is complete or the stream closes. After a delay it catches up,
 * because a real client would not be delayed together with the server.
 */
function sendSlowly(stream: Writable, { piece, pieces }: UploadPattern, onSent = () => {}): void {
  const startedAt = performance.now()
  let sentPieces = 0
  const timer = setInterval(() => {
    const duePieces = Math.min(pieces, Math.round((performance.now() - startedAt) / 50))
    if (stream.writable) stream.write('x'.repeat(piece * (duePieces - sentPieces)))
    sentPieces = duePieces
    if (sentPieces < pieces) return
    clearInterval(timer)
    onSent()
  }, 50)
  stream.once('close', () => clearInterval(timer))
}

/** Uploads over a socket and returns the first bytes of the response. */
async function upload(socket: Socket, head: string, pattern: UploadPattern): Promise<string> {
  socket
    .on('error', () => {})
    .setNoDelay()
    .write(head)
  sendSlowly(socket, pattern)
  const [text] = await withTimeout(once(socket, 'data'), 'an answer')
  socket.destroy()
  return String(text)
}

async function uploadOverHttp2(port: number, pattern: UploadPattern): Promise<string> {
  const session = connectHttp2(`http://127.0.0.1:${port}`)
  const stream = session.request({ ':method': 'POST', ':path': '/' }).on('error', () => {})
  // The app responds only after the end of the body.
  sendSlowly(stream, pattern, () => stream.end())
  const [headers] = await withTimeout(once(stream, 'response'), 'an answer')
  session.destroy()
  return String(headers[':status'])
}

function scgiHead({ piece, pieces }: UploadPattern): string {
  const header = `CONTENT_LENGTH\0${piece * pieces}\0SCGI\x001\0`
  return `${header.length}:${header},`
}

const httpHead = ({ piece, pieces }: UploadPattern) => rawPost(piece * pieces, '')

interface Row {
  readonly handler: Handler
  ask(port: number, pattern: UploadPattern): Promise<string>
}

const rows: Record<string, Row> = {
  'HTTP/1': {
    handler: httpHandler(createServer(respondAfterBody)),
    ask: (port, pattern) => upload(connect(port, '127.0.0.1'), httpHead(pattern), pattern),
  },
  'HTTP/1 over TLS': {
    handler: httpHandler(createHttpsServer(tlsOptions, respondAfterBody)),
    ask: (port, pattern) =>
      upload(
        connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false }),
        httpHead(pattern),
        pattern,
      ),
  },
  'HTTP/2': {
    handler: httpHandler(createHttp2Server(respondAfterBody as never)),
    ask: uploadOverHttp2,
  },
  SCGI: {
    handler: serveScgi(
      async (_env, body, out) => {
        for await (const _ of body);
        out.end('Status: 200 OK\r\n\r\n')
      },
      { ...scgiLimits(), requestTimeout, leastRate: minRate },
    ),
    ask: (port, pattern) => upload(connect(port, '127.0.0.1'), scgiHead(pattern), pattern),
  },
}

for (const [name, { handler, ask }] of Object.entries(rows)) {
  t.test(`${name}: a steady upload succeeds, and a trickling one gets a 408`, async (t: Test) => {
    const { port } = await HttpTestServer.start(t, handler)
    const [taken, cut] = await Promise.all([ask(port, steadyUpload), ask(port, tricklingUpload)])
    t.match(taken, /200/)
    t.match(cut, /408/)
  })

  t.test(`${name}: a steady upload survives a blocked event loop`, async (t: Test) => {
    const { port } = await HttpTestServer.start(t, handler)
    const timer = setTimeout(() => blockEventLoop(1.5 * requestTimeout), 200)
    t.teardown(() => clearTimeout(timer))
    t.match(await ask(port, steadyUpload), /200/)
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
  const startedAt = performance.now() - 59_000
  const input = (limits = {}) =>
    new RequestInput(
      connection as unknown as BlockingConnection,
      15_000,
      Buffer.alloc(0),
      startedAt,
      scgiLimits(limits),
    )
  t.equal(input().read().length, 15_000)
  t.strictSame(timeouts.splice(0).map(toWholeSeconds), [1, 11, 21])
  input({ requestTimeout: 60_000 }).read()
  t.strictSame(
    timeouts.map(toWholeSeconds),
    [1, 1, 1],
    'an explicit requestTimeout is not extended',
  )
})

const toWholeSeconds = (milliseconds: number) => Math.ceil(milliseconds / 1_000)
