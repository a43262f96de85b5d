/**
 * The access log with real kids: one line per HTTP or SCGI request, rotation, escaping and
 * exclusions.
 */

import { existsSync, readFileSync, renameSync } from 'node:fs'
import { connect } from 'node:http2'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { fetchBody, sendRequest } from '../../support/clients/http.js'
import { request } from '../../support/clients/scgi-requests.js'
import { portOf, resolveEndpoint } from '../../support/clients/tcp.js'
import { waitUntil } from '../../support/harness/processes.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import {
  fixture,
  handlerOptions,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

const httpOptions = httpApp('sums-bodies')

/** Waits until a file has `count` lines, and returns them. */
async function waitForLines(path: string, count: number): Promise<string[]> {
  const lines = () => (existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : [])
  await waitUntil(() => lines().length >= count, `${count} lines in ${path}`)
  return lines()
}

/** Sends bytes over one connection, and returns the size of the response. */
async function exchange(testServer: TestServer, ...parts: string[]): Promise<number> {
  const client = testServer.client()
  for (const part of parts) client.socket.write(part, 'latin1')
  const { text } = await client.outcome
  return text.length
}

function withLogFile(t: Test, options: object) {
  return { ...options, accessLog: join(t.testdir(), 'a.log') }
}

const logPathOf = ({ server }: TestServer) => server.options.accessLog as string

withServer(
  'access log: each request gets a line in Apache format',
  (t) => withLogFile(t, httpOptions),
  async (t, served) => {
    const first =
      'GET /a?b HTTP/1.1\r\nHost: x\r\nReferer: http://r/\r\nUser-Agent: a "b" \\ \xe9\r\n\r\n'
    const last = 'POST /c HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\nConnection: close\r\n\r\nhi'
    const bytes = await exchange(served, first, last)
    const lines = await waitForLines(logPathOf(served), 2)
    const datePattern = String.raw`\[\d\d/\w{3}/\d{4}:\d\d:\d\d:\d\d [+-]\d{4}\]`
    const linePattern = (rest: string) =>
      new RegExp(String.raw`^127\.0\.0\.1 - - ${datePattern} ${rest}$`)
    t.match(
      lines[0],
      linePattern(
        String.raw`"GET /a\?b HTTP/1.1" 200 \d+ "http://r/" "a \\"b\\" \\\\ \\xe9" \d+\.\d{3} 1 1`,
      ),
    )
    t.match(lines[1], linePattern(String.raw`"POST /c HTTP/1.1" 200 \d+ "-" "-" \d+\.\d{3} 1 2`))
    const sentBytes = lines.map((line) => Number(/" 200 (\d+) /.exec(line)?.[1]))
    t.equal(
      (sentBytes[0] ?? 0) + (sentBytes[1] ?? 0),
      bytes,
      'the logged sizes add up to the bytes received',
    )
  },
)

withServer(
  'access log: a handler that exports http(app) has its requests logged',
  (t) => withLogFile(t, httpApp('wrapped-in-http')),
  async (t, served) => {
    await fetchBody(served, '/a')
    await fetchBody(served, '/b')
    const lines = await waitForLines(logPathOf(served), 2)
    t.strictSame(lines.map((line) => /"GET (\S+) HTTP\/1\.1" 200 /.exec(line)?.[1]).sort(), [
      '/a',
      '/b',
    ])
  },
)

withServer(
  'access log: an exiting kid loses no lines, even if they exceed the pipe buffer',
  (t) => withLogFile(t, httpOptions),
  async (t, served) => {
    const request = (number: number) =>
      `GET /${number}/${'x'.repeat(2_000)} HTTP/1.1\r\nHost: x\r\n`
    const requests = Array.from({ length: 109 }, (_, number) => `${request(number)}\r\n`)
    await exchange(served, requests.join(''), `${request(109)}Connection: close\r\n\r\n`)
    process.kill(served.pid(1), 'SIGTERM')
    const lines = await waitForLines(logPathOf(served), 110)
    t.strictSame(
      lines.map((line) => Number(/GET \/(\d+)/.exec(line)?.[1])),
      [...lines.keys()],
    )
  },
)

withServer(
  'access log: a running kid writes to the new file after a rotation',
  (t) => withLogFile(t, { ...httpOptions, accessLogFormat: 'json' }),
  async (t, served) => {
    const path = logPathOf(served)
    await fetchBody(served, '/old')
    await waitForLines(path, 1)
    renameSync(path, `${path}.1`)
    served.server.reopenLog()
    await fetchBody(served, '/new')
    const [line = ''] = await waitForLines(path, 1)
    t.match(JSON.parse(line), { url: '/new', method: 'GET', status: 200, kid: 1, request: 1 })
    t.equal((await waitForLines(`${path}.1`, 1)).length, 1)
  },
)

withServer(
  "access log: SCGI lines have the web server's request fields and the response status",
  (t) =>
    withLogFile(t, {
      ...handlerOptions('speaks-scgi'),
      protocol: 'scgi',
      kids: 1,
      logs: [/handler failed/],
    }),
  async (t, served) => {
    const params = { REQUEST_METHOD: 'GET', REMOTE_ADDR: '192.0.2.1', SERVER_PROTOCOL: 'HTTP/2.0' }
    for (const url of ['/pid', '/throws']) {
      await exchange(served, request('', { ...params, REQUEST_URI: url }).toString('latin1'))
    }
    const lines = await waitForLines(logPathOf(served), 2)
    t.match(lines[0], /^192\.0\.2\.1 .* "GET \/pid HTTP\/2\.0" 200 \d+ "-" "-" \d/)
    t.match(lines[1], /"GET \/throws HTTP\/2\.0" 500 /)
  },
)

const excludeOptions = { accessLogExclude: ['/healthz', '/readyz'] }
/** Health checks, one of which fails, and a request with a similar path. */
const healthCheckPaths = ['/healthz', '/readyz?verbose', '/healthz?fail', '/healthz/more']
const expectedLines = [/ \/healthz\?fail .*" 503 /, / \/healthz\/more .*" 200 /]

withServer(
  'accessLogExclude: omits health checks unless they fail',
  (t) => withLogFile(t, { ...httpApp('express-health'), ...excludeOptions }),
  async (t, served) => {
    for (const url of healthCheckPaths) await sendRequest(served, url)
    t.match(await waitForLines(logPathOf(served), 2), expectedLines)
  },
)

withServer(
  'access log: a reload that cannot turn it off keeps its format and exclusions',
  (t) =>
    withLogFile(t, {
      ...httpApp('express-health'),
      ...excludeOptions,
      accessLogFormat: 'json',
      logs: [/^a reload does not change accessLog/],
    }),
  async (t, served) => {
    await served.server.reload({ ...httpApp('express-health'), listen: '127.0.0.1:0' })
    for (const url of healthCheckPaths) await sendRequest(served, url)
    const lines = await waitForLines(logPathOf(served), 2)
    t.strictSame(
      lines.map((line) => JSON.parse(line)).map(({ url, kid }) => [url, kid]),
      [
        ['/healthz?fail', 2],
        ['/healthz/more', 2],
      ],
    )
  },
)

withServer(
  'access log: covers HTTPS and HTTP/2 servers of apps that call listen()',
  (t) => ({
    ...withLogFile(t, { kids: 1, accessLogFormat: 'json' }),
    app: fixture('listening/secure.js'),
    listen: [...'abc'].map((name) => `${name}=127.0.0.1:0`),
  }),
  async (t, served) => {
    await fetchBody({ ...resolveEndpoint(served), secure: true }, '/0')
    const session = connect(`http://127.0.0.1:${portOf(served, 2)}`)
    await text(session.request({ ':path': '/0?b' }))
    session.close()
    const lines = await waitForLines(logPathOf(served), 2)
    t.match(
      lines.map((line) => JSON.parse(line)),
      [
        { url: '/0', protocol: 'HTTP/1.1', status: 200, address: '127.0.0.1', kid: 1, request: 1 },
        { url: '/0?b', protocol: 'HTTP/2.0', status: 200, address: '127.0.0.1', kid: 1 },
      ],
    )
  },
)

withServer(
  'access log: a request whose kid died is logged with 502',
  (t) =>
    withLogFile(t, {
      ...httpApp('does-as-told'),
      logs: [/^kid 1 ended by SIGSEGV/, /^kid 1 died/],
    }),
  async (t, served) => {
    await sendRequest(served, '/die/SIGSEGV?now')
    const [line] = await waitForLines(logPathOf(served), 1)
    t.match(line, /^- - - \[.*\] "GET \/die\/SIGSEGV HTTP" 502 0 "-" "-" \d+\.\d{3} 1 0$/)
  },
)

withServer(
  'access log: the JSON line for a dead kid omits an unknown wait time',
  (t) =>
    withLogFile(t, {
      ...httpApp('does-as-told'),
      accessLogFormat: 'json',
      logs: [/^kid 1 ended by SIGSEGV/, /^kid 1 died/],
    }),
  async (t, served) => {
    await sendRequest(served, '/die/SIGSEGV?now')
    const [line = ''] = await waitForLines(logPathOf(served), 1)
    t.match(JSON.parse(line), { method: 'GET', url: '/die/SIGSEGV', status: 502, kid: 1 })
    t.notMatch(line, /"waited"/)
  },
)
