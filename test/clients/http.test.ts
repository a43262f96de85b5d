/** Tests the test suite's HTTP client against plain Node.js servers that fail in various ways. */

import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer as createHttpServer, type RequestListener } from 'node:http'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { ask, bodyOf, Connection } from './http.js'

async function listening(t: Test, server: Server): Promise<number> {
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close())
  return (server.address() as AddressInfo).port
}

const app = (listener: RequestListener) => createHttpServer(listener)
/** A server that answers any data with `reply`, and then ends the connection with `end`. */
function saying(words: string, end = (socket: Socket): unknown => socket.end()): Server {
  return createServer((socket) => {
    socket.on('error', () => {})
    socket.once('data', () => socket.write(words, () => end(socket)))
  })
}
const sumOf = (words: string) => createHash('sha1').update(words).digest('hex')

test('HTTP test client: sends sequential and pipelined requests on a keep-alive connection', async (t) => {
  const place = await listening(
    t,
    app(async (request, response) => {
      response.setHeader('X-Asked', request.url ?? '')
      response.write(`${request.method} `)
      response.end(await text(request))
    }),
  )
  const connection = new Connection(place)
  async function* parts() {
    yield 'one '
    yield Buffer.from('two')
  }
  const first = await connection.ask({ path: '/1', body: parts() })
  t.match(first, { status: 200, before: 0, text: 'POST one two', size: 12, failed: undefined })
  t.match(first, { sum: sumOf('POST one two'), headers: { 'x-asked': '/1' } })
  const { askedAt, sentAt = 0, wholeAt = 0, answeredAt = 0, endedAt } = first
  t.ok(askedAt <= sentAt && sentAt <= wholeAt && wholeAt <= answeredAt && answeredAt <= endedAt)
  const more = await Promise.all([
    connection.ask({ path: '/2', body: 'three' }),
    connection.ask({ path: '/3', method: 'HEAD' }),
    connection.ask({ path: '/4', headers: { Connection: 'close' } }),
  ])
  t.match(more, [{ text: 'POST three', before: 1 }, { text: '', before: 2 }, { text: 'GET ' }])
  t.notOk(connection.isKept)
  await connection.closed
  t.match(await connection.ask({ path: '/5' }), { failed: 'closed', status: 0, sentAt: undefined })
})

test('HTTP test client: can read a response slowly', async (t) => {
  const body = 'x'.repeat(3_000_000)
  const place = await listening(
    t,
    app((_, response) => response.end(body)),
  )
  let parts = 0
  const taking = async () => {
    parts++
    await new Promise((resolve) => setImmediate(resolve))
  }
  const answer = await ask(place, { path: '/', taking })
  t.match(answer, { size: body.length, sum: sumOf(body), failed: undefined })
  t.ok(parts > 1 && answer.text.length === 65_536)
})

const head = 'HTTP/1.1 200 OK\r\n'
for (const [title, server, wanted] of [
  [
    'closes without a response',
    () => saying(''),
    { failed: 'closed', status: 0, answeredAt: undefined },
  ],
  [
    'closes in the middle of the body',
    () => saying(`${head}Content-Length: 4\r\n\r\nab`),
    { failed: 'closed', text: 'ab' },
  ],
  [
    'closes in the middle of a chunk',
    () => saying(`${head}Transfer-Encoding: chunked\r\n\r\n4\r\nab`),
    { failed: 'closed' },
  ],
  [
    'sends a body without Content-Length',
    () => saying(`${head}\r\nabc`),
    { failed: undefined, text: 'abc' },
  ],
  ['does not send HTTP', () => saying('hello\r\n'), { failed: 'malformed' }],
  [
    'resets the connection',
    () => saying('', (socket) => socket.resetAndDestroy()),
    { failed: 'reset' },
  ],
  ['silence', () => saying('', () => {}), { failed: 'timeout', status: 0 }],
  [
    'sends 103 Early Hints first',
    () => saying(`HTTP/1.1 103 Early Hints\r\n\r\n${head}\r\n`),
    { status: 200 },
  ],
] as const) {
  test(`HTTP test client: handles the server case "${title}"`, async (t) => {
    const place = await listening(t, server())
    t.match(await ask(place, { path: '/', timeout: title === 'silence' ? 50 : 10_000 }), wanted)
  })
}

test('HTTP test client: reports its own disconnect and a refused connection', async (t) => {
  const place = await listening(
    t,
    saying('', () => {}),
  )
  const connection = new Connection(place)
  const answer = connection.ask({ path: '/' })
  await connection.connected
  await connection.leave('reset')
  t.match(await answer, { failed: 'left' })
  t.match(await ask('/nowhere/at/all'), { failed: 'refused', sentAt: undefined })
  await t.rejects(bodyOf('unix:/nowhere/at/all'), /has failed \(refused\)/)
})
