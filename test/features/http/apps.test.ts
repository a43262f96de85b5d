/** Which apps are served, unchanged, and what is said about anything else. */

import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { connect, createServer as createHttp2Server } from 'node:http2'
import { createServer as createNetServer } from 'node:net'
import t from 'tap'
import { kidOf } from '../../../src/features/http/index.js'
import { httpLimits } from '../../../src/features/http/limits/limits.js'
import { http, prepareHttp } from '../../../src/features/http/server/http-service.js'
import { ask, bodyOf } from '../../clients/http.js'
import { until, within } from '../../harness/processes.js'
import { fixture } from '../../harness/served.js'
import { get, Serving, serve } from './serving.js'

const path = fixture('apps/none.js')
type Module = Parameters<typeof prepareHttp>[0]
const prepare = (module: Module, from = path) => prepareHttp(module, from, httpLimits())
const app = (_: IncomingMessage, res: ServerResponse) => res.end('app')

const wanted =
  'must be a (req, res) function, a node:http or node:http2 server, or an Express, Fastify, Koa or Hono app'

t.test('what is no app is named', async (t) => {
  for (const [found, name] of [
    [null, 'null'],
    [undefined, 'undefined'],
    ['app', 'a string'],
    [8000, 'a number'],
    [[app], 'an array'],
    [{}, 'an object without keys'],
    [{ app, port: 1 }, 'an object with app, port'],
    [new Map(), 'an instance of Map'],
    [createNetServer(), 'an instance of Server'],
  ] as const) {
    await t.rejects(prepare({ default: found }), {
      name: 'KidError',
      message: `the default export of handler ${path} is not an app: it is ${name}, but ${wanted}`,
    })
  }
  // In code it is the caller who can wait; a module cannot, if it is CommonJS.
  t.throws(() => http(Promise.resolve(app)), {
    message: `the app given to http() is not an app: it is a promise, which must be awaited first, but ${wanted}`,
  })
  await t.resolves(prepare({ default: Promise.resolve(app) }))
  t.throws(() => http(null), {
    message: `the app given to http() is not an app: it is null, but ${wanted}`,
  })
  await t.rejects(prepare({ default: app, upgrade: 'yes' }), {
    message: `handler ${path} exports upgrade, but it is not a function: string`,
  })
  const both = createServer(app).on('upgrade', () => {})
  await t.rejects(prepare({ default: both, upgrade: () => {} }), {
    message: `handler ${path} exports upgrade, but its app also has an upgrade listener`,
  })
  await t.rejects(prepare({ default: http(app), upgrade: () => {} }), {
    message: `handler ${path} exports upgrade, which works only with a plain app, not with http()`,
  })
})

t.test('a handler may have http() of another release', async (t) => {
  const service = await prepare({ default: http(app) })
  const madeBy = (other: object) =>
    prepare({ default: Object.assign(() => {}, { [Symbol.for('preforkd.http')]: other }) })
  const { version, ...first } = service
  t.equal(version, 1)
  t.equal(await madeBy(first), first, 'the first release wrote no version')
  t.equal((await madeBy({ ...service, more: 1 })).handler, service.handler, 'it may know more')
  const { server: _, ...before } = first
  for (const [other, which] of [
    [{ ...service, version: 2 }, 'a later'],
    [before, 'an earlier'],
  ] as const) {
    await t.rejects(madeBy(other), {
      name: 'KidError',
      message: `handler ${path} imports preforkd/http from ${which} release, which this server cannot use: install the same version as the server`,
    })
  }
})

t.test(
  'an app that has called listen() is refused; another server may be told to unref()',
  async (t) => {
    const server = createServer(app).listen(0, '127.0.0.1')
    const listens = { name: 'KidError', message: / has called listen\(\): only export the app, / }
    t.teardown(() => server.close())
    await once(server, 'listening')
    t.throws(() => http(server), listens)
    await t.rejects(prepare({ default: server }), listens)
    await t.rejects(
      prepare({ default: app }),
      listens,
      'a function cannot say so, but the process can',
    )
    await prepare({ default: createServer(app) })
    server.unref()
    await prepare({ default: app })
  },
)

t.test('a Hono app needs its adapter beside it', async (t) => {
  const { default: hono } = await import(fixture('apps/hono.js'))
  await t.rejects(prepare({ default: hono }, '/nowhere/app.js'), {
    message:
      /^the default export of handler \/nowhere\/app\.js has a fetch\(\) method, .* npm install @hono\/node-server$/,
  })
})

t.test('an app that does not get ready says so', async (t) => {
  const ready = async () => {
    throw new Error('no database')
  }
  const service = await prepare({ default: { server: createServer(), ready } })
  await t.rejects(service.ready(), {
    name: 'KidError',
    message: `the default export of handler ${path} failed to become ready: Error: no database`,
  })
})

for (const name of ['express', 'fastify', 'koa', 'hono']) {
  t.test(`an app of ${name} is served unchanged`, async (t) => {
    const from = fixture(`apps/${name}.js`)
    const service = await prepare(await import(from), from)
    await service.ready()
    const serving = await Serving.start(t, service.handler)
    t.equal(await bodyOf(serving.port), `${name} of kid 7`)
  })
}

t.test('a server keeps its listeners, those that are added later, and its own ways', async (t) => {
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
  const serving = await serve(t, server)
  t.equal(await bodyOf(serving.port, { path: '/', headers: { Expect: '100-continue' } }), 'server')
  t.strictSame(seen, ['connection', 'continue of kid 7', 'first', 'second'])
  server.on('request', () => void seen.push('third'))
  await bodyOf(serving.port)
  t.strictSame(seen.slice(4), ['connection', 'first', 'second', 'third'])
  t.throws(() => kidOf({ socket: serving.client().socket }), {
    message: /not arrive on a preforkd connection/,
  })
})

t.test('what an app throws costs its request, not the kid', async (t) => {
  const thrower = (req: IncomingMessage, res: ServerResponse) => {
    res.setHeader('Content-Length', 5)
    if (req.url === '/begun') res.write('be')
    throw new Error('I throw')
  }
  const rejecter = async (req: IncomingMessage, res: ServerResponse) => thrower(req, res)
  for (const failing of [thrower, rejecter, createServer(thrower)]) {
    const serving = await serve(t, failing)
    const failure = { status: 500, size: 22, text: 'Internal Server Error\n', failed: undefined }
    t.match(await ask(serving.port), failure)
    const begun = await serving.ask(get('/begun'))
    t.not(begun.result, 'timeout', 'what has begun is cut off')
    t.match(begun.text, /^(HTTP\/1\.1 200 .*be)?$/s)
    t.match(serving.log, [
      { level: 50, msg: 'the app failed; its request is answered with 500' },
      { level: 50, msg: 'the app failed in the middle of a response; it is cut off' },
    ])
    t.match(serving.log[0]?.err, { message: 'I throw' })
  }
})

t.test('an app may add, swap and remove its listeners while it is served', async (t) => {
  const server = createServer(app)
  const serving = await serve(t, server, {}, { slots: 1 })
  t.match(await bodyOf(serving.port), /app$/)
  // As tools do that replace a module in place, and as libraries do that put themselves in front.
  const before = server.listeners('request')
  server.removeAllListeners('request')
  const next = (_: IncomingMessage, res: ServerResponse) => {
    res.end(`another, in ${serving.book.working} slot, was ${before.length}`)
  }
  server.on('request', next)
  t.match(await bodyOf(serving.port), /another, in 1 slot, was 1$/)
  server.off('request', next)
  t.match(await ask(serving.port), { status: 404 })
})

t.test(
  'tools that trace requests in emit see them, before the app is served or after',
  async (t) => {
    const traced: string[] = []
    const server = createServer((_, res) => res.end(`traced: ${traced}`))
    const trace = (when: string) => {
      const { emit } = server
      server.emit = function (this: typeof server, event: string, ...args: unknown[]) {
        if (event === 'request') traced.push(when + (args[0] as IncomingMessage).url)
        return Reflect.apply(emit, this, [event, ...args])
      } as typeof emit
    }
    trace('before')
    const serving = await serve(t, server, {}, { slots: 1 })
    t.match(
      await bodyOf(serving.port, '/1'),
      /traced: before\/1$/,
      'in the call that the app is in',
    )
    trace('after')
    t.match(await bodyOf(serving.port, '/2'), /traced: before\/1,after\/2,before\/2$/)
  },
)

t.test('what a program emits itself reaches its listeners', async (t) => {
  const seen: string[] = []
  const server = createServer((req, res) => {
    seen.push(req.url ?? '')
    res.end?.()
  })
  server.on('session', (name) => void seen.push(name))
  await bodyOf((await serve(t, server)).port, '/outside')
  // As tools do that ask an app without a connection.
  server.emit('request', { url: '/inside' } as IncomingMessage, {} as ServerResponse)
  server.emit('session', 'a session of its own')
  t.strictSame(seen, ['/outside', '/inside', 'a session of its own'])
})

t.test('a request of HTTP/2 knows its kid when its client has gone', async (t) => {
  const server = createHttp2Server()
  const begun = once(server, 'request')
  server.on('request', async (request) => {
    await once(request, 'close')
    throw new Error(`kid ${kidOf(request).number} was asked`)
  })
  const serving = await serve(t, server)
  const session = connect(`http://127.0.0.1:${serving.port}`)
  session.on('error', () => {})
  session.request().on('error', () => {})
  await within(begun, 'the request')
  session.destroy()
  await until(() => serving.log.length > 0, 'the failure to be logged')
  t.match(serving.log[0]?.err, { message: 'kid 7 was asked' })
})
