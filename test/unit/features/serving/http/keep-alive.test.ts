/**
 * Keep-alive: an idle connection holds no slot, closes only after that was announced, and loses no
 * request that has arrived.
 */

import { getEventListeners } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { test } from 'tap'
import { RequestLogger } from '../../../../../src/features/monitoring/access-log/kid/request-logger.js'
import { http } from '../../../../../src/features/serving/http/server/http-service.js'
import { requestObservers } from '../../../../../src/kid/runtime/requests.js'
import { countMatches, rawGet, rawPost } from '../../../../support/clients/raw-http.js'
import { letTimePass, waitUntil } from '../../../../support/harness/processes.js'
import { HttpTestServer, serve } from './test-server.js'

/**
 * An app that responds at once, except that /late and /begun wait for the test, and /stubborn
 * insists on keep-alive.
 */
function createApp() {
  const lateResponses: ServerResponse[] = []
  const paths: (string | undefined)[] = []
  const app = (req: { url?: string | undefined }, res: ServerResponse) => {
    paths.push(req.url)
    if (req.url === '/late') lateResponses.push(res)
    else if (req.url === '/begun') {
      lateResponses.push(res)
      res.write('begun ')
    } else if (req.url === '/stubborn') res.writeHead(200, { Connection: 'keep-alive' }).end('done')
    else res.end('done')
  }
  return { app, late: lateResponses, paths }
}

/** A long timeout, so that only the tests of timeouts hit one. */
const longKeepAlive = { keepAliveTimeout: 600_000 }

const closeHeader = /\r\nConnection: close\r\n/
const keepAliveHeader = /\r\nConnection: keep-alive\r\nKeep-Alive: timeout=600\r\n/

/**
 * Waits a few event loop turns. Both ends are in this process, so a write is read within one turn.
 */
async function waitTurns(count = 20): Promise<void> {
  for (let i = 0; i < count; i++) await new Promise(setImmediate)
}

test('keep-alive: an idle connection closes after keepAliveTimeout', async (t) => {
  const testServer = await serve(t, createApp().app, { keepAliveTimeout: 100 })
  const { result, text } = await testServer.ask(rawGet())
  t.equal(result, 'ok')
  t.match(text, /Connection: keep-alive/)
  t.equal(testServer.cut, 0, 'it does not count as cut')
})

test('keep-alive off: each response closes its connection', async (t) => {
  const testServer = await serve(t, createApp().app, { keepAliveTimeout: 0 })
  const { result, text } = await testServer.ask(rawGet())
  t.equal(result, 'ok')
  t.match(text, closeHeader)
  const stubbornResponse = await testServer.ask(rawGet('/stubborn'))
  t.equal(stubbornResponse.result, 'ok', 'even if the app asks for keep-alive')
})

test('keep-alive: an idle connection is parked, and takes a slot again for its next request', async (t) => {
  const { app, late } = createApp()
  const testServer = await serve(t, app, longKeepAlive, { slots: 1 })
  const client = testServer.client(rawGet())
  await client.waitFor(/done$/)
  await waitUntil(() => testServer.parked === 1, 'the connection to be parked')
  t.equal(testServer.freeSlots, 1)
  client.send(rawGet('/late'))
  await waitUntil(() => late.length === 1, 'the second request')
  t.equal(testServer.parked, 0)
  t.equal(testServer.freeSlots, 0)
  late[0]?.end('late')
  await client.waitFor(/late$/)
  await waitUntil(() => testServer.freeSlots === 1, 'the slot to be free')
})

test('keep-alive: a connection retains nothing of a finished request, even briefly', async (t) => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc')
  const requests: WeakRef<object>[] = []
  const server = createServer((request, response) => {
    requests.push(new WeakRef(request))
    if (request.url === '/now') response.end('done')
    else request.resume().on('end', () => setImmediate(() => response.end('done')))
  })
  const logger = new RequestLogger(() => {}, {
    accessLogFormat: 'combined',
    accessLogExclude: [],
    trustedProxies: [],
  })
  requestObservers.push(logger)
  t.teardown(() => void requestObservers.pop())
  const testServer = await serve(t, server, longKeepAlive)
  const client = testServer.client()
  for (const [index, request] of [rawGet('/now'), rawGet(), rawPost(2, 'ab')].entries()) {
    client.send(request)
    await client.waitFor(new RegExp(`(done[^]*){${index + 1}}`))
    await new Promise(setImmediate)
    collectGarbage()
    t.equal(requests[index]?.deref()?.constructor.name, undefined, JSON.stringify(request))
  }
})

test('keep-alive: a client that has not sent complete headers holds no slot', async (t) => {
  const testServer = await serve(t, createApp().app, longKeepAlive, { slots: 1 })
  const silentClient = testServer.client()
  const partialRequestClient = testServer.client(rawGet().slice(0, 9))
  await waitUntil(() => testServer.parked === 2, 'both to be parked')
  const client = testServer.client(rawGet())
  await client.waitFor(/done$/)
  partialRequestClient.send(rawGet().slice(9))
  await partialRequestClient.waitFor(/done$/)
  silentClient.send(rawGet())
  await silentClient.waitFor(/done$/)
})

test('keep-alive: a waiting request is dropped if its client disconnects', async (t) => {
  const { app, late, paths } = createApp()
  const testServer = await serve(t, app, longKeepAlive, { slots: 1 })
  const busyClient = testServer.client(rawGet('/late'))
  await waitUntil(() => late.length === 1, 'the slot to be taken')
  const waitingClient = testServer.client(rawGet('/never'))
  await waitUntil(() => testServer.book.waitingCount === 1, 'the request to wait for a slot')
  await waitingClient.drop()
  await waitUntil(() => testServer.book.waitingCount === 0, 'the request to be dropped')
  late[0]?.end('late')
  await busyClient.waitFor(/late$/)
  t.strictSame(paths, ['/late'])
})

test('keep-alive: a request that was rejected while it waited is not executed', async (t) => {
  const { app, late, paths } = createApp()
  const server = createServer(app)
  // This handler is the one from Node's documentation.
  server.on('clientError', (_, socket) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n'))
  const testServer = await serve(t, server, longKeepAlive, { slots: 1 })
  const busyClient = testServer.client(rawGet('/late'))
  await waitUntil(() => late.length === 1, 'the slot to be taken')
  const { text } = await testServer.ask(`${rawPost(0, '')}\x01junk\r\n\r\n`)
  t.match(text, /^HTTP\/1.1 400 /)
  late[0]?.end('late')
  await busyClient.waitFor(/late$/)
  t.strictSame(paths, ['/late'])
})

test('keep-alive: a client that disconnects just as it gets a slot blocks nobody', async (t) => {
  const { app, late, paths } = createApp()
  const server = createServer(app)
  const sockets: Socket[] = []
  server.on('connection', (socket) => void sockets.push(socket))
  const testServer = await serve(t, server, longKeepAlive, { slots: 1 })
  const busyClient = testServer.client(rawGet('/late'))
  await waitUntil(() => late.length === 1, 'the slot to be taken')
  const leavingClient = testServer.client(rawGet('/never'))
  await waitUntil(() => testServer.book.waitingCount === 1, 'the request to wait for a slot')
  sockets[1]?.destroy()
  late[0]?.end('late')
  await busyClient.waitFor(/late$/)
  await leavingClient.outcome
  await waitUntil(() => testServer.open === 1, 'its connection to be complete')
  t.equal(testServer.workingCount, 0)
  t.strictSame(paths, ['/late'])
})

test('keep-alive: a client that disconnects during its request is reported', async (t) => {
  const { app, late } = createApp()
  const testServer = await serve(t, app, longKeepAlive)
  const client = testServer.client(rawGet('/late'))
  await waitUntil(() => late.length === 1, 'the request')
  await client.drop()
  await waitUntil(() => testServer.gone === 1, 'the disconnect to be reported')
  const servedResponse = await testServer.ask(rawGet('/', 'Connection: close\r\n'))
  t.equal(servedResponse.result, 'ok')
  await waitUntil(() => testServer.open === 0, 'both to be gone')
  t.equal(testServer.gone, 1, 'a client that got its response is not reported')
})

test('keep-alive: a request that waited starts with an empty AsyncLocalStorage', async (t) => {
  const { AsyncLocalStorage } = await import('node:async_hooks')
  const storage = new AsyncLocalStorage<string>()
  const storedValues: (string | undefined)[] = []
  const lateResponses: ServerResponse[] = []
  const app = (req: { url?: string }, res: ServerResponse) => {
    storedValues.push(storage.getStore())
    storage.enterWith(req.url ?? '')
    lateResponses.push(res)
  }
  const testServer = await serve(t, app, longKeepAlive, { slots: 1 })
  const first = testServer.client(rawGet('/first'))
  await waitUntil(() => lateResponses.length === 1, 'the first request')
  const second = testServer.client(rawGet('/second'))
  await waitUntil(() => testServer.book.waitingCount === 1, 'the second request to wait')
  // An app ends a response from within that request's async context.
  storage.run('/first', () => lateResponses[0]?.end('one'))
  await first.waitFor(/one$/)
  await waitUntil(() => lateResponses.length === 2, 'the second to begin')
  lateResponses[1]?.end('two')
  await second.waitFor(/two$/)
  t.strictSame(storedValues, [undefined, undefined])
})

test('keep-alive: the last response has Connection: close', async (t) => {
  const testServer = await serve(t, createApp().app, longKeepAlive)
  const client = testServer.client(rawGet())
  await client.waitFor(/done/)
  testServer.isNearParkedLimit = true
  client.send(rawGet())
  const { result, text } = await client.outcome
  t.equal(result, 'ok')
  t.match(text.split('done'), [keepAliveHeader, closeHeader, ''])
  t.equal((await testServer.ask(rawGet('/stubborn'))).result, 'ok', 'the app cannot override it')
  t.equal((await testServer.ask(`${rawGet('/', 'Connection: close\r\n')}`)).result, 'ok')
})

test('keep-alive: a connection stays open if its response did not announce the close', async (t) => {
  const { app, late } = createApp()
  const testServer = await serve(t, app, longKeepAlive)
  const client = testServer.client(rawGet('/begun'))
  await client.waitFor(/begun/)
  testServer.isNearParkedLimit = true
  late[0]?.end('and ended')
  await client.waitFor(/and ended/)
  await waitTurns()
  client.send(rawGet())
  const { text } = await client.outcome
  t.match(text.split('ended'), [keepAliveHeader, closeHeader])
})

test('keep-alive: of pipelined requests, only the last response announces the close', async (t) => {
  const { app, late } = createApp()
  const testServer = await serve(t, app, longKeepAlive)
  // The first request is answered last.
  const client = testServer.client(rawGet('/late') + rawGet() + rawGet())
  while (late.length === 0) await new Promise(setImmediate)
  await waitTurns()
  testServer.isNearParkedLimit = true
  late[0]?.end('late')
  await client.waitFor(/late.*done.*done$/s)
  client.send(rawGet())
  const { text } = await client.outcome
  t.equal(countMatches(text, /200 OK/), 4)
  t.equal(countMatches(text, closeHeader), 1)
})

test('keep-alive: a request that follows a response with Connection: close is never started', async (t) => {
  const { app, late, paths } = createApp()
  const testServer = await serve(t, app, longKeepAlive)
  testServer.isNearParkedLimit = true
  const client = testServer.client(rawGet('/begun'))
  await client.waitFor(closeHeader)
  client.send(rawGet('/never'))
  await waitTurns(3)
  late[0]?.end()
  t.equal((await client.outcome).result, 'ok', 'the last response is still delivered')
  t.strictSame(paths, ['/begun'])
  const pipelinedResponse = await testServer.ask(rawGet() + rawGet('/never'))
  t.equal(pipelinedResponse.result, 'ok')
  t.strictSame(paths, ['/begun', '/'])
})

test("keep-alive: an app's own Connection: close is respected", async (t) => {
  const announcements: ((res: ServerResponse) => void)[] = [
    (res) => void res.setHeader('Connection', 'close'),
    (res) => void res.writeHead(200, { Connection: 'close' }),
    (res) => void res.writeHead(200, 'OK', ['Connection', 'close']),
  ]
  for (const announceClose of announcements) {
    const paths: (string | undefined)[] = []
    const app = (req: { url?: string }, res: ServerResponse) => {
      paths.push(req.url)
      announceClose(res)
      res.end('done')
    }
    const testServer = await serve(t, app, longKeepAlive)
    const { text, result } = await testServer.ask(rawGet() + rawGet('/never'))
    t.equal(result, 'ok')
    t.equal(countMatches(text, /200 OK/), 1)
    t.strictSame(paths, ['/'])
  }
})

test('keep-alive: the last response reaches a client that keeps sending', async (t) => {
  const largeBody = 'x'.repeat(1_000_000)
  const testServer = await serve(
    t,
    (_: unknown, res: ServerResponse) => res.end(largeBody),
    longKeepAlive,
  )
  testServer.isNearParkedLimit = true
  const client = testServer.client(rawGet())
  // These requests follow the last response, and are still unread when it has been sent.
  client.socket.once('data', () => client.send(rawGet('/never').repeat(10_000)))
  const { result, text } = await client.outcome
  t.equal(result, 'ok', 'no reset')
  t.equal(countMatches(text, /x/), largeBody.length)
})

test('drainGrace: idle connections stay open until their next request', async (t) => {
  const { app, late } = createApp()
  const testServer = await serve(t, app, { ...longKeepAlive, drainGrace: 600_000 })
  const busyClient = testServer.client(rawGet('/late'))
  const begunClient = testServer.client(rawGet('/begun'))
  const idleClient = testServer.client(rawGet())
  await Promise.all([idleClient.waitFor(/done/), begunClient.waitFor(/begun/)])
  await waitUntil(() => late.length === 2 && testServer.open === 3, 'all three connections')
  testServer.drain.abort()
  await waitTurns()
  t.equal(testServer.open, 3, 'no connection is closed at once')
  idleClient.send(rawGet())
  t.match((await idleClient.outcome).text.split('done'), [keepAliveHeader, closeHeader, ''])
  for (const response of late) response.end('late')
  t.match((await busyClient.outcome).text, closeHeader)
  // Its headers were sent before the drain without `Connection: close`, so it stays open too.
  await begunClient.waitFor(/late/)
  begunClient.send(rawGet())
  t.match((await begunClient.outcome).text.split('late'), [keepAliveHeader, closeHeader])
  await waitUntil(() => testServer.open === 0, 'all to be gone')
})

test('drainGrace: idle and silent connections close at the end of the grace period', async (t) => {
  const testServer = await serve(t, createApp().app, { ...longKeepAlive, drainGrace: 300 })
  const silentClient = testServer.client()
  const idleClient = testServer.client(rawGet())
  await idleClient.waitFor(/done/)
  await waitUntil(() => testServer.open === 2, 'both connections')
  testServer.drain.abort()
  t.equal((await idleClient.outcome).result, 'ok')
  t.equal((await silentClient.outcome).result, 'closed')
  await waitUntil(() => testServer.open === 0, 'both to be gone')
})

test('drainGrace 0: idle connections close when the drain begins', async (t) => {
  const testServer = await serve(t, createApp().app, { ...longKeepAlive, drainGrace: 0 })
  const idleClient = testServer.client(rawGet())
  await idleClient.waitFor(/done/)
  testServer.drain.abort()
  t.equal((await idleClient.outcome).result, 'ok')
})

test('`unpark` command: closes parked connections, but not busy ones', async (t) => {
  const { app, late } = createApp()
  const testServer = await serve(t, app, longKeepAlive)
  const idleClient = testServer.client(rawGet())
  const busyClient = testServer.client(rawGet('/late'))
  await idleClient.waitFor(/done/)
  await waitUntil(() => late.length === 1, 'the busy request')
  testServer.unpark()
  t.equal((await idleClient.outcome).result, 'ok')
  late[0]?.end('late')
  await busyClient.waitFor(/late$/)
  t.match(await busyClient.answered, keepAliveHeader)
})

test('`unpark` command: is ignored if the app has set its own drainGrace', async (t) => {
  const testServer = await serve(t, createApp().app, { ...longKeepAlive, drainGrace: 600_000 })
  const idleClient = testServer.client(rawGet())
  await idleClient.waitFor(/done/)
  testServer.unpark()
  testServer.drain.abort()
  await waitTurns()
  idleClient.send(rawGet())
  t.match((await idleClient.outcome).text.split('done'), [keepAliveHeader, closeHeader, ''])
})

test('`unpark` command: a request that was already in flight is served', async (t) => {
  const testServer = await serve(t, createApp().app, longKeepAlive)
  const client = testServer.client(rawGet())
  await client.waitFor(/done/)
  // This is written now, but the server reads it in the next turn, after the unpark.
  client.send(rawGet())
  testServer.unpark()
  await client.waitFor(/done.*done$/s)
})

test('`unpark` command: a partly received request is waited for', async (t) => {
  const testServer = await serve(t, createApp().app, longKeepAlive)
  const client = testServer.client(rawGet())
  await client.waitFor(/done/)
  const nextRequest = rawGet()
  client.send(nextRequest.slice(0, 9))
  testServer.unpark()
  // More turns than it takes to close an idle connection.
  await waitTurns(9)
  client.send(nextRequest.slice(9))
  await t.resolves(client.waitFor(/done.*done/s))
})

test('too many parked connections: silent ones close first unless they are new, then the longest idle', async (t) => {
  const testServer = await serve(t, createApp().app, longKeepAlive)
  const idleClient = testServer.client(rawGet())
  await idleClient.waitFor(/done/)
  const silentClient = testServer.client()
  await waitUntil(() => testServer.parked === 2, 'the silent connection to be parked')
  await letTimePass(1_050)
  const youngerClient = testServer.client()
  await waitUntil(() => testServer.parked === 3, 'the younger connection to be parked')
  testServer.exceedParkedLimit()
  t.equal((await silentClient.outcome).result, 'closed')
  t.equal(testServer.cut, 1)
  testServer.exceedParkedLimit()
  t.equal((await idleClient.outcome).result, 'ok')
  youngerClient.send(rawGet())
  await youngerClient.waitFor(/done$/)
})

test('keep-alive: a response that ends before its request body frees the slot', async (t) => {
  const testServer = await serve(t, createApp().app, longKeepAlive, { slots: 1 })
  const client = testServer.client(rawPost(10, 'four'))
  await client.waitFor(/done/)
  await waitUntil(() => testServer.freeSlots === 1, 'the slot to be free')
  client.send('andsix')
  client.send(rawGet())
  await client.waitFor(/done.*done$/s)
})

test('keep-alive: an early last response is not cut off by the rest of the request body', async (t) => {
  const testServer = await serve(t, createApp().app, longKeepAlive)
  testServer.isNearParkedLimit = true
  const client = testServer.client(rawPost(10, 'four'))
  await client.waitFor(/done/)
  t.match(await client.answered, closeHeader)
  client.send('andsix')
  t.equal((await client.outcome).result, 'ok')
})

test('keep-alive: any number of servers learn of a drain through one listener', async (t) => {
  const { app, late } = createApp()
  const testServer = await HttpTestServer.start(t, (socket, kid) => http(app)(socket, kid))
  const clients = Array.from({ length: 12 }, () => testServer.client(rawGet('/late')))
  await waitUntil(() => late.length === clients.length, 'all requests')
  t.ok(getEventListeners(testServer.drain.signal, 'abort').length < 10)
  testServer.drain.abort()
  for (const response of late) response.end()
  for (const client of clients) await client.waitFor(closeHeader)
})
