/** No callback of one client sees the async context of another, in any way to serve. */

import { once } from 'node:events'
import { connect as connectHttp2 } from 'node:http2'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import { type Test, test } from 'tap'
import { Connection } from '../../support/clients/http.js'
import { request as scgiRequest } from '../../support/clients/scgi-requests.js'
import { Client, portOf, type Target } from '../../support/clients/tcp.js'
import { freePort, shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import { http1Ways, startInWay } from '../../support/harness/http1-ways.js'
import { CliRun, fixture, startServer } from '../../support/harness/run.js'
import { withServer } from '../../support/harness/test-server.js'

/** Set by the recipes' suite, which adds real libraries. */
const { MORE_STORES } = process.env
const host = '127.0.0.1'
const clientNames = Array.from({ length: 16 }, (_, n) => `${n % 2 ? 'guest' : 'user'}-${n}`)
const requestsPerClient = 3
const app = fixture('contexts/app.cjs')
const handler = (name: string) => ['--handler', fixture(`contexts/${name}.cjs`)]

/** Checks the lines of fixtures/contexts/users.cjs. Each of `callbacks` must have run. */
function assertContexts(t: Test, run: CliRun, callbacks: readonly string[]): void {
  const lines = (run.stdout + run.stderr).matchAll(/context (\w+) (\S+) \[(.*?)\]/g)
  const records = [...lines].map(([line, callback, client = '', stores = '']) => {
    return { line, callback, client, users: stores.split(' ').map((each) => each.split('=')[1]) }
  })
  const leaks = records.filter(({ client, users }) => users.some((user) => user && user !== client))
  const losses = records.filter(
    ({ callback, client, users }) =>
      callback === 'own' && /^user/.test(client) && users.includes(''),
  )
  const missing = callbacks.filter((name) => !records.some(({ callback }) => callback === name))
  t.strictSame(
    leaks.map(({ line }) => line),
    [],
    "no callback sees another client's user",
  )
  t.strictSame(
    losses.map(({ line }) => line),
    [],
    'a request keeps its own user',
  )
  t.strictSame(missing, [], 'every callback has run')
}

/** Sends all requests of one client. */
type Visit = (port: number, client: string) => Promise<void>

async function repeat(request: () => Promise<unknown>): Promise<void> {
  for (let count = 0; count < requestsPerClient; count++) await request()
}

function sending(format: (client: string) => string): Visit {
  return (port, client) => repeat(() => new Client(port, { send: format(client) }).outcome)
}

const visitTcp = sending((client) => `${client}\n`)
const proxyHeader = `PROXY TCP4 127.0.0.2 ${host} 1000 80\r\n`
const visitProxied = sending((client) => `${proxyHeader}${client}\n`)
const visitScgi = sending((client) => String(scgiRequest('', { CLIENT: client })))
const visitOnce = sending((client) => `GET /${client} HTTP/1.0\r\n\r\n`)

const visitTls: Visit = (port, client) =>
  repeat(() => {
    const socket = connectTls({ host, port, rejectUnauthorized: false })
    socket.write(client)
    return text(socket)
  })

const visitKeepAlive: Visit = async (port, client) => {
  let connection = new Connection(port)
  await repeat(() => {
    if (!connection.isReusable) connection = new Connection(port)
    return connection.request(`/${client}`)
  })
  await connection.disconnect()
}

const visitHttp2: Visit = async (port, client) => {
  const session = connectHttp2(`http://${host}:${port}`)
  await repeat(() => text(session.request({ ':path': `/${client}` })))
  await new Promise<void>((resolve) => session.close(resolve))
}

async function visitAll(run: CliRun, port: number, visit: Visit): Promise<void> {
  await Promise.all(clientNames.map((client) => visit(port, client)))
  await run.waitForOutput('context own', clientNames.length * requestsPerClient)
  // Sentry sends its events later.
  if (MORE_STORES?.endsWith('context-stores.cjs'))
    await run.waitForOutput('context sentry', clientNames.length)
}

const proxyFlags = ['--proxy-protocol', 'required', '--trusted-proxies', host]

// biome-ignore format: one row a line
const waysToServe: [name: string, visit: Visit, args: string[], env?: Record<string, string>][] = [
  ['a TCP handler', visitTcp, handler('tcp')],
  ['a TCP handler with TLS', visitTls, handler('tcp')],
  ['a TCP handler behind a proxy', visitProxied, [...proxyFlags, ...handler('tcp')]],
  ['an HTTP handler', visitKeepAlive, ['--protocol', 'http', ...handler('http')]],
  ['an SCGI handler', visitScgi, ['--protocol', 'scgi', ...handler('scgi')]],
  ['a blocking handler', visitTcp, ['--blocking', ...handler('blocking')]],
  ['an app that forks', visitKeepAlive, [app], { SERVER: 'http', FORKS: '1' }],
  ['an HTTP app, keep-alive', visitKeepAlive, [app], { SERVER: 'http' }],
  ['an HTTP app, new connections', visitOnce, [app], { SERVER: 'http' }],
  ['an HTTP/2 app', visitHttp2, [app], { SERVER: 'http2' }],
  ['a TCP app', visitTcp, [app], { SERVER: 'net' }],
]

function listenFlags(t: Test, port: number, isTls: boolean): string[] {
  if (!isTls) return ['--listen', `${host}:${port}`]
  const { cert, key } = makeCertificate(shortTempDirectory(t))
  return ['--listen', `${host}:${port}?tls`, '--tls-cert', cert, '--tls-key', key]
}

for (const [name, visit, args, env] of waysToServe) {
  test(`async context: clients stay apart while the slots are full, in ${name}`, async (t) => {
    const port = await freePort()
    const flags = ['--kids', '1', '--slots', '2', ...listenFlags(t, port, visit === visitTls)]
    const run = new CliRun(t, [...flags, ...args], {
      env: { ...env, MORE_STORES, PORT: String(port) },
    })
    await run.ready()
    await visitAll(run, port, visit)
    await run.stop(t)
    assertContexts(t, run, ['request', 'own'])
  })

  if (env === undefined || env.FORKS) continue
  test(`async context: the same checks hold under plain node, in ${name}`, async (t) => {
    const port = await freePort()
    const run = new CliRun(t, [], {
      program: app,
      env: { ...env, MORE_STORES, PORT: String(port) },
    })
    await run.waitUntilListening(port)
    await visitAll(run, port, visit)
    await run.signalAndWait('SIGKILL')
    assertContexts(t, run, ['request', 'own'])
  })
}

for (const [name, args, callback, format] of [
  ['TLS handshake', handler('tcp'), 'connection', undefined],
  ['PROXY header', [...proxyFlags, ...handler('tcp')], 'connection', () => proxyHeader],
  [
    'SCGI header',
    ['--protocol', 'scgi', ...handler('scgi')],
    'request',
    (CLIENT: string) => scgiRequest('', { CLIENT }),
  ],
] as const) {
  test(`async context: a client with a slow ${name} does not run as the kid's first user`, async (t) => {
    const port = await freePort()
    const flags = ['--kids', '1', '--slots', '2', ...listenFlags(t, port, format === undefined)]
    const run = new CliRun(t, [...flags, ...args], { env: { MORE_STORES, LOGS_IN_AT_ONCE: '1' } })
    await run.ready()
    const slow = connect(port, host)
    await once(slow, 'connect')
    for (const [client, socket] of Object.entries({ 'user-0': connect(port, host), guest: slow })) {
      if (format !== undefined) socket.write(format(client))
      await text(format ? socket : connectTls({ socket, rejectUnauthorized: false }))
    }
    await run.stop(t)
    assertContexts(t, run, [callback])
  })
}

test("async context: a relayed request does not run as the user of its kid's first session", async (t) => {
  const run = await startServer(t, ['--kids', '2', '--pick', 'fair', app], {
    env: { MORE_STORES, SERVER: 'http', PORT: '0' },
  })
  const post = async (path: string, headers = {}) => {
    const connection = new Connection(run.address())
    const { text: acceptedBy } = await connection.request('/guest-0')
    const result = await connection.request({ method: 'POST', path, headers })
    await connection.disconnect()
    return { headers: result.headers, wasRelayed: result.text !== acceptedBy }
  }
  const session = { 'Mcp-Session-Id': (await post('/user-0?new')).headers['mcp-session-id'] }
  const results = await Promise.all(clientNames.map((client) => post(`/${client}`, session)))
  t.ok(
    results.some(({ wasRelayed }) => wasRelayed),
    'a request was relayed',
  )
  await run.stop(t)
  assertContexts(t, run, ['request', 'own'])
})

/** A proxy's connection, which carries the requests of many users. They return a kid's pid. */
function connectProxy(t: Test, run: CliRun, server: string) {
  if (server === 'http') {
    const connection = new Connection(run.address())
    t.teardown(() => connection.disconnect())
    return async (path: string, headers = {}) =>
      (await connection.request({ method: 'POST', path, headers })).text
  }
  const session = connectHttp2(`http://${host}:${portOf(run.address())}`).on('error', () => {})
  t.teardown(() => session.destroy())
  return (path: string, headers = {}) =>
    text(session.request({ ':method': 'POST', ':path': path, ...headers }, { endStream: true }))
}

for (const [name, server, client, headers] of [
  ['a request', 'http', 'user-2', {}],
  ['an Upgrade', 'http', 'user-2', { Connection: 'Upgrade', Upgrade: 'chat' }],
  ['an HTTP/2 stream', 'http2', 'user-2', {}],
  ["a guest's HTTP/2 stream", 'http2', 'guest-refused', {}],
] as const) {
  test(`async context: ${name} keeps its user if a relay that another has opened fails`, async (t) => {
    const args = ['--kids', '2', '--pick', 'fair', fixture('contexts/traced.cjs')]
    const run = await startServer(t, args, { env: { MORE_STORES, SERVER: server } })
    const ownerPid = await connectProxy(t, run, server)('/new')
    let post = connectProxy(t, run, server)
    for (let tries = 0; tries < 20 && (await post('/guest')) === ownerPid; tries++)
      post = connectProxy(t, run, server)
    const session = { 'mcp-session-id': 'session' }
    for (const path of ['/user-0', '/user-1']) t.equal(await post(path, session), ownerPid)
    // The owner answers that guest with GOAWAY. For the others, it dies before it has read them.
    const signalOwner = (signal: string) =>
      client !== 'guest-refused' && process.kill(Number(ownerPid), signal)
    signalOwner('SIGSTOP')
    const response = post(`/${client}`, { ...session, ...headers })
    await run.waitForOutput(`traced ${client}`)
    signalOwner('SIGKILL')
    await response
    await run.waitForOutput(`context own ${client}`)
    run.signal('SIGQUIT')
    await run.end(t)
    assertContexts(t, run, ['own', 'finish'])
  })
}

const uploads = fixture('contexts/uploads.cjs')
/** As under node: from Node.js 24 on, `enterWith` does not outlast its callback. */
const ranAs = (user: string) =>
  Number.parseInt(process.versions.node, 10) < 24 ? `${user} ${user}` : 'undefined undefined'

/** A connection to fixtures/contexts/uploads.cjs, whose uploads pause before their last byte. */
function connectUploader(run: CliRun, target: Target) {
  const client = new Client(target)
  let received = ''
  let count = 0
  client.socket.on('data', (chunk) => (received += chunk))
  const format = (user: string, headers = '') =>
    `POST /${user} HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n${headers}\r\na`
  return {
    client,
    /** `pipelinedUser` sends a whole upload first. */
    async begin(user: string, headers = '', pipelinedUser = '') {
      client.send((pipelinedUser && `${format(pipelinedUser)}z`) + format(user, headers))
      count += pipelinedUser ? 2 : 1
      await run.waitForOutput(`arrived ${user};`)
    },
    async finish(user: string) {
      await run.waitForOutput(`began ${user};`)
      client.send('z')
      await client.waitFor(new RegExp(`(>\\d+\\.[^]*){${count}}`))
      const [, users, pid] = [...received.matchAll(/<(.*?)>(\d+)\./g)].at(-1) ?? []
      return { users, pid: Number(pid) }
    },
  }
}

for (const way of http1Ways) {
  test(`async context: an upload that has waited for a slot keeps its user, in ${way}`, async (t) => {
    const { run, endpoint } = await startInWay(t, way, uploads, ['--slots', '1'])
    const rows = [
      ['bob', '', ranAs('bob')],
      ['carol', 'dave', ranAs('carol')],
      ['outer-domain', '', 'outer domain'],
      ['own-domain', '', 'own domain'],
    ] as const
    for (const [user, pipelinedUser, expected] of rows) {
      const [proxy, holder] = [connectUploader(run, endpoint), connectUploader(run, endpoint)]
      await proxy.begin(`before-${user}-0`)
      t.equal((await proxy.finish(`before-${user}-0`)).users, ranAs(`before-${user}-0`))
      await holder.begin(`before-${user}-1`)
      await proxy.begin(user, '', pipelinedUser)
      t.notMatch(run.stdout + run.stderr, `began ${user};`, 'it waits')
      await holder.finish(`before-${user}-1`)
      t.equal((await proxy.finish(user)).users, expected)
      await Promise.all([proxy.client.drop(), holder.client.drop()])
    }
    await run.stop(t)
  })
}

test('async context: an HTTP/2 upload that has waited for a slot gets no other user', async (t) => {
  const run = await startServer(t, ['--slots', '1', uploads], { env: { SERVER: 'http2' } })
  const session = connectHttp2(`http://${host}:${portOf(run.address())}`)
  const streams = ['alice', 'bob'].map((user) => {
    return { user, stream: session.request({ ':method': 'POST', ':path': `/${user}` }) }
  })
  await run.waitForOutput('arrived bob')
  for (const { user, stream } of streams) {
    await run.waitForOutput(`began ${user}`)
    t.match(await text(stream.end('z')), new RegExp(`^<(${user}|undefined) (${user}|undefined)>`))
  }
  await new Promise<void>((resolve) => session.close(resolve))
  await run.stop(t)
})

test('async context: an upload keeps its user if its relay fails', async (t) => {
  const args = ['--kids', '2', '--pick', 'fair', uploads]
  const run = await startServer(t, args, { env: { SERVER: 'http' } })
  const uploadAs = async (user: string) => {
    const proxy = connectUploader(run, run.address())
    await proxy.begin(user)
    return { proxy, ...(await proxy.finish(user)) }
  }
  const owner = await uploadAs('new')
  let other = owner
  for (let tries = 0; tries < 20 && other.pid === owner.pid; tries++)
    other = await uploadAs(`alice-${tries}`)
  process.kill(owner.pid, 'SIGSTOP')
  await other.proxy.begin('bob', 'Mcp-Session-Id: session\r\n')
  t.notMatch(run.stdout + run.stderr, 'began bob', 'it is relayed')
  process.kill(owner.pid, 'SIGKILL')
  t.strictSame(await other.proxy.finish('bob'), { users: ranAs('bob'), pid: other.pid })
  run.signal('SIGQUIT')
  await run.end(t)
})

test('async context: messages, replies and a drain do not run as the user who caused them', async (t) => {
  const run = await startServer(t, ['--messages', ...handler('shared-events')], {
    env: { MORE_STORES },
  })
  const guest = run.client({ send: 'guest-1' })
  await guest.answered
  await run.exchange({ send: 'user-0' })
  await guest.outcome
  await run.stop(t)
  assertContexts(t, run, ['own', 'message', 'signal', 'finish', 'teardown'])
})

test('async context: kid.signal does not abort as the user of a blocking handler', async (t) => {
  const run = await startServer(t, ['--blocking', ...handler('blocking')], { env: { MORE_STORES } })
  const client = run.client({ send: 'user-waiting\n' })
  await client.answered
  run.signal('SIGTERM')
  await run.waitForOutput('context signal')
  await client.end()
  await run.end(t)
  assertContexts(t, run, ['signal'])
})

test('async context: a timeout of http() does not run as the user of its first client', async (t) => {
  const run = await startServer(t, handler('late-http'), { env: { MORE_STORES } })
  const first = new Connection(run.address())
  await first.request('/user-0')
  await run.exchange({ send: 'GET / HT' })
  await first.disconnect()
  await run.stop(t)
  assertContexts(t, run, ['clientError'])
})

withServer(
  "async context: data that has waited for a slot arrives in its own socket's context",
  { app: fixture('contexts/chat.cjs'), kids: 1, slots: 1, mayLog: [/overload|slot/] },
  async (t, served) => {
    const alice = served.client({ send: 'as alice' })
    await alice.answered
    alice.send('at once')
    await alice.waitFor(/(<\w+>){2}/)
    // Bob gets the only slot when Alice's connection has been parked.
    await served.client({ send: 'bob' }).answered
    alice.send('as carol')
    await alice.waitFor(/(<\w+>){3}/)
    alice.send('later')
    await alice.waitFor(/(<\w+>){4}/)
    // From Node.js 24 on, `enterWith` does not outlast its callback, so all are undefined.
    alice.socket.resetAndDestroy()
    const [, atOnce, afterWait, later] = (await alice.outcome).text.match(/\w+/g) ?? []
    t.equal(afterWait, atOnce)
    t.equal(later, atOnce?.replace('alice', 'carol'), 'a login that has waited stays in force')
    await served.logged(/^close as/)
    t.strictSame(
      served.log.map(({ msg }) => msg).filter((msg) => /^(error|close) as/.test(msg)),
      [`error as ${later}`, `close as ${later}`],
    )
  },
)

test("async context: the domain of an SCGI handler gets the handler's exception", async (t) => {
  const run = await startServer(t, ['--protocol', 'scgi', ...handler('throws-in-domain')])
  await run.exchange({ send: String(scgiRequest()) })
  await run.waitForOutput('the domain has caught')
  await run.stop(t)
})

test('kid.waited: is undefined after its socket has closed, and not that of the next client', async (t) => {
  const run = await startServer(t, ['--slots', '2', ...handler('late-waited')])
  await run.exchange()
  t.equal(await run.exchange(), 'undefined')
  await run.stop(t)
})
