/** How a kid classifies the requests of real Node.js servers and clients. */

import { once } from 'node:events'
import { createServer, type RequestListener, type ServerResponse } from 'node:http'
import * as http2 from 'node:http2'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { pipeline, Readable } from 'node:stream'
import { test } from 'tap'
import { recordHttp2Abort } from '../../../../../src/features/serving/http/destroyed-by-app.js'
import { ObservedHttpRequest } from '../../../../../src/features/serving/http/observed-request.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { KidEntry } from './kid-entry.js'

/** Records one request as a kid does. Resolves with its outcome when the response has closed. */
async function classify(response: ServerResponse): Promise<string> {
  const kid = new KidEntry()
  const observed = new ObservedHttpRequest(response, 0, {} as never)
  const open = kid.outcomes.onRequest(observed, 0)
  await once(response, 'close')
  kid.outcomes.onResponseEnd(open, observed)
  const { outcomes } = kid.readWithOutcomes()
  return (
    (['good', 'failed', 'neutral'] as const).filter((name) => outcomes[name] > 0).join() || 'none'
  )
}

const answer =
  (status: number): RequestListener =>
  (_, response) =>
    response.writeHead(status).end()
const wait = () => {}
const midStream =
  (action: RequestListener): RequestListener =>
  (request, response) =>
    response.write('a', () => action(request, response))
const leave = (client: Socket) => client.once('data', () => client.destroy())
const reset = (client: Socket) => client.once('data', () => client.resetAndDestroy())
const drop: RequestListener = ({ socket }) => Object.assign(socket, { wasDropped: true }).destroy()
const sendForever: RequestListener = (_, response) => {
  const source = new Readable({ read: () => void source.push(Buffer.alloc(65_536)) })
  pipeline(source, response, wait)
}
const destroyOnWriteError: RequestListener = (request, response) =>
  response.write(Buffer.alloc(65_536), (error) =>
    error ? response.destroy(error) : setImmediate(destroyOnWriteError, request, response),
  )
const declare =
  (length: number, body: string, status = 200): RequestListener =>
  (_, response) =>
    response.writeHead(status, { 'Content-Length': length }).end(body)
/** What Node.js 22.12 stores for the Content-Length of Express. */
const declareAsText: RequestListener = (_, response) =>
  Object.assign(response.writeHead(200, { 'Content-Length': '1' }), { _contentLength: '1' }).end(
    'a',
  )
const delegateToNginx: RequestListener = (_, response) =>
  response.writeHead(200, { 'Content-Length': 4, 'x-accel-redirect': '/file' }).end()
const sendLargeBody: RequestListener = (_, response) => {
  const half = Buffer.alloc(16_000_000)
  response.setHeader('Content-Length', 2 * half.length).write(half)
  setImmediate(() => response.end(half))
}
const upstreamError = () => Object.assign(new Error(), { code: 'ECONNRESET', syscall: 'read' })

test('OutcomeWriter: an HTTP/1 request counts as failed only if the app, not the client, caused it', async (t) => {
  const table: [string, RequestListener, (client: Socket) => unknown, string][] = [
    ['200', answer(200), wait, 'good'],
    ['404', answer(404), wait, 'good'],
    ['500', answer(500), wait, 'failed'],
    ['501', answer(501), wait, 'neutral'],
    ['502', answer(502), wait, 'failed'],
    ['503', answer(503), wait, 'neutral'],
    ['504', answer(504), wait, 'failed'],
    ['socket.destroy()', ({ socket }) => socket.destroy(), wait, 'failed'],
    ['socket.resetAndDestroy()', ({ socket }) => socket.resetAndDestroy(), wait, 'failed'],
    ['request.destroy()', (request) => request.destroy(), wait, 'failed'],
    ['response.destroy()', (_, response) => response.destroy(), wait, 'failed'],
    [
      "with an upstream's error",
      (_, response) => response.destroy(upstreamError()),
      wait,
      'failed',
    ],
    ['the client closes', wait, (client) => client.destroy(), 'none'],
    ['the client resets', wait, (client) => client.resetAndDestroy(), 'none'],
    ['the client sends garbage', wait, (client) => client.write('no chunk\r\n'), 'none'],
    ['a stream ends', midStream((_, response) => response.end()), wait, 'good'],
    ['a stream is destroyed', midStream((_, out) => out.destroy()), wait, 'failed'],
    ["a stream's socket is destroyed", midStream(({ socket }) => socket.destroy()), wait, 'failed'],
    ['its upstream fails', midStream((_, out) => out.destroy(upstreamError())), wait, 'failed'],
    ['end() after destroy()', midStream((_, out) => out.destroy().end()), wait, 'failed'],
    ['the client closes a stream', midStream(wait), leave, 'none'],
    ['the client resets a stream', midStream(wait), reset, 'none'],
    ['the client leaves a pipeline', sendForever, leave, 'none'],
    ['the app destroys a stream that its client left', destroyOnWriteError, leave, 'none'],
    ['preforkd cuts a stream', midStream(drop), wait, 'none'],
    ['the client leaves a 500', (_, out) => out.writeHead(500).write('a'), leave, 'failed'],
    ['the client resets a 502', (_, out) => out.writeHead(502).write('a'), reset, 'failed'],
    ['a body as long as its Content-Length', declare(3, '\u20ac'), wait, 'good'],
    ['a Content-Length that is stored as text', declareAsText, wait, 'good'],
    ['a body that lacks one byte', declare(4, 'abc'), wait, 'failed'],
    ['a missing body', declare(4, ''), wait, 'failed'],
    ['a body that nginx supplies', delegateToNginx, wait, 'good'],
    ['304 with a Content-Length', declare(4, '', 304), wait, 'good'],
  ]
  for (const [title, app, actAsClient, expected] of table) {
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', wait)
    client.write('POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n')
    const [request, response] = await once(server, 'request')
    const outcome = classify(response)
    app(request, response)
    actAsClient(client)
    t.equal(await outcome, expected, title)
    client.destroy()
    await once(server.close(), 'close')
  }
})

test('OutcomeWriter: a body is short only if the app has left bytes out', async (t) => {
  const outcomes: Promise<string>[] = []
  const server = createServer((request, response) => {
    outcomes.push(classify(response))
    if (request.url === '/large') sendLargeBody(request, response)
    else declare(4, request.url ?? '')(request, response)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => once(server.close(), 'close'))
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const send = async (...lines: string[]) => {
    client.write(lines.map((line) => `${line} HTTP/1.1\r\nHost: a\r\n\r\n`).join(''))
    await once(server, 'request')
    while (outcomes.length < lines.length) await new Promise(setImmediate)
    return (await Promise.all(outcomes.splice(0))).join()
  }
  t.equal(await send('HEAD /'), 'good', 'HEAD')
  t.equal(await send('GET /abc', 'GET /abc', 'GET /abc'), 'good,good,good', 'pipelined requests')
  t.equal(await send('GET /ab'), 'failed', 'a short body after other responses')
  server.once('request', () => setImmediate(() => client.destroy()))
  t.not(await send('GET /large'), 'failed', 'a download that the client leaves after end()')
})

test('OutcomeWriter: a 500 fails once, while its body is still open', async (t) => {
  const clock = new FakeClock(t)
  const kid = new KidEntry()
  const request = { startedAt: clock.now, method: 'GET', url: '/', sentStatus: 500 }
  const open = kid.outcomes.onRequest(request, 0)
  clock.advance(250)
  t.has(kid.readWithOutcomes().outcomes, { failed: 1, streams: 0 })
  kid.outcomes.endRequest(open, 'failed', clock.now)
  t.has(kid.readWithOutcomes().outcomes, { failed: 1, streams: 0 })
})

test('OutcomeWriter: an HTTP/2 request fails if the app destroys it, not if the client leaves', async (t) => {
  const table = [
    ['end', 'good'],
    ['destroy', 'failed'],
    ['cancel', 'none'],
    ['reset without an error', 'none'],
    ['disconnect', 'none'],
  ] as const
  const rows = ['before', 'after'].flatMap((when) => table.map((row) => [when, ...row] as const))
  for (const [when, action, expected] of rows) {
    const server = http2.createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
    const session = http2.connect('http://localhost', { createConnection: () => socket })
    const stream = session.on('error', wait).request().on('error', wait)
    const [, response] = await once(server, 'request')
    const outcome = classify(response)
    response.stream.once('aborted', () => recordHttp2Abort(response.stream))
    if (when === 'after') {
      response.write('a')
      await once(stream, 'data')
    }
    if (action === 'end') response.end()
    else if (action === 'destroy') response.destroy()
    else if (action === 'reset without an error') stream.destroy()
    else if (action === 'cancel') stream.close(http2.constants.NGHTTP2_CANCEL)
    else socket.destroy()
    t.equal(await outcome, expected, `${action}, ${when} the headers`)
    session.destroy()
    server.close()
    await once(server, 'close')
  }
})

test('OutcomeWriter: a request is in one count at a time, and a stream counts once it has ended', async (t) => {
  const clock = new FakeClock(t)
  const kid = new KidEntry()
  const events = { startedAt: clock.now, method: 'GET', url: '/b', sentStatus: undefined }
  const slow = kid.startRequest('/a')
  const stream = kid.outcomes.onRequest(events, 0)
  const abandoned = kid.startRequest('/c')
  const read = () => {
    const { good, streams, endedStreams, ...waits } = kid.readWithOutcomes().outcomes
    const histograms = [waits.waiting, waits.answered, waits.abandoned]
    const [waiting, answered, abandoned] = histograms.map((buckets) => [...buckets.slice(0, 3)])
    return { good, openStreams: streams - endedStreams, waiting, answered, abandoned }
  }
  clock.advance(500)
  t.strictSame(read(), {
    good: 0,
    openStreams: 0,
    waiting: [3, 0, 0],
    answered: [0, 0, 0],
    abandoned: [0, 0, 0],
  })
  Object.assign(events, { sentStatus: 200 })
  clock.advance(500)
  t.strictSame(read(), {
    good: 0,
    openStreams: 1,
    waiting: [0, 2, 0],
    answered: [1, 0, 0],
    abandoned: [0, 0, 0],
  })
  kid.outcomes.endRequest(slow, 'good', clock.now)
  kid.outcomes.endRequest(stream, 'good', clock.now)
  kid.outcomes.endRequest(abandoned, undefined, clock.now)
  t.strictSame(read(), {
    good: 2,
    openStreams: 0,
    waiting: [0, 0, 0],
    answered: [1, 1, 0],
    abandoned: [0, 1, 0],
  })
  clock.advance(250)
  t.equal(clock.timerCount, 0, 'an idle kid is not woken')
})

test('OutcomeWriter: reports 500, 502 and 504 as failures, but not the 503 of a busy app', async (t) => {
  const isReported = (status: number) => new KidEntry().respond(status).reportedFailures > 0
  t.strictSame([200, 404, 499, 500, 501, 502, 503, 504].filter(isReported), [500, 502, 504])
})
