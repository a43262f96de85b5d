/**
 * Keep-alive: an idle connection holds no slot, closes only after that was announced, and loses no
 * request that has arrived.
 */

import { createServer, type ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { createAccessLog } from '../../../src/features/access-log/kid/access-log.js'
import { logRequests } from '../../../src/features/access-log/kid/http.js'
import { letTimePass, waitUntil } from '../../harness/processes.js'
import { countMatches, rawGet, rawPost, serve } from './test-server.js'

/**
 * An app that responds at once, except that /late and /begun wait for the test, and /stubborn
 * insists on keep-alive.
 */
function createApp() {
  const late: ServerResponse[] = []
  const paths: (string | undefined)[] = []
  const app = (req: { url?: string | undefined }, res: ServerResponse) => {
    paths.push(req.url)
    if (req.url === '/late') late.push(res)
    else if (req.url === '/begun') {
      late.push(res)
      res.write('begun ')
    } else if (req.url === '/stubborn') res.writeHead(200, { Connection: 'keep-alive' }).end('done')
    else res.end('done')
  }
  return { app, late, paths }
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

t.test('keep-alive: an idle connection closes after keepAliveTimeout', async (t) => {
  const serving = await serve(t, createApp().app, { keepAliveTimeout: 100 })
  const { result, text } = await serving.ask(rawGet())
  t.equal(result, 'ok')
  t.match(text, /Connection: keep-alive/)
  t.equal(serving.cut, 0, 'it does not count as cut')
})

t.test('keep-alive off: each response closes its connection', async (t) => {
  const serving = await serve(t, createApp().app, { keepAliveTimeout: 0 })
  const { result, text } = await serving.ask(rawGet())
  t.equal(result, 'ok')
  t.match(text, closeHeader)
  const stubborn = await serving.ask(rawGet('/stubborn'))
  t.equal(stubborn.result, 'ok', 'even if the app asks for keep-alive')
})

t.test(
  'keep-alive: an idle connection is parked, and takes a slot again for its next request',
  async (t) => {
    const { app, late } = createApp()
    const serving = await serve(t, app, longKeepAlive, { slots: 1 })
    const client = serving.client(rawGet())
    await client.waitFor(/done$/)
    await waitUntil(() => serving.parked === 1, 'the connection to be parked')
    t.equal(serving.freeSlots, 1)
    client.send(rawGet('/late'))
    await waitUntil(() => late.length === 1, 'the second request')
    t.equal(serving.parked, 0)
    t.equal(serving.freeSlots, 0)
    late[0]?.end('late')
    await client.waitFor(/late$/)
    await waitUntil(() => serving.freeSlots === 1, 'the slot to be free')
  },
)

t.test('keep-alive: an idle connection retains nothing of its last request', async (t) => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc')
  const requests: WeakRef<object>[] = []
  const server = createServer((request, response) => {
    requests.push(new WeakRef(request))
    response.end('done')
  })
  logRequests(
    server,
    createAccessLog(() => {}, {
      accessLogFormat: 'combined',
      accessLogExclude: [],
      trustedProxies: [],
    }),
  )
  const serving = await serve(t, server, { ...longKeepAlive, sendTimeout: 40 })
  const client = serving.client(rawGet())
  await client.waitFor(/done$/)
  await waitUntil(() => {
    collect()
    return requests[0]?.deref() === undefined
  }, 'the request to be collected')
  client.send(rawGet())
  await client.waitFor(/done[\s\S]+done$/)
})

t.test('keep-alive: a client that has not sent complete headers holds no slot', async (t) => {
  const serving = await serve(t, createApp().app, longKeepAlive, { slots: 1 })
  const silent = serving.client()
  const half = serving.client(rawGet().slice(0, 9))
  await waitUntil(() => serving.parked === 2, 'both to be parked')
  const client = serving.client(rawGet())
  await client.waitFor(/done$/)
  half.send(rawGet().slice(9))
  await half.waitFor(/done$/)
  silent.send(rawGet())
  await silent.waitFor(/done$/)
})

t.test('keep-alive: a waiting request is dropped if its client disconnects', async (t) => {
  const { app, late, paths } = createApp()
  const serving = await serve(t, app, longKeepAlive, { slots: 1 })
  const busy = serving.client(rawGet('/late'))
  await waitUntil(() => late.length === 1, 'the slot to be taken')
  const waitingClient = serving.client(rawGet('/never'))
  await waitUntil(() => serving.book.waiting === 1, 'the request to wait for a slot')
  await waitingClient.drop()
  await waitUntil(() => serving.book.waiting === 0, 'the request to be dropped')
  late[0]?.end('late')
  await busy.waitFor(/late$/)
  t.strictSame(paths, ['/late'])
})

t.test('keep-alive: a request that was rejected while it waited is not executed', async (t) => {
  const { app, late, paths } = createApp()
  const server = createServer(app)
  // This handler is the one from Node's documentation.
  server.on('clientError', (_, socket) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n'))
  const serving = await serve(t, server, longKeepAlive, { slots: 1 })
  const busy = serving.client(rawGet('/late'))
  await waitUntil(() => late.length === 1, 'the slot to be taken')
  const { text } = await serving.ask(`${rawPost(0, '')}\x01junk\r\n\r\n`)
  t.match(text, /^HTTP\/1.1 400 /)
  late[0]?.end('late')
  await busy.waitFor(/late$/)
  t.strictSame(paths, ['/late'])
})

t.test('keep-alive: a client that disconnects just as it gets a slot blocks nobody', async (t) => {
  const { app, late, paths } = createApp()
  const server = createServer(app)
  const sockets: Socket[] = []
  server.on('connection', (socket) => void sockets.push(socket))
  const serving = await serve(t, server, longKeepAlive, { slots: 1 })
  const busy = serving.client(rawGet('/late'))
  await waitUntil(() => late.length === 1, 'the slot to be taken')
  const leavingClient = serving.client(rawGet('/never'))
  await waitUntil(() => serving.book.waiting === 1, 'the request to wait for a slot')
  sockets[1]?.destroy()
  late[0]?.end('late')
  await busy.waitFor(/late$/)
  await leavingClient.outcome
  await waitUntil(() => serving.open === 1, 'its connection to be complete')
  t.equal(serving.workingCount, 0)
  t.strictSame(paths, ['/late'])
})

t.test('keep-alive: a client that disconnects during its request is reported', async (t) => {
  const { app, late } = createApp()
  const serving = await serve(t, app, longKeepAlive)
  const client = serving.client(rawGet('/late'))
  await waitUntil(() => late.length === 1, 'the request')
  await client.drop()
  await waitUntil(() => serving.gone === 1, 'the disconnect to be reported')
  const served = await serving.ask(rawGet('/', 'Connection: close\r\n'))
  t.equal(served.result, 'ok')
  await waitUntil(() => serving.open === 0, 'both to be gone')
  t.equal(serving.gone, 1, 'a client that got its response is not reported')
})

t.test('keep-alive: a request that waited starts with an empty AsyncLocalStorage', async (t) => {
  const { AsyncLocalStorage } = await import('node:async_hooks')
  const storage = new AsyncLocalStorage<string>()
  const found: (string | undefined)[] = []
  const late: ServerResponse[] = []
  const app = (req: { url?: string }, res: ServerResponse) => {
    found.push(storage.getStore())
    storage.enterWith(req.url ?? '')
    late.push(res)
  }
  const serving = await serve(t, app, longKeepAlive, { slots: 1 })
  const first = serving.client(rawGet('/first'))
  await waitUntil(() => late.length === 1, 'the first request')
  const second = serving.client(rawGet('/second'))
  await waitUntil(() => serving.book.waiting === 1, 'the second request to wait')
  // An app ends a response from within that request's async context.
  storage.run('/first', () => late[0]?.end('one'))
  await first.waitFor(/one$/)
  await waitUntil(() => late.length === 2, 'the second to begin')
  late[1]?.end('two')
  await second.waitFor(/two$/)
  t.strictSame(found, [undefined, undefined])
})

t.test('keep-alive: the last response has Connection: close', async (t) => {
  const serving = await serve(t, createApp().app, longKeepAlive)
  const client = serving.client(rawGet())
  await client.waitFor(/done/)
  serving.shouldEnd = true
  client.send(rawGet())
  const { result, text } = await client.outcome
  t.equal(result, 'ok')
  t.match(text.split('done'), [keepAliveHeader, closeHeader, ''])
  t.equal((await serving.ask(rawGet('/stubborn'))).result, 'ok', 'the app cannot override it')
  t.equal((await serving.ask(`${rawGet('/', 'Connection: close\r\n')}`)).result, 'ok')
})

t.test(
  'keep-alive: a connection stays open if its response did not announce the close',
  async (t) => {
    const { app, late } = createApp()
    const serving = await serve(t, app, longKeepAlive)
    const client = serving.client(rawGet('/begun'))
    await client.waitFor(/begun/)
    serving.shouldEnd = true
    late[0]?.end('and ended')
    await client.waitFor(/and ended/)
    await waitTurns()
    client.send(rawGet())
    const { text } = await client.outcome
    t.match(text.split('ended'), [keepAliveHeader, closeHeader])
  },
)

t.test(
  'keep-alive: of pipelined requests, only the last response announces the close',
  async (t) => {
    const { app, late } = createApp()
    const serving = await serve(t, app, longKeepAlive)
    // The first request is answered last.
    const client = serving.client(rawGet('/late') + rawGet() + rawGet())
    while (late.length === 0) await new Promise(setImmediate)
    await waitTurns()
    serving.shouldEnd = true
    late[0]?.end('late')
    await client.waitFor(/late.*done.*done$/s)
    client.send(rawGet())
    const { text } = await client.outcome
    t.equal(countMatches(text, /200 OK/), 4)
    t.equal(countMatches(text, closeHeader), 1)
  },
)

t.test('keep-alive: a request that follows the last response is never started', async (t) => {
  const { app, late, paths } = createApp()
  const serving = await serve(t, app, longKeepAlive)
  serving.shouldEnd = true
  const client = serving.client(rawGet('/begun'))
  await client.waitFor(closeHeader)
  client.send(rawGet('/never'))
  await waitTurns(3)
  late[0]?.end()
  t.equal((await client.outcome).result, 'ok', 'the last response is still delivered')
  t.strictSame(paths, ['/begun'])
  const together = await serving.ask(rawGet() + rawGet('/never'))
  t.equal(together.result, 'ok')
  t.strictSame(paths, ['/begun', '/'])
})

t.test("keep-alive: an app's own Connection: close is respected", async (t) => {
  const announcements: ((res: ServerResponse) => void)[] = [
    (res) => void res.setHeader('Connection', 'close'),
    (res) => void res.writeHead(200, { Connection: 'close' }),
    (res) => void res.writeHead(200, 'OK', ['Connection', 'close']),
  ]
  for (const announce of announcements) {
    const paths: (string | undefined)[] = []
    const app = (req: { url?: string }, res: ServerResponse) => {
      paths.push(req.url)
      announce(res)
      res.end('done')
    }
    const serving = await serve(t, app, longKeepAlive)
    const { text, result } = await serving.ask(rawGet() + rawGet('/never'))
    t.equal(result, 'ok')
    t.equal(countMatches(text, /200 OK/), 1)
    t.strictSame(paths, ['/'])
  }
})

t.test('keep-alive: the last response reaches a client that keeps sending', async (t) => {
  const large = 'x'.repeat(1_000_000)
  const serving = await serve(t, (_: unknown, res: ServerResponse) => res.end(large), longKeepAlive)
  serving.shouldEnd = true
  const client = serving.client(rawGet())
  // These requests follow the last response, and are still unread when it has been sent.
  client.socket.once('data', () => client.send(rawGet('/never').repeat(10_000)))
  const { result, text } = await client.outcome
  t.equal(result, 'ok', 'no reset')
  t.equal(countMatches(text, /x/), large.length)
})

t.test(
  'drainGrace: idle connections stay open until their next request or the end of the grace period',
  async (t) => {
    const { app, late } = createApp()
    const serving = await serve(t, app, { ...longKeepAlive, drainGrace: 300 })
    const silent = serving.client()
    const busy = serving.client(rawGet('/late'))
    const begun = serving.client(rawGet('/begun'))
    const idle = serving.client(rawGet())
    const gone = serving.client(rawGet())
    await Promise.all([idle.waitFor(/done/), gone.waitFor(/done/), begun.waitFor(/begun/)])
    await waitUntil(() => late.length === 2 && serving.open === 5, 'all five connections')
    serving.drain.abort()
    await waitTurns()
    t.equal(serving.open, 5, 'no connection is closed at once')
    idle.send(rawGet())
    t.match((await idle.outcome).text.split('done'), [keepAliveHeader, closeHeader, ''])
    for (const response of late) response.end('late')
    t.match((await busy.outcome).text, closeHeader)
    // Its headers were sent before the drain without `Connection: close`, so it stays open too.
    await begun.waitFor(/late/)
    begun.send(rawGet())
    t.match((await begun.outcome).text.split('late'), [keepAliveHeader, closeHeader])
    t.equal((await gone.outcome).result, 'ok', 'an idle connection closes after the grace period')
    t.equal((await silent.outcome).result, 'closed')
    await waitUntil(() => serving.open === 0, 'all to be gone')
  },
)

t.test('drainGrace 0: idle connections close when the drain begins', async (t) => {
  const serving = await serve(t, createApp().app, { ...longKeepAlive, drainGrace: 0 })
  const idle = serving.client(rawGet())
  await idle.waitFor(/done/)
  serving.drain.abort()
  t.equal((await idle.outcome).result, 'ok')
})

t.test('unpark: closes parked connections, but not busy ones', async (t) => {
  const { app, late } = createApp()
  const serving = await serve(t, app, longKeepAlive)
  const idle = serving.client(rawGet())
  const busy = serving.client(rawGet('/late'))
  await idle.waitFor(/done/)
  await waitUntil(() => late.length === 1, 'the busy request')
  serving.unpark()
  t.equal((await idle.outcome).result, 'ok')
  late[0]?.end('late')
  await busy.waitFor(/late$/)
  t.match(await busy.answered, keepAliveHeader)
})

t.test(
  'unpark: is ignored if the app has set its own drainGrace, which the parent does not know',
  async (t) => {
    const serving = await serve(t, createApp().app, { ...longKeepAlive, drainGrace: 300 })
    const idle = serving.client(rawGet())
    await idle.waitFor(/done/)
    serving.unpark()
    serving.drain.abort()
    await waitTurns()
    idle.send(rawGet())
    t.match((await idle.outcome).text.split('done'), [keepAliveHeader, closeHeader, ''])
  },
)

t.test('unpark: a request that was already in flight is served', async (t) => {
  const serving = await serve(t, createApp().app, longKeepAlive)
  const client = serving.client(rawGet())
  await client.waitFor(/done/)
  // This is written now, but the server reads it in the next turn, after the unpark.
  client.send(rawGet())
  serving.unpark()
  await client.waitFor(/done.*done$/s)
})

t.test('unpark: a partly received request is waited for', async (t) => {
  const serving = await serve(t, createApp().app, longKeepAlive)
  const client = serving.client(rawGet())
  await client.waitFor(/done/)
  const next = rawGet()
  client.send(next.slice(0, 9))
  serving.unpark()
  // More turns than it takes to close an idle connection.
  await waitTurns(9)
  client.send(next.slice(9))
  await t.resolves(client.waitFor(/done.*done/s))
})

t.test(
  'too many parked connections: silent ones close first unless they are new, then the longest idle',
  async (t) => {
    const serving = await serve(t, createApp().app, longKeepAlive)
    const idle = serving.client(rawGet())
    await idle.waitFor(/done/)
    const silent = serving.client()
    await waitUntil(() => serving.parked === 2, 'the silent connection to be parked')
    await letTimePass(1_050)
    const younger = serving.client()
    await waitUntil(() => serving.parked === 3, 'the younger connection to be parked')
    serving.crowd()
    t.equal((await silent.outcome).result, 'closed')
    t.equal(serving.cut, 1)
    serving.crowd()
    t.equal((await idle.outcome).result, 'ok')
    younger.send(rawGet())
    await younger.waitFor(/done$/)
  },
)

t.test('keep-alive: a response that precedes the end of its request frees the slot', async (t) => {
  const serving = await serve(t, createApp().app, longKeepAlive, { slots: 1 })
  const client = serving.client(rawPost(10, 'four'))
  await client.waitFor(/done/)
  await waitUntil(() => serving.freeSlots === 1, 'the slot to be free')
  client.send('andsix')
  client.send(rawGet())
  await client.waitFor(/done.*done$/s)
})

t.test(
  'keep-alive: an early last response is not cut off by the rest of the request body',
  async (t) => {
    const serving = await serve(t, createApp().app, longKeepAlive)
    serving.shouldEnd = true
    const client = serving.client(rawPost(10, 'four'))
    await client.waitFor(/done/)
    t.match(await client.answered, closeHeader)
    client.send('andsix')
    t.equal((await client.outcome).result, 'ok')
  },
)
