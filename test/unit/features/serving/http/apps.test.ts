/** Which kinds of apps are served unchanged, and the errors for everything else. */

import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { connect, createServer as createHttp2Server } from 'node:http2'
import { createServer as createNetServer } from 'node:net'
import t from 'tap'
import { kidOf } from '../../../../../src/features/serving/http/index.js'
import { resolveHttpLimits } from '../../../../../src/features/serving/http/limits/limits.js'
import { http, prepareHttp } from '../../../../../src/features/serving/http/server/http-service.js'
import { appHint, exportHint } from '../../../../../src/options/serve-target.js'
import { fetchBody, sendRequest } from '../../../../support/clients/http.js'
import { rawGet } from '../../../../support/clients/raw-http.js'
import { waitUntil, withTimeout } from '../../../../support/harness/processes.js'
import { fixture } from '../../../../support/harness/test-server.js'
import { HttpTestServer, serve } from './test-server.js'

const path = fixture('apps/none.js')
type Module = Parameters<typeof prepareHttp>[0]
const prepare = (module: Module, from = path) => prepareHttp(module, from, resolveHttpLimits())
const app = (_: IncomingMessage, res: ServerResponse) => res.end('app')

const expectedKinds =
  'must be a (req, res) function, a node:http or node:http2 server, or an Express, Fastify, Koa or Hono app'

t.test('prepareHttp: an export that is not an app is described in the error', async (t) => {
  for (const [found, name, hint = appHint] of [
    [null, 'null'],
    [undefined, 'undefined'],
    ['app', 'a string'],
    [8000, 'a number'],
    [[app], 'an array'],
    [{}, 'an object without keys', `${exportHint}; ${appHint}`],
    [{ app, port: 1 }, 'an object with app, port', `${exportHint}; ${appHint}`],
    [
      Object.assign(Object.create(null), { app }),
      'an object with app',
      `${exportHint}; ${appHint}`,
    ],
    [new Map(), 'an instance of Map'],
    [createNetServer(), 'an instance of Server'],
  ] as const) {
    await t.rejects(prepare({ default: found }), {
      name: 'KidError',
      message: `the default export of handler ${path} is not an app: it is ${name}, but ${expectedKinds}; ${hint}`,
    })
  }
  // A caller of http() can await a promise first. A CommonJS module cannot, so its promise is
  // accepted.
  t.throws(() => http(Promise.resolve(app)), {
    message: `the app given to http() is not an app: it is a promise, which must be awaited first, but ${expectedKinds}`,
  })
  await t.resolves(prepare({ default: Promise.resolve(app) }))
  t.throws(() => http(null), {
    message: `the app given to http() is not an app: it is null, but ${expectedKinds}`,
  })
  await t.rejects(prepare({ default: app, upgrade: 'yes' }), {
    message: `handler ${path} exports upgrade, but it is not a function: string`,
  })
  const upgradeServer = createServer(app).on('upgrade', () => {})
  await t.rejects(prepare({ default: upgradeServer, upgrade: () => {} }), {
    message: `handler ${path} exports upgrade, but its app also has an upgrade listener`,
  })
  await t.rejects(prepare({ default: http(app), upgrade: () => {} }), {
    message: `handler ${path} exports upgrade, which works only with a plain app, not with http()`,
  })
})

t.test('prepareHttp: a handler may use http() from another release', async (t) => {
  const service = await prepare({ default: http(app) })
  const prepareWithService = (other: object) =>
    prepare({ default: Object.assign(() => {}, { [Symbol.for('preforkd.http')]: other }) })
  t.equal(
    (await prepareWithService({ ...service, more: 1 })).handler,
    service.handler,
    'unknown extra fields are allowed',
  )
  for (const version of [undefined, 2]) {
    await t.rejects(prepareWithService({ ...service, version }), {
      name: 'KidError',
      message: `handler ${path} imports preforkd/http from another release, which this server cannot use: install the same version as the server`,
    })
  }
})

t.test(
  'prepareHttp: an app that has called listen() is rejected, but an unref()ed server is ignored',
  async (t) => {
    const server = createServer(app).listen(0, '127.0.0.1')
    const alreadyListensError = {
      name: 'KidError',
      message: / has called listen\(\): only export the app, /,
    }
    t.teardown(() => server.close())
    await once(server, 'listening')
    t.throws(() => http(server), alreadyListensError)
    await t.rejects(prepare({ default: server }), alreadyListensError)
    await t.rejects(
      prepare({ default: app }),
      alreadyListensError,
      'for a function, the listening server is found in the process',
    )
    await prepare({ default: createServer(app) })
    server.unref()
    await prepare({ default: app })
  },
)

t.test('prepareHttp: a Hono app needs its Node.js adapter installed', async (t) => {
  const { default: hono } = await import(fixture('apps/hono.js'))
  await t.rejects(prepare({ default: hono }, '/nowhere/app.js'), {
    message:
      /^the default export of handler \/nowhere\/app\.js has a fetch\(\) method, .* npm install @hono\/node-server$/,
  })
})

t.test('prepareHttp: an app whose ready() fails is reported', async (t) => {
  const failingReady = async () => {
    throw new Error('no database')
  }
  const service = await prepare({ default: { server: createServer(), ready: failingReady } })
  await t.rejects(service.ready(), {
    name: 'KidError',
    message: `the default export of handler ${path} failed to become ready: Error: no database`,
  })
})

for (const name of ['express', 'fastify', 'koa', 'hono']) {
  t.test(`http: an app of ${name} is served unchanged`, async (t) => {
    const appPath = fixture(`apps/${name}.js`)
    const service = await prepare(await import(appPath), appPath)
    await service.ready()
    const testServer = await HttpTestServer.start(t, service.handler)
    t.equal(await fetchBody(testServer.port), `${name} of kid 7`)
  })
}

t.test('http: a server keeps its listeners, including later ones and checkContinue', async (t) => {
  const seen: string[] = []
  const server = createServer((_, res) => {
    seen.push('first')
    res.end('server')
  })
  server.on('request', () => void seen.push('second'))
  server.on('connection', () => void seen.push('connection'))
  server.on('checkContinue', (req: IncomingMessage, res: ServerResponse) => {
    seen.push(`continue of kid ${kidOf(req).number}`)
    server.emit('request', req, res)
  })
  const testServer = await serve(t, server)
  t.equal(
    await fetchBody(testServer.port, { path: '/', headers: { Expect: '100-continue' } }),
    'server',
  )
  t.strictSame(seen, ['connection', 'continue of kid 7', 'first', 'second'])
  server.on('request', () => void seen.push('third'))
  await fetchBody(testServer.port)
  t.strictSame(seen.slice(4), ['connection', 'first', 'second', 'third'])
  t.throws(() => kidOf({ socket: testServer.client().socket }), {
    message: /not arrive on a preforkd connection/,
  })
})

t.test('http: an exception in the app fails its request, not the kid', async (t) => {
  const throwingHandler = (req: IncomingMessage, res: ServerResponse) => {
    res.setHeader('Content-Length', 5)
    if (req.url === '/begun') res.write('be')
    throw new Error('I throw')
  }
  const rejectingHandler = async (req: IncomingMessage, res: ServerResponse) =>
    throwingHandler(req, res)
  for (const failingApp of [throwingHandler, rejectingHandler, createServer(throwingHandler)]) {
    const testServer = await serve(t, failingApp)
    const failure = { status: 500, size: 22, text: 'Internal Server Error\n', failed: undefined }
    t.match(await sendRequest(testServer.port), failure)
    const begunResponse = await testServer.ask(rawGet('/begun'))
    t.not(begunResponse.result, 'timeout', 'a response that has begun is cut off')
    t.match(begunResponse.text, /^(HTTP\/1\.1 200 .*be)?$/s)
    t.match(testServer.log, [
      { level: 50, msg: 'the app failed; its request is answered with 500' },
      { level: 50, msg: 'the app failed in the middle of a response; it is cut off' },
    ])
    t.match(testServer.log[0]?.err, { message: 'I throw' })
  }
})

t.test('http: an app may add, swap and remove its listeners while it is served', async (t) => {
  const server = createServer(app)
  const testServer = await serve(t, server, {}, { slots: 1 })
  t.match(await fetchBody(testServer.port), /app$/)
  // Hot-reloading tools do this, and so do libraries that put themselves in front of the app.
  const before = server.listeners('request')
  server.removeAllListeners('request')
  const nextListener = (_: IncomingMessage, res: ServerResponse) => {
    res.end(`another, in ${testServer.book.activeConnectionCount} slot, was ${before.length}`)
  }
  server.on('request', nextListener)
  t.match(await fetchBody(testServer.port), /another, in 1 slot, was 1$/)
  server.off('request', nextListener)
  t.match(await sendRequest(testServer.port), { status: 404 })
})

t.test(
  'http: tracers that wrap emit see requests, whether installed before or after serving starts',
  async (t) => {
    const traceLog: string[] = []
    const server = createServer((_, res) => res.end(`traced: ${traceLog}`))
    const trace = (when: string) => {
      const { emit } = server
      server.emit = function (this: typeof server, event: string, ...args: unknown[]) {
        if (event === 'request') traceLog.push(when + (args[0] as IncomingMessage).url)
        return Reflect.apply(emit, this, [event, ...args])
      } as typeof emit
    }
    trace('before')
    const testServer = await serve(t, server, {}, { slots: 1 })
    t.match(
      await fetchBody(testServer.port, '/1'),
      /traced: before\/1$/,
      'the tracer runs in the same call as the app',
    )
    trace('after')
    t.match(await fetchBody(testServer.port, '/2'), /traced: before\/1,after\/2,before\/2$/)
  },
)

t.test('http: events that an app emits itself reach its listeners', async (t) => {
  const seen: string[] = []
  const server = createServer((req, res) => {
    seen.push(req.url ?? '')
    res.end?.()
  })
  server.on('session', (name) => void seen.push(name))
  await fetchBody((await serve(t, server)).port, '/outside')
  // Tools that inject requests without a connection do this.
  server.emit('request', { url: '/inside' } as IncomingMessage, {} as ServerResponse)
  server.emit('session', 'a session of its own')
  t.strictSame(seen, ['/outside', '/inside', 'a session of its own'])
})

t.test('http: kidOf works for an HTTP/2 request after its client has disconnected', async (t) => {
  const server = createHttp2Server()
  const requestBegun = once(server, 'request')
  server.on('request', async (request) => {
    await once(request, 'close')
    throw new Error(`kid ${kidOf(request).number} was asked`)
  })
  const testServer = await serve(t, server)
  const session = connect(`http://127.0.0.1:${testServer.port}`)
  session.on('error', () => {})
  session.request().on('error', () => {})
  await withTimeout(requestBegun, 'the request')
  session.destroy()
  await waitUntil(() => testServer.log.length > 0, 'the failure to be logged')
  t.match(testServer.log[0]?.err, { message: 'kid 7 was asked' })
})
