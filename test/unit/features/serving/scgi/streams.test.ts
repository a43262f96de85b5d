/**
 * The header, body and response of an SCGI request on a socket, with a clock that the test moves.
 */

import { once } from 'node:events'
import { PassThrough, Readable, type Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { type Test, test } from 'tap'
import { ScgiClientError } from '../../../../../src/features/serving/scgi/client-error.js'
import { readHeader, scgi } from '../../../../../src/features/serving/scgi/handler.js'
import type { Produce } from '../../../../../src/features/serving/scgi/index.js'
import { type ScgiOptions, scgiLimits } from '../../../../../src/features/serving/scgi/limits.js'
import {
  type CgiResponse,
  produceCgiLike,
} from '../../../../../src/features/serving/scgi/produce-cgi-like.js'
import { RequestBody } from '../../../../../src/features/serving/scgi/request-body.js'
import { Response } from '../../../../../src/features/serving/scgi/response.js'
import { keepsErrorsKey, slotKey } from '../../../../../src/kid/runtime/handler/shared-symbols.js'
import { requestObservers } from '../../../../../src/kid/runtime/requests.js'
import { MAX_DURATION_MS } from '../../../../../src/options/durations.js'
import { FakeClock, pollUntil, runTurns } from '../../../../support/harness/fake-clock.js'
import { connectPair } from '../../socket-pair.js'

function header(contentLength: number, ...more: string[]): string {
  const fields = ['CONTENT_LENGTH', contentLength, 'SCGI', 1, ...more, ''].join('\0')
  return `${fields.length}:${fields},`
}

/** Serves one connection. `counts.cut` is how often it was counted as cut off by a limit. */
function serve(t: Test, produce: Produce, options?: ScgiOptions) {
  const { socket, peer } = connectPair(t)
  const counts = { cut: 0, errors: 0 }
  const log = { debug() {}, warn: () => counts.errors++, error: () => counts.errors++ }
  const kid = { log, waited: 4, [keepsErrorsKey]: true, [slotKey]: { markCut: () => counts.cut++ } }
  return { socket, peer, counts, served: scgi(produce, options)(socket, kid as never) }
}

test('SCGI limits: the bounds are inclusive, and 0 or Infinity turns a timeout off', async (t) => {
  const bounds = {
    maxHeaderBytes: [1, 2 ** 24],
    maxHeaders: [2, 1_000_000],
    sendTimeout: [1, MAX_DURATION_MS],
  } as const
  for (const [name, [min, max]] of Object.entries(bounds)) {
    for (const value of [min, max]) t.has(scgiLimits({ [name]: value }), { [name]: value })
    for (const value of [min - 2, max + 1, '5'])
      t.throws(() => scgiLimits({ [name]: value }), { message: new RegExp(`^${name} must be`) })
  }
  for (const requestTimeout of [0, Infinity])
    t.has(scgiLimits({ requestTimeout }), { requestTimeout: Infinity, leastRate: Infinity })
  t.equal(scgiLimits().leastRate, 500)
})

test('SCGI header: the shorter of the two timeouts applies, and only a timeout is counted as cut', async (t) => {
  const clock = new FakeClock(t)
  const late = [{ headersTimeout: 50 }, { requestTimeout: 50 }].map((o) => serve(t, () => {}, o))
  const unlimited = serve(t, () => {}, { headersTimeout: 0, requestTimeout: 0 })
  clock.advance(50)
  unlimited.peer.write('x')
  for (const each of [...late, unlimited]) {
    await pollUntil(() => each.peer.closed)
    t.match(each.peer.text, each === unlimited ? /^Status: 400 / : /^Status: 408 /)
    t.equal(each.counts.cut, each === unlimited ? 0 : 1)
  }
})

test('SCGI header: one that has arrived is read before a late timeout fires', async (t) => {
  const clock = new FakeClock(t)
  const { peer, counts } = serve(t, (_env, _body, out) => out.end('ok'), { headersTimeout: 50 })
  peer.write(header(0))
  clock.advance(50)
  await pollUntil(() => peer.closed)
  t.strictSame([peer.text, counts.cut], ['ok', 0])
})

test('SCGI header: afterwards the socket is paused, and no listener or timer is left', async (t) => {
  const clock = new FakeClock(t)
  const socket = new PassThrough().pause()
  const result = readHeader(socket as never, scgiLimits())
  const timerCount = clock.timerCount
  socket.write(`${header(4)}body`)
  t.has(await result, { contentLength: 4 })
  t.strictSame([socket.isPaused(), `${socket.read()}`], [true, 'body'])
  t.strictSame([countListeners(socket), clock.timerCount], [0, timerCount - 1])
  const closed = readHeader(socket as never, scgiLimits())
  socket.destroy()
  t.equal(await closed, undefined)
})

function countListeners(socket: PassThrough): number {
  return ['data', 'end', 'close'].flatMap((event) => socket.listeners(event)).length
}

function openBody(t: Test, length: number, options: ScgiOptions = {}) {
  const socket = new PassThrough().pause()
  const body = new RequestBody(socket as never, length, performance.now(), scgiLimits(options))
  t.teardown(() => void body.destroy())
  return { socket, body }
}

test('SCGI body: requestTimeout runs only while the handler waits for the client', async (t) => {
  const clock = new FakeClock(t)
  const { socket, body } = openBody(t, 1_000_000, { requestTimeout: 100 })
  clock.advance(1_000)
  body.read()
  clock.advance(60)
  socket.write(Buffer.alloc(100_000))
  await runTurns()
  t.ok(socket.isPaused())
  clock.advance(1_000)
  body.read()
  clock.advance(39)
  await runTurns()
  t.equal(body.errored, null)
  clock.advance(1)
  await runTurns()
  t.match(body.errored, { code: 'ERR_SCGI_REQUEST_TIMEOUT', message: /100000 of 1000000 bytes/ })
  t.strictSame([socket.isPaused(), countListeners(socket)], [true, 0])
})

test('SCGI body: requestTimeout stands still between the reads of a handler', async (t) => {
  const clock = new FakeClock(t)
  const readers: Record<string, (body: Readable) => () => unknown> = {
    iterator(body) {
      const iterator = body[Symbol.asyncIterator]()
      return () => iterator.next().catch(() => {})
    },
    pause(body) {
      body.on('data', () => body.pause())
      return () => body.resume()
    },
  }
  for (const [name, createReader] of Object.entries(readers)) {
    const { socket, body } = openBody(t, 10, { requestTimeout: 100 })
    const readNext = createReader(body)
    const pass = async (durationMs: number) => {
      await runTurns()
      clock.advance(durationMs)
      await runTurns()
    }
    readNext()
    await pass(60)
    socket.write('a')
    await pass(1_000)
    readNext()
    await pass(39)
    t.equal(body.errored, null, name)
    await pass(1)
    t.match(body.errored, { code: 'ERR_SCGI_REQUEST_TIMEOUT' }, name)
  }
})

test('SCGI body: by default, every 500 bytes extend the request timeout by one second', async (t) => {
  const clock = new FakeClock(t)
  const { socket, body } = openBody(t, 2_000)
  const endless = openBody(t, 1, { requestTimeout: 0 })
  const timerCount = clock.timerCount
  endless.body.read()
  t.equal(clock.timerCount, timerCount, 'without a limit, there is no timer')
  body.resume()
  await runTurns()
  clock.advance(30_000)
  socket.write(Buffer.alloc(1_000))
  await runTurns()
  clock.advance(31_999)
  await runTurns()
  t.equal(body.errored, null)
  clock.advance(1)
  await runTurns()
  t.match(body.errored, { code: 'ERR_SCGI_REQUEST_TIMEOUT' })
})

test('SCGI body: ends after exactly its length, and releases the socket', async (t) => {
  const clock = new FakeClock(t)
  for (const length of [0, 4]) {
    const { socket, body } = openBody(t, length)
    socket.write('bodyextra')
    t.equal((await body.toArray()).join(''), 'body'.slice(0, length))
    t.strictSame([socket.isPaused(), countListeners(socket)], [true, 0])
    clock.advance(100_000)
  }
  const gone = new PassThrough().destroy()
  const { errored } = new RequestBody(gone as never, 1, 0, scgiLimits())
  t.match(errored, { name: 'ScgiClientError', message: 'the body ended after 0 of 1 bytes' })
  t.ok(errored instanceof ScgiClientError)
})

test('SCGI: a body that times out is counted as cut, and a handler error is not', async (t) => {
  const clock = new FakeClock(t)
  let isReading = false
  const late = serve(t, (_, body) => {
    isReading = true
    return body.toArray()
  })
  const failing = serve(t, (_, __, out) => {
    out.end('complete')
    throw new Error('afterwards')
  })
  for (const { peer } of [late, failing]) peer.write(header(1))
  await pollUntil(() => isReading && failing.peer.closed)
  await runTurns()
  clock.advance(60_000)
  await pollUntil(() => late.peer.closed)
  t.match(late.peer.text, /^Status: 408 /)
  t.strictSame(late.counts, { cut: 1, errors: 0 })
  t.strictSame([failing.peer.text, failing.counts], ['complete', { cut: 0, errors: 1 }])
})

test('SCGI: request observers get the method, URL and client from the web server, and the status', async (t) => {
  const observed: unknown[] = []
  requestObservers.push({
    onRequest: () => {},
    onResponseEnd: (_, { socket, kid: __, ...request }) =>
      observed.push({ ...request, bytes: socket.bytesWritten }),
  })
  t.teardown(() => void requestObservers.pop())
  const respond = produceCgiLike(() => ({ status: 404, body: 'none' }))
  const { peer } = serve(t, respond)
  const env = { REMOTE_ADDR: '::ffff:192.0.2.7', REQUEST_METHOD: 'PUT', REQUEST_URI: '/a' }
  peer.write(header(0, ...Object.entries(env).flat()))
  await pollUntil(() => peer.closed && observed.length > 0)
  const request = {
    reportedAddress: '192.0.2.7',
    method: 'PUT',
    url: '/a',
    protocol: 'SCGI',
    queuedMs: 4,
  }
  t.has(observed, [{ ...request, status: 404, sentStatus: 404, bytes: peer.text.length }])
})

test('SCGI response: retains its first 4 KiB only if a request observer needs them', async (t) => {
  for (const firstBytes of [undefined, '']) {
    const { socket, peer } = connectPair(t)
    const response = Object.assign(new Response(socket, Infinity, {} as never, () => {}), {
      firstBytes,
    })
    t.equal(response.hasStarted, false)
    response.cork()
    for (const part of ['a', 'b', 'c']) response.write(part.repeat(3_000))
    t.equal(response.hasStarted, true)
    response.end()
    await pollUntil(() => peer.closed && response.closed)
    t.equal(response.firstBytes, firstBytes === '' ? peer.text.slice(0, 4_096) : undefined)
    t.strictSame([peer.text.length, response.errored], [9_000, null])
  }
})

test('SCGI response: sendTimeout counts only while data is unsent, however late that is', async (t) => {
  const clock = new FakeClock(t)
  const { socket, peer } = connectPair(t)
  let timeoutCount = 0
  const kid = { [slotKey]: { markCut: () => timeoutCount++ } }
  const response = new Response(socket, 1_000, kid as never, () => {})
  const pass = async (durationMs: number) => {
    clock.advance(durationMs)
    await runTurns()
  }
  response.write(Buffer.alloc(1_000_000))
  await pollUntil(() => peer.text.length === 1_000_000)
  for (let second = 0; second < 5; second++) await pass(1_000)
  t.strictSame([response.destroyed, timeoutCount], [false, 0])
  peer.pause()
  response.write(Buffer.alloc(16_000_000))
  for (let second = 0; second < 5; second++) {
    while (peer.read() !== null);
    await runTurns()
    await pass(1_000)
  }
  t.equal(response.errored, null, 'a client that reads slowly is not cut')
  for (let second = 0; second < 3; second++) await pass(1_000)
  t.match(response.errored, { code: 'ERR_SCGI_SEND_TIMEOUT', isTimeout: true })
  t.strictSame([socket.destroyed, timeoutCount], [true, 1])
})

test('SCGI: a source that ends after the handler has returned is sent whole, also to a slow client', async (t) => {
  const clock = new FakeClock(t)
  for (const end of [true, false]) {
    const { socket, peer, counts, served } = serve(t, (_env, _body, out) => {
      const source = Readable.from([Buffer.alloc(4_000_000), 'a', 'b'])
      source.pipe(out, { end })
      if (!end) source.on('end', () => out.end())
    })
    peer.pause().write(header(0))
    await pollUntil(() => socket.writableLength > 0 || socket.destroyed)
    clock.advance(5_000)
    await runTurns()
    peer.resume()
    await served
    await pollUntil(() => peer.closed)
    t.strictSame([peer.text.length, counts.errors], [4_000_002, 0])
  }
})

/** Serves a request whose handler pipes `source` with `end: false`, and returns `result`. */
async function serveOpenPipe(t: Test, result?: Promise<void>, contentLength = 0) {
  const source = new PassThrough()
  let response!: Writable
  const connection = serve(t, (_env, body, out) => {
    body.resume()
    response = source.pipe(out, { end: false })
    return result
  })
  source.write('head ')
  connection.peer.write(header(contentLength))
  await pollUntil(() => connection.peer.text === 'head ')
  return { ...connection, source, response }
}

test('SCGI: a handler that pipes with end: false ends its response itself, however late', async (t) => {
  const clock = new FakeClock(t)
  for (const result of [undefined, Promise.resolve()]) {
    const { peer, counts, served, source, response } = await serveOpenPipe(t, result)
    await clock.advanceAsync(60_000)
    source.end('rows ')
    await pollUntil(() => source.readableEnded)
    await clock.advanceAsync(60_000)
    response.end('trailer')
    await served
    await pollUntil(() => peer.closed)
    t.strictSame([peer.text, counts.errors, clock.timerCount], ['head rows trailer', 0, 0])
  }
})

test('SCGI: a response that is never ended is cut 30 s after both its last write and the FIN', async (t) => {
  const clock = new FakeClock(t)
  for (const sourceEnds of [true, false]) {
    const { socket, peer, counts, served, source, response } = await serveOpenPipe(t)
    if (sourceEnds) source.end()
    await once(peer.end(), 'finish')
    await clock.advanceAsync(29_000)
    response.write('more')
    await clock.advanceAsync(30_000)
    t.strictSame([socket.destroyed, counts.errors], [false, 0], 'the client may still be reading')
    await clock.advanceAsync(1_000)
    await served
    t.strictSame([socket.destroyed, socket.writableEnded, counts.errors], [true, false, 1])
  }
})

test('SCGI: a client whose body times out cannot hold a response that is never ended', async (t) => {
  const clock = new FakeClock(t)
  const { socket, served } = await serveOpenPipe(t, undefined, 5)
  await clock.advanceAsync(scgiLimits().requestTimeout + 32_000)
  await served
  t.strictSame([socket.destroyed, socket.writableEnded], [true, false])
})

test('SCGI: a promise that covers its pipe with end: false ends the response', async (t) => {
  const { peer, counts } = serve(t, async (_env, _body, out) => {
    await pipeline(Readable.from(['a']), out, { end: false })
    out.write('b')
  })
  peer.write(header(0))
  await pollUntil(() => peer.closed)
  t.strictSame([peer.text, counts.errors], ['ab', 0])
})

test('SCGI: a source that fails or stays open after the handler has returned is cut', async (t) => {
  const clock = new FakeClock(t)
  for (const fails of [true, false]) {
    const source = new PassThrough()
    source.write('half')
    const { socket, peer, counts, served } = serve(t, (_env, _body, out) => source.pipe(out))
    peer.on('error', () => {}).write(header(0))
    await pollUntil(() => peer.text === 'half')
    if (fails) source.destroy()
    clock.advance(fails ? 20 : 1_000)
    await served
    t.strictSame([socket.destroyed, socket.writableEnded, counts.errors], [true, false, 1])
  }
})

test('produceCgiLike: a result that would be lost is a TypeError', async (t) => {
  const bare = ['text', Buffer.from('a'), Readable.from([]), undefined]
  const headers = ['a: b', ['a', 'b'], Promise.resolve({})].map((headers) => ({ headers }))
  for (const response of [...bare, ...headers, { body: {} }]) {
    const produce = produceCgiLike(() => response as never)
    const result = produce({}, Readable.from([]), new PassThrough(), {} as never)
    await t.rejects(result as Promise<void>, TypeError)
  }
})

async function* reuseBuffer(): AsyncGenerator<Buffer> {
  const buffer = Buffer.alloc(1)
  for (const letter of 'abc') yield buffer.fill(letter)
}

test('produceCgiLike: sends one header, with the length in bytes if it is known', async (t) => {
  const [text, bytes] = ['text/plain; charset=utf-8', 'application/octet-stream']
  const rows: [CgiResponse, expected: string][] = [
    [{ body: 'é' }, `Content-Type: ${text}\r\nContent-Length: 2\r\n\r\né`],
    [{ body: Buffer.from('a') }, `Content-Type: ${bytes}\r\nContent-Length: 1\r\n\r\na`],
    [
      { body: 'a', headers: { 'content-type': 'b', 'CONTENT-LENGTH': 1 } },
      'content-type: b\r\nCONTENT-LENGTH: 1\r\n\r\na',
    ],
    [{ body: Readable.from(['a', 'b']) }, `Content-Type: ${bytes}\r\n\r\nab`],
    [{ body: Readable.from([]) }, `Content-Type: ${bytes}\r\n\r\n`],
    [{ headers: { Location: undefined } }, '\r\n'],
    [{ body: reuseBuffer() }, `Content-Type: ${bytes}\r\n\r\nabc`],
    [{ body: Uint8Array.of(97).buffer }, `Content-Type: ${bytes}\r\nContent-Length: 1\r\n\r\na`],
    [{ headers: new Map([['A', 1]]), body: null }, 'A: 1\r\n\r\n'],
    [
      { headers: new Headers(['a', 'b'].map((value) => ['Set-Cookie', value])) },
      'set-cookie: a\r\nset-cookie: b\r\n\r\n',
    ],
  ]
  for (const [response, expected] of rows) {
    const out = new PassThrough()
    const sent = out.toArray()
    await produceCgiLike(() => response)({}, Readable.from([]), out, {} as never)
    t.equal((await sent).join(''), `Status: 200 OK\r\n${expected}`)
  }
})
