/** Tests the test suite's HTTP client against plain Node.js servers that fail in various ways. */

import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer as createHttpServer, type RequestListener } from 'node:http'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { Connection, fetchBody, sendRequest } from './http.js'

async function listen(t: Test, server: Server): Promise<number> {
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close())
  return (server.address() as AddressInfo).port
}

const app = (listener: RequestListener) => createHttpServer(listener)
/** A server that answers any data with `reply`, and then ends the connection with `end`. */
function replyingServer(reply: string, end = (socket: Socket): unknown => socket.end()): Server {
  return createServer((socket) => {
    socket.on('error', () => {})
    socket.once('data', () => socket.write(reply, () => end(socket)))
  })
}
const sha1 = (content: string) => createHash('sha1').update(content).digest('hex')

test('HTTP test client: sends sequential and pipelined requests on a keep-alive connection', async (t) => {
  const port = await listen(
    t,
    app(async (request, response) => {
      response.setHeader('X-Asked', request.url ?? '')
      response.write(`${request.method} `)
      response.end(await text(request))
    }),
  )
  const connection = new Connection(port)
  async function* parts() {
    yield 'one '
    yield Buffer.from('two')
  }
  const first = await connection.request({ path: '/1', body: parts() })
  t.match(first, { status: 200, before: 0, text: 'POST one two', size: 12, failed: undefined })
  t.match(first, { sum: sha1('POST one two'), headers: { 'x-asked': '/1' } })
  const { askedAt, sentAt = 0, wholeAt = 0, answeredAt = 0, endedAt } = first
  t.ok(askedAt <= sentAt && sentAt <= wholeAt && wholeAt <= answeredAt && answeredAt <= endedAt)
  const laterAnswers = await Promise.all([
    connection.request({ path: '/2', body: 'three' }),
    connection.request({ path: '/3', method: 'HEAD' }),
    connection.request({ path: '/4', headers: { Connection: 'close' } }),
  ])
  t.match(laterAnswers, [
    { text: 'POST three', before: 1 },
    { text: '', before: 2 },
    { text: 'GET ' },
  ])
  t.notOk(connection.isReusable)
  await connection.closed
  t.match(await connection.request({ path: '/5' }), {
    failed: 'closed',
    status: 0,
    sentAt: undefined,
  })
})

test('HTTP test client: can read a response slowly', async (t) => {
  const body = 'x'.repeat(3_000_000)
  const port = await listen(
    t,
    app((_, response) => response.end(body)),
  )
  let partCount = 0
  const countPart = async () => {
    partCount++
    await new Promise((resolve) => setImmediate(resolve))
  }
  const answer = await sendRequest(port, { path: '/', onBodyPart: countPart })
  t.match(answer, { size: body.length, sum: sha1(body), failed: undefined })
  t.ok(partCount > 1 && answer.text.length === 65_536)
})

const okStatusLine = 'HTTP/1.1 200 OK\r\n'
for (const [title, server, expected] of [
  [
    'closes without a response',
    () => replyingServer(''),
    { failed: 'closed', status: 0, answeredAt: undefined },
  ],
  [
    'closes in the middle of the body',
    () => replyingServer(`${okStatusLine}Content-Length: 4\r\n\r\nab`),
    { failed: 'closed', text: 'ab' },
  ],
  [
    'closes in the middle of a chunk',
    () => replyingServer(`${okStatusLine}Transfer-Encoding: chunked\r\n\r\n4\r\nab`),
    { failed: 'closed' },
  ],
  [
    'sends a body without Content-Length',
    () => replyingServer(`${okStatusLine}\r\nabc`),
    { failed: undefined, text: 'abc' },
  ],
  ['does not send HTTP', () => replyingServer('hello\r\n'), { failed: 'malformed' }],
  [
    'resets the connection',
    () => replyingServer('', (socket) => socket.resetAndDestroy()),
    { failed: 'reset' },
  ],
  ['silence', () => replyingServer('', () => {}), { failed: 'timeout', status: 0 }],
  [
    'sends 103 Early Hints first',
    () => replyingServer(`HTTP/1.1 103 Early Hints\r\n\r\n${okStatusLine}\r\n`),
    { status: 200 },
  ],
] as const) {
  test(`HTTP test client: handles the server case "${title}"`, async (t) => {
    const port = await listen(t, server())
    t.match(
      await sendRequest(port, { path: '/', timeout: title === 'silence' ? 50 : 10_000 }),
      expected,
    )
  })
}

test('HTTP test client: reports its own disconnect and a refused connection', async (t) => {
  const port = await listen(
    t,
    replyingServer('', () => {}),
  )
  const connection = new Connection(port)
  const answer = connection.request({ path: '/' })
  await connection.connected
  await connection.disconnect('reset')
  t.match(await answer, { failed: 'left' })
  t.match(await sendRequest('/nowhere/at/all'), { failed: 'refused', sentAt: undefined })
  await t.rejects(fetchBody('unix:/nowhere/at/all'), /has failed \(refused\)/)
})
