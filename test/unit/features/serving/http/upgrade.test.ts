/** Connections that switch from HTTP to another protocol: WebSockets and CONNECT tunnels. */

import { createHash } from 'node:crypto'
import { createServer, type IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import t from 'tap'
import { kidOf } from '../../../../../src/features/serving/http/index.js'
import { resolveHttpLimits } from '../../../../../src/features/serving/http/limits/limits.js'
import { prepareHttp } from '../../../../../src/features/serving/http/server/http-service.js'
import type { Kid } from '../../../../../src/kid/runtime/handler/handler.js'
import { sendRequest } from '../../../../support/clients/http.js'
import { rawGet } from '../../../../support/clients/raw-http.js'
import { letTimePass } from '../../../../support/harness/processes.js'
import { HttpTestServer, serve } from './test-server.js'

const upgradeRequest = rawGet(
  '/',
  'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n',
)

/** Completes the WebSocket handshake and echoes everything. */
function echo(request: IncomingMessage, socket: Duplex, head: Buffer): void {
  const websocketGuid = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'
  const acceptHash = createHash('sha1').update(request.headers['sec-websocket-key'] + websocketGuid)
  socket.write(
    `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ${acceptHash.digest('base64')}\r\n\r\n`,
  )
  socket.write(head)
  socket.pipe(socket)
}

const limits = { headersTimeout: 50, requestTimeout: 50, sendTimeout: 50, keepAliveTimeout: 50 }

// This test must run first, because prepareHttp rejects the module once this process listens.
t.test('HTTP upgrade: a module may export `upgrade`, which receives the kid', async (t) => {
  const kids: Kid[] = []
  const upgrade = (request: IncomingMessage, socket: Duplex, head: Buffer, kid: Kid) => {
    kids.push(kid)
    if (request.url === '/fails') throw new Error('no upgrade')
    echo(request, socket, head)
  }
  const app = { default: () => {}, upgrade }
  const { handler } = await prepareHttp(app, '/a/module.js', resolveHttpLimits(limits))
  const testServer = await HttpTestServer.start(t, handler)
  const client = testServer.client(`${upgradeRequest}and more`)
  await client.waitFor(/and more$/)
  t.equal((await client.end()).result, 'ok')
  t.strictSame(
    kids.map(({ number }) => number),
    [7],
  )
  await testServer.ask(upgradeRequest.replace('/', '/fails'))
  t.match(testServer.log, [{ msg: 'the upgrade failed; its connection is closed' }])
})

t.test(
  "HTTP upgrade: the server's own listener gets the connection, and no HTTP timeout closes it",
  async (t) => {
    const server = createServer((_, res) => res.end('plain'))
    const kids: number[] = []
    server.on('upgrade', (request: IncomingMessage) => void kids.push(kidOf(request).number))
    const testServer = await serve(t, server.on('upgrade', echo), limits)
    const client = testServer.client(upgradeRequest)
    await client.waitFor(/Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK\+xOo=\r\n\r\n$/)
    await letTimePass(200)
    testServer.unpark()
    testServer.drain.abort()
    client.send('still here')
    await client.waitFor(/still here$/)
    t.strictSame(kids, [7])
    t.equal((await client.end()).result, 'ok')
    const lateResponse = await testServer.ask(rawGet())
    t.match(lateResponse.text, /plain$/, 'other requests are served as usual')
  },
)

t.test(
  'HTTP upgrade: a server with only an upgrade listener responds 404 to other requests',
  async (t) => {
    const testServer = await serve(t, createServer().on('upgrade', echo))
    t.match(await sendRequest(testServer.port), { status: 404 })
  },
)

t.test('HTTP upgrade: a listener that is added later is used, also for CONNECT', async (t) => {
  const server = createServer((_, res) => res.end('plain'))
  const testServer = await serve(t, server, limits)
  t.match(
    (await testServer.ask(upgradeRequest)).text,
    /plain$/,
    'without an upgrade listener it is a normal request',
  )
  t.match((await testServer.ask('CONNECT a:1 HTTP/1.1\r\nHost: a\r\n\r\n')).text, '')
  server.on('connect', (_, socket: Duplex) => socket.pipe(socket))
  const client = testServer.client('CONNECT a:1 HTTP/1.1\r\nHost: a\r\n\r\nthrough')
  await letTimePass(200)
  client.send(' the tunnel')
  await client.waitFor(/the tunnel$/)
})

t.test('HTTP upgrade: a half-closed client still receives data, as under plain node', async (t) => {
  const server = createServer().on('upgrade', (_, socket: Duplex) => {
    socket.resume().on('end', () => setImmediate(() => socket.end('last words')))
  })
  const testServer = await serve(t, server)
  const client = testServer.client(upgradeRequest)
  t.match(await client.end(), { result: 'ok', text: 'last words' })
})
