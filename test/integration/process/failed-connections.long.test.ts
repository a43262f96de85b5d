/** Which connections count as failed, in each way to serve, and what a reload makes of them. */

import { once } from 'node:events'
import { get } from 'node:http'
import type { PreforkerOptions } from 'preforkd'
import { request } from '../../support/clients/scgi-requests.js'
import type { ClientOptions } from '../../support/clients/tcp.js'
import { waitUntil } from '../../support/harness/processes.js'
import { type TestServer, withServer } from '../../support/harness/test-server.js'
import { Site } from '../cli/releases.js'

let site: Site
const handlerFiles = (code: string) => ({ 'handler.mjs': `export default ${code}` })

/** The server's metrics; they are at most a second old. */
async function readMetrics(): Promise<string> {
  const [response] = await once(
    get({ socketPath: site.path('control'), path: '/metrics' }),
    'response',
  )
  return (await response.toArray()).join('')
}

function withHandler(
  title: string,
  code: string,
  options: PreforkerOptions & { mayLog?: RegExp[] },
  body: Parameters<typeof withServer>[2],
): void {
  withServer(
    title,
    (t) => {
      site = new Site(t)
      site.link('one', handlerFiles(code))
      return {
        ...(options.program === undefined && { handler: site.path('current', 'handler.mjs') }),
        control: site.path('control'),
        kids: 1,
        // The scoreboard counts the failures. Setting its option ties this test to that feature.
        slowAfter: 'off',
        mayLog: [/failed/, /the program/, /returned without/],
        ...options,
      }
    },
    body,
  )
}

/** Resolves with the first value of a metric that is at least `min`. */
async function waitForMetric(name: string, min: number): Promise<number> {
  let value = 0
  await waitUntil(async () => {
    const line = (await readMetrics())
      .split('\n')
      .find((each) => each.startsWith(`preforkd_${name} `))
    value = Number(line?.split(' ')[1])
    return value >= min
  }, `${name} to reach ${min}`)
  return value
}

const portCheck = { send: '', halfClose: true }
const asking = (send: string) => ({ send, halfClose: true })
const scgiRequest = (path: string) => ({ send: String(request('', { REQUEST_URI: path })) })

/** Each row has clients that do not count as failed, and then those that do. */
const ways: [string, string, PreforkerOptions, ClientOptions[], ClientOptions[]][] = [
  [
    'a TCP handler that rejects',
    `async (socket) => {
      socket.setTimeout(200, () => socket.destroy(new Error('too slow')))
      for await (const chunk of socket) if (String(chunk) === 'good') return void socket.end('ok')
      throw new Error('broken')
    }`,
    {},
    [portCheck, {}, asking('good')],
    [asking('bad')],
  ],
  [
    'a TCP handler that throws at once',
    `() => { throw new Error('broken') }`,
    {},
    [],
    [{}, asking('x')],
  ],
  [
    "a TCP handler's pipeline",
    `async (socket) => (await import('node:stream/promises')).pipeline(socket, async function* (input) {
      for await (const _ of input.iterator({ destroyOnReturn: false }));
      yield 'half'
      throw new Error('broken')
    }, socket)`,
    {},
    [],
    [asking('x')],
  ],
  [
    'a TCP handler whose parser fails on the empty input of a port check',
    `async (socket) => (await import('node:stream/promises')).pipeline(socket, (await import('node:zlib')).createGunzip(), socket)`,
    {},
    [portCheck],
    [asking('not gzip')],
  ],
  [
    'a blocking handler',
    `(connection) => {
      if (String(connection.read()) !== 'good') throw new Error('broken')
      connection.write('ok')
    }`,
    { blocking: 'on' },
    [portCheck, asking('good')],
    [asking('bad')],
  ],
  [
    'a blocking SCGI handler',
    `({ REQUEST_URI: path }, size, input, output) => {
      if (path === '/empty') return
      output.write('Status: 200\\r\\n\\r\\n')
      output.flush()
      if (path === '/bad') throw new Error('broken')
    }`,
    { blocking: 'on', protocol: 'scgi' },
    [portCheck, scgiRequest('/good')],
    [scgiRequest('/bad'), scgiRequest('/empty')],
  ],
  [
    'a program',
    'undefined',
    { program: 'read code; exit $code' },
    [asking('0\n'), asking('1\n')],
    [asking('126\n'), asking('127\n')],
  ],
]

for (const [way, code, options, harmless, failing] of ways) {
  withHandler(
    `connections_failed_total counts the failures of ${way}`,
    code,
    options,
    async (t, served) => {
      for (const client of [...harmless, ...failing]) await served.exchange(client)
      t.equal(await waitForMetric('connections_failed_total', failing.length), failing.length)
    },
  )
}

const halfResponses: [PreforkerOptions['protocol'], string, ClientOptions][] = [
  [
    'http',
    `async (req, res) => { await new Promise((sent) => res.write('half', sent)); throw new Error('broken') }`,
    { send: 'GET / HTTP/1.1\r\nHost: a\r\n\r\n' },
  ],
  [
    'scgi',
    `async (env, body, out) => { await new Promise((sent) => out.write('Status: 200\\r\\n\\r\\n', sent)); throw new Error('broken') }`,
    scgiRequest('/'),
  ],
]

for (const [protocol = 'http', code, client] of halfResponses) {
  withHandler(
    `a throw in the middle of an ${protocol} response counts as 5xx`,
    code,
    { protocol },
    async (t, served) => {
      await served.exchange(client)
      t.equal(await waitForMetric('http_requests_total{code="5xx"}', 1), 1)
      t.match(await readMetrics(), 'http_requests_total{code="2xx"} 0')
    },
  )
}

withHandler(
  'a response that the app closes on purpose does not count as 5xx',
  `(req, res) => {
    if (req.url === '/events') res.writeHead(200, { 'Content-Type': 'text/event-stream' })
    if (req.url === '/timeout') res.setTimeout(1)
    res.write('half', () => req.url === '/events' && res.destroy())
  }`,
  { protocol: 'http' },
  async (t, served) => {
    for (const path of ['/events', '/timeout'])
      await served.exchange({ send: `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n` })
    t.equal(await waitForMetric('http_requests_total{code="2xx"}', 2), 2)
    t.match(await readMetrics(), 'http_requests_total{code="5xx"} 0')
  },
)

/** Ways in which `kid.signal` stops a handler that writes to `out`. */
const aborts = {
  timer: `await (await import('node:timers/promises')).setTimeout(1e6, 0, { signal: kid.signal })`,
  reason: `await new Promise((resolve) => kid.signal.addEventListener('abort', resolve)); kid.signal.throwIfAborted()`,
  pipeline: `await stream.promises.pipeline(new stream.PassThrough(), out, { signal: kid.signal })`,
}
const httpRequest = (headers = '') => ({ send: `GET / HTTP/1.1\r\nHost: a\r\n${headers}\r\n` })
const upgradeRequest = httpRequest('Connection: upgrade\r\nUpgrade: a\r\n')
const blockingScgi = { protocol: 'scgi', blocking: 'on' } as const

// biome-ignore format: a table
const abortedWays: [string, PreforkerOptions, parameters: string, ClientOptions, keyof typeof aborts, 'half' | '503'][] = [
  ['TCP',           {},                   'out',          { send: 'x' },    'pipeline', 'half'],
  ['blocking',      { blocking: 'on' },   'out',          {},               'reason',   'half'],
  ['HTTP',          { protocol: 'http' }, 'a, out',       httpRequest(),    'pipeline', 'half'],
  ['HTTP',          { protocol: 'http' }, 'a, out',       httpRequest(),    'timer',    'half'],
  ['HTTP',          { protocol: 'http' }, 'a, out',       httpRequest(),    'reason',   '503'],
  ['upgrade',       { protocol: 'http' }, 'a, out, b',    upgradeRequest,   'timer',    'half'],
  ['SCGI',          { protocol: 'scgi' }, 'a, b, out',    scgiRequest('/'), 'timer',    'half'],
  ['SCGI',          { protocol: 'scgi' }, 'a, b, out',    scgiRequest('/'), 'pipeline', '503'],
  ['blocking SCGI', blockingScgi,         'a, b, c, out', scgiRequest('/'), 'timer',    '503'],
]

for (const [way, options, parameters, clientOptions, abort, expected] of abortedWays) {
  withHandler(
    `the AbortError of kid.signal is no failure: ${way}, ${abort}, ${expected}`,
    `async function serve(${parameters}) {
      ${expected === 'half' ? "out.write('half')" : ''}
      kid.log.info('it waits')
      ${aborts[abort]}
    }
    import stream from 'node:stream'
    let kid
    export const setup = (given) => { kid = given }
    export const upgrade = serve`,
    { ...options, mayLog: [] },
    async (t, served) => {
      const client = served.client(clientOptions)
      await served.logged(/^it waits$/)
      if (expected === 'half') await client.waitFor(/half/)
      await served.server.reload()
      t.match((await client.outcome).text, expected)
      if (expected === '503') return
      const isRequest = way === 'HTTP' || way === 'SCGI'
      if (isRequest) await waitForMetric('http_requests_total{code="2xx"}', 1)
      t.notMatch(await readMetrics(), /(connections_failed_total|code="5xx"\}) [1-9]/)
    },
  )
}

/** Runs `action` while real clients alternate with two port checks each. */
async function underTraffic(
  served: TestServer,
  action: () => Promise<void>,
  clients = [asking('x'), portCheck, portCheck],
): Promise<void> {
  let isStopped = false
  for (let count = 0; count < 10; count++) await served.exchange(clients[0])
  const traffic = (async () => {
    for (let count = 0; !isStopped; count++) await served.exchange(clients[count % 3])
  })()
  await action().finally(() => {
    isStopped = true
    return traffic
  })
}

const answering = (
  code: string,
) => `(socket) => new Promise((resolve) => socket.once('data', resolve).once('end', resolve))
  .then((data) => { if (data) { ${code} } else socket.end() })`

withHandler(
  'reload() rejects a TCP handler that throws for every real client, and deploys a good one',
  answering("socket.end('one')"),
  {},
  (t, served) =>
    underTraffic(served, async () => {
      site.link('bad', handlerFiles(answering("throw new Error('broken')")))
      await t.rejects(
        served.server.reload(),
        /failed the check, because \d+ of \d+ connections failed.*old release: 0 of/,
      )
      site.link('two', handlerFiles(answering("socket.end('two')")))
      await t.resolves(served.server.reload())
    }),
)

const proxied = (address: string) => asking(`PROXY TCP4 ${address} 127.0.0.1 1000 2000\r\nx`)

withHandler(
  'reload() rejects a TCP handler that always throws, although most clients are refused',
  answering("socket.end('one')"),
  { proxyProtocol: 'required', allowFrom: ['127.0.0.2'], mayLog: [/failed/, /refused/] },
  (t, served) =>
    underTraffic(served, async () => {
      site.link('bad', handlerFiles(answering("throw new Error('broken')")))
      await t.rejects(served.server.reload(), /because (\d+) of \d+ connections failed/)
    }, [proxied('127.0.0.2'), proxied('127.0.0.3'), asking('no header\r\n')]),
)

withHandler(
  'reload() rejects a TCP handler that always throws while long connections fill the old pool',
  "(socket) => { socket.resume().on('end', () => socket.end()).write('hello') }",
  { slots: 4, mayLog: [/failed/, /^overload/] },
  async (t, served) => {
    const clients = Array.from({ length: 20 }, () => served.client({ send: 'join' }))
    await served.until(() => served.counters.accepted === 4)
    const fullAt = performance.now()
    await waitUntil(() => performance.now() > fullAt + 2_000, 'the last accept to be 2 s old')
    site.link('bad', handlerFiles("() => { throw new Error('broken') }"))
    await t.rejects(served.server.reload(), /connections failed.*old release: 0 of 4/)
    for (const client of clients) client.socket.end()
  },
)
