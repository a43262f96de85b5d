/**
 * HTTP in real kids: curl, ab, wrk and nginx as clients, keep-alive fairness, draining and
 * upgrades.
 */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Connection, fetchBody, sendRequest } from '../../support/clients/http.js'
import { countMatches, rawGet } from '../../support/clients/raw-http.js'
import { portOf } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { nginxConfig, skipIfMissing, startPeer } from '../../support/harness/peers.js'
import { listOpenFds, waitUntil, withTimeout } from '../../support/harness/processes.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import { fixture, type TestServer, withServer } from '../../support/harness/test-server.js'

/**
 * A keep-alive timeout beyond any test's length. Overload may be logged when clients outnumber
 * slots.
 */
const longKeepAlive = { keepAliveTimeout: '10m', mayLog: [/^overload /] } as const

/** Whether a kid still holds its listener, which it closes when it starts to drain. */
function hasListener(pid: number | undefined): boolean {
  return listOpenFds(pid).some((open) => open.startsWith('3 -> '))
}

/** Opens `count` keep-alive connections that have each had one response. */
async function openKeepAliveConnections(
  testServer: TestServer,
  count: number,
): Promise<Connection[]> {
  const connections = Array.from({ length: count }, () => new Connection(testServer))
  await Promise.all(connections.map((connection) => connection.request()))
  await testServer.until(() => testServer.counters.accepted === count)
  return connections
}

/** Asserts that the connection's next request is answered with `Connection: close`. */
async function assertLastResponse(t: Test, connection: Connection): Promise<void> {
  const lastResponse = {
    status: 200,
    headers: { connection: 'close' },
    text: /./,
    failed: undefined,
  }
  t.match(await connection.request(), lastResponse)
  await withTimeout(connection.closed, 'the server to end the connection')
}

/** Runs a program to completion and returns its output. */
async function run(t: Test, name: string, ...args: string[]): Promise<string> {
  const peer = startPeer(t, name, args)
  const code = await withTimeout(peer.ended, `${name} to end`, 20_000)
  t.equal(code, 0, `${name} exits with 0`, code === 0 ? {} : { said: peer.outputTail })
  return peer.stdout + peer.stderr
}

/** Starts nginx with keep-alive to the server, and returns the path of its socket. */
async function startNginx(t: Test, testServer: TestServer): Promise<string> {
  const directory = shortTempDirectory(t)
  const nginxSocket = join(directory, 'front')
  const config = join(directory, 'nginx.conf')
  const httpConfig = `upstream app { server 127.0.0.1:${portOf(testServer)}; keepalive 4; }
    server {
      listen unix:${nginxSocket};
      location / { proxy_pass http://app; proxy_http_version 1.1; proxy_set_header Connection ""; }
    }`
  writeFileSync(config, nginxConfig(directory, httpConfig))
  const peer = startPeer(t, 'nginx', ['-p', directory, '-c', config, '-e', 'stderr'])
  await peer.waitUntilListening(nginxSocket)
  return nginxSocket
}

withServer(
  'HTTP: an Express app serves real clients',
  { ...httpApp('express'), ...longKeepAlive, kids: 2 },
  async (t, served) => {
    const url = `http://127.0.0.1:${portOf(served)}/`

    await t.test(
      'Express: curl reuses its connection',
      { skip: skipIfMissing('curl') },
      async (t) => {
        const args = ['-s', '-S', '-m', '10', '-w', '|%{http_code} %{num_connects}|']
        const output = await run(t, 'curl', ...args, url, url, `${url}fails`)
        t.match(output, /^(express of kid \d)\|200 1\|\1\|200 0\|express has caught it\|500 0\|$/)
        const body = 'x'.repeat(60_000)
        const type = ['-H', 'Content-Type: text/plain', '-H', 'Expect: 100-continue']
        t.match(await run(t, 'curl', ...args, ...type, '-d', body, url), `${body}|200 1|`)
      },
    )

    await t.test(
      'Express: ab succeeds with and without keep-alive',
      { skip: skipIfMissing('ab') },
      async (t) => {
        const commonArgs = ['-q', '-l', '-r', '-s', '10']
        for (const keepAlive of [[], ['-k']]) {
          // More clients than slots: with or without keep-alive, none may starve.
          const output = await run(
            t,
            'ab',
            ...commonArgs,
            ...keepAlive,
            '-n',
            '150',
            '-c',
            '6',
            url,
          )
          t.match(output, /Complete requests: +150\n/)
          // ab sends its next request without checking the connection, so any unannounced close
          // would fail it.
          t.match(output, /Failed requests: +0\n/)
          t.notMatch(output, /Non-2xx/)
        }
      },
    )

    await t.test(
      'Express: wrk gets no errors or timeouts',
      { skip: skipIfMissing('wrk') },
      async (t) => {
        const output = await run(t, 'wrk', '-d', '1', '-c', '6', '-t', '1', '--timeout', '10', url)
        t.match(output, /^ +\d\d+ requests in /m)
        t.notMatch(output, /Non-2xx|timeout [1-9]/)
      },
    )

    await t.test(
      'Express: nginx reuses its upstream connections',
      { skip: skipIfMissing('nginx', 'curl') },
      async (t) => {
        const nginxSocket = await startNginx(t, served)
        const before = served.counters.accepted
        const args = ['-s', '-S', '-m', '10', '--unix-socket', nginxSocket, '-w', '|%{http_code}|']
        const output = await run(t, 'curl', ...args, ...Array<string>(20).fill('http://a/'))
        t.match(output, /^(express of kid \d\|200\|){20}$/)
        // Connections that wrk left in the backlog may still be accepted.
        t.ok(served.counters.accepted - before < 15, 'fewer connections than requests')
        const curlRuns = Array.from({ length: 6 }, () =>
          run(t, 'curl', ...args, ...Array<string>(10).fill('http://a/')),
        )
        for (const curlResult of await Promise.all(curlRuns))
          t.match(curlResult, /^(express of kid \d\|200\|){10}$/)
      },
    )
    t.equal(served.counters.deaths, 0)
  },
)

for (const [who, options] of [
  ['an HTTP app', { ...httpApp('whence'), ...longKeepAlive }],
  [
    'a program that calls listen()',
    { app: fixture('listening/closes.cjs'), env: { PORT: '8000', KEEP_ALIVE_MS: '600000' } },
  ],
] as const) {
  for (const shouldSignalKids of [false, true]) {
    const titleSuffix = shouldSignalKids ? ', even if its kids get SIGTERM directly' : ''
    withServer(
      `stop of ${who}: a request in flight is served${titleSuffix}`,
      // A signalled kid is replaced, and on a loaded machine its replacement may still be starting.
      { ...options, kids: 1, mayLog: [/^killed kid 2: stop timeout/] },
      async (t, served) => {
        const connections = await openKeepAliveConnections(served, 3)
        await served.until(() => served.server.status().kids[0]?.parked === 3)
        t.match(
          served.server.status().kids,
          [{ state: 'idle', held: 0 }],
          'idle connections hold no slot',
        )
        const pid = served.pid(1) as number
        const stopped = served.server.stop()
        if (shouldSignalKids) process.kill(pid, 'SIGTERM')
        await waitUntil(() => !hasListener(pid), 'the kid to close its listener')
        await Promise.all(connections.map((connection) => assertLastResponse(t, connection)))
        await withTimeout(stopped, 'the server to stop')
        await served.assertCounters(t, { accepted: 3, done: 3, lost: 0 })
      },
    )
  }
  withServer(
    `stop of ${who}: closes idle connections without waiting for keepAliveTimeout`,
    { ...options, kids: undefined, stopTimeout: '1h' },
    async (t, served) => {
      const idleConnections = await openKeepAliveConnections(served, 10)
      await withTimeout(served.server.stop(), 'the server to stop')
      await withTimeout(
        Promise.all(idleConnections.map(({ closed }) => closed)),
        'the connections to close',
      )
      t.ok(
        idleConnections.every(({ socket }) => socket.errored === null),
        'none was reset',
      )
      await served.assertCounters(t, { accepted: 10, done: 10, lost: 0, kills: {} })
    },
  )
}

withServer(
  'reload: an idle connection stays open until its next response, while new kids serve',
  { ...httpApp('whence'), ...longKeepAlive },
  async (t, served) => {
    const idleConnection = new Connection(served)
    await idleConnection.request()
    await served.server.reload()
    t.equal(served.server.status().kids.length, 2, 'the old kid is still there')
    await assertLastResponse(t, idleConnection)
    await served.event('gone', ({ kid }) => kid === 1)
    await served.assertCounters(t, { lost: 0 })
  },
)

withServer(
  "a dead kid's idle connections are counted separately as lostIdle",
  {
    ...httpApp('whence'),
    ...longKeepAlive,
    logs: [/^kid 1 died: 2 connections lost, 2 of them idle/, /^kid 1 ended by SIGKILL/],
  },
  async (t, served) => {
    const connections = await openKeepAliveConnections(served, 2)
    await served.until(() => served.server.status().kids[0]?.parked === 2)
    process.kill(served.pid(1) as number, 'SIGKILL')
    await served.event('lost')
    await served.assertCounters(t, { accepted: 2, done: 0, lost: 2, lostIdle: 2 })
    for (const { closed } of connections) await withTimeout(closed, 'the connection to close')
  },
)

withServer(
  'keep-alive: a client that never pauses does not starve others',
  { ...httpApp('fastify'), ...longKeepAlive },
  async (t, served) => {
    let requestCount = 0
    let isStopped = false
    // Sends back-to-back requests, and reconnects whenever its connection is closed.
    const requestLoop = (async () => {
      while (!isStopped && requestCount < 100_000) {
        const connection = new Connection(served)
        while (!isStopped && connection.isReusable && (await connection.request()).status === 200)
          requestCount++
        await connection.disconnect()
      }
    })()
    await served.event('order')
    for (let i = 0; i < 5; i++) t.equal(await fetchBody(served), 'fastify of kid 1')
    isStopped = true
    await served.server.stop()
    await withTimeout(requestLoop, 'the last greedy client to end')
    t.ok(requestCount > 0)
  },
)

withServer(
  'detach: an upgraded connection frees its slot and is terminated on stop',
  httpApp('detaches'),
  async (t, served) => {
    const key = 'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n'
    const upgradeRequest = rawGet('/chat', `Connection: Upgrade\r\nUpgrade: websocket\r\n${key}`)
    const client = served.client({ send: upgradeRequest })
    await client.waitFor(/^HTTP\/1\.1 101 .*s3pPLMBiTxaQ9kYGzzhZRbK\+xOo=\r\n\r\n$/s)
    t.match(await fetchBody(served), /plain$/)
    client.send('still here')
    await client.waitFor(/still here$/)
    t.match(await served.server.detached(), [{ kid: 1, status: 'websocket /chat' }])
    await withTimeout(served.server.stop(), 'the server to stop')
    t.match((await client.outcome).text, /ends for drain$/)
  },
)

withServer(
  'HTTP behind the PROXY protocol: the app sees the real client, and timeouts still apply',
  { ...httpApp('whence'), proxyProtocol: 'required', headersTimeout: 200, firstByteTimeout: 200 },
  async (t, served) => {
    const header = 'PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n'
    const { text } = await served.exchange({
      send: header + rawGet().repeat(2) + rawGet('/', 'Connection: close\r\n'),
    })
    t.equal(countMatches(text, /192\.0\.2\.1/), 3)
    t.match((await served.exchange({ send: `${header}GET /` })).text, /^HTTP\/1\.1 408 /)
    t.equal(
      (await served.exchange({ send: header })).result,
      'closed',
      'a PROXY header alone is not a request',
    )
  },
)

const hasAsyncContext = Number(process.versions.node.split('.')[0]) >= 24

withServer(
  'the log names the request whose error crashed the kid, not concurrent ones',
  {
    ...httpApp('does-as-told'),
    slots: 30,
    logs: [
      hasAsyncContext
        ? /^kid 1 ended with exit code 1, at: GET \/throw, whose connection raised an error, and \d+ more$/
        : /^kid 1 ended with exit code 1, at: GET \/wait/,
      /^kid 1 died: 21 connections lost/,
    ],
    // The stack trace.
    mayLog: [/./],
  },
  async (t, served) => {
    const waitingRequests = Array.from({ length: 20 }, () => sendRequest(served, '/wait'))
    await served.until(() => served.counters.accepted === 20)
    // Throw in the second request of a connection.
    const connection = new Connection(served)
    await connection.request('/')
    await Promise.all([connection.request('/throw'), served.event('gone'), ...waitingRequests])
    t.equal(served.counters.lost, 21)
  },
)
