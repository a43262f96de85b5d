/**
 * The parent's view of real kids' requests: counts, durations, and what a kid was serving when it
 * died.
 */

import { adminPort, ask as askAdmin, pollUntil } from '../../support/clients/admin.js'
import { Connection, sendRequest } from '../../support/clients/http.js'
import { request } from '../../support/clients/scgi-requests.js'
import { letTimePass } from '../../support/harness/processes.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import {
  fixture,
  handlerOptions,
  socketPath,
  withServer,
} from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

const app = { ...httpApp('does-as-told'), slots: 4 }

let controlPath = ''

withServer(
  'request counts survive the exit of their kid',
  (t) => {
    controlPath = socketPath(t)
    return { ...app, control: controlPath, status: '127.0.0.1:0' }
  },
  async (t, served) => {
    for (const status of [200, 204, 404, 500, 503]) {
      await sendRequest(served, `/status/${status}?token=secret`)
    }
    const first = await pollUntil(controlPath, '/status', ({ requests }) => requests?.total === 5)
    t.match(first.requests, { errors5xx: 2, p50: Number, p99: Number })
    t.match(first.kids[0].requests, { total: 5 })
    const { failed } = (await askAdmin(controlPath, '/requests')).json
    const record = { path: 'GET /status/*', count: 1, kid: first.kids[0].number, lasted: Number }
    t.match(failed, [
      { ...record, status: 503, text: 'GET /status/503' },
      { ...record, status: 500, text: 'GET /status/500' },
    ])
    t.strictSame(first.requests.failed, failed)
    const open = await adminPort(served, 'status')
    t.notMatch((await askAdmin(open, '/status')).text, '/status', 'paths may hold tokens')
    t.equal((await askAdmin(open, '/requests')).status, 403)

    t.comment('a reload')
    await served.server.reload()
    await served.event('gone')
    await sendRequest(served, '/status/200')
    const second = await pollUntil(controlPath, '/status', ({ requests }) => requests.total === 6)
    t.match(second.kids[0].requests, { total: 1 })
    t.equal(second.requests.failed.length, 2)
    const { text } = await askAdmin(controlPath, '/metrics')
    t.match(text, 'preforkd_http_requests_total{code="2xx"} 3\n')
    t.match(text, 'preforkd_http_requests_total{code="5xx"} 2\n')
    t.match(text, 'preforkd_http_request_duration_seconds_count 6\n')
  },
)

withServer(
  'keep-alive closes are counted by reason, and survive the exit of their kid',
  (t) => {
    controlPath = socketPath(t)
    return { ...app, control: controlPath, keepAliveTimeout: 'off' }
  },
  async (t, served) => {
    const requestWithKeepAlive = () => new Connection(served).request({ path: '/status/200' })
    await requestWithKeepAlive()
    await served.server.reload()
    await served.event('gone')
    await requestWithKeepAlive()
    const status = await pollUntil(controlPath, '/status', ({ requests }) => requests?.total === 2)
    t.has(status.keepAliveCloses, { disabled: 2, drain: 0, proxyLimit: 0 })
    const { text } = await askAdmin(controlPath, '/metrics')
    t.match(text, 'preforkd_http_keep_alive_closes_total{reason="disabled"} 2\n')
    t.match(text, 'preforkd_http_keep_alive_closes_total{reason="drain"} 0\n')
  },
)

withServer(
  'the log names the requests that a kid was serving when it died',
  () => ({
    ...app,
    maxOrders: 1,
    logs: [
      /^kid 1 ended by SIGSEGV, at: GET \/wait\/long, GET \/die\/SIGSEGV$/,
      /^kid 1 died: 2 connections lost, at: GET \/wait\/long, GET \/die\/SIGSEGV$/,
    ],
  }),
  async (t, served) => {
    const waitingRequest = sendRequest(served, '/wait/long?secret')
    await served.until(() => served.server.status().kids[0]?.label === 'GET /wait/long')
    await sendRequest(served, '/die/SIGSEGV')
    await waitingRequest
    const { label } = await served.event('lost')
    t.equal(label, 'GET /wait/long, GET /die/SIGSEGV')
  },
)

withServer(
  'a crash counts only the connections without a request as idle',
  () => ({
    ...app,
    slots: 20,
    keepAliveTimeout: '1h',
    logs: [/^kid 1 ended by SIGKILL/, /^kid 1 died: 16 connections lost, 2 of them idle/],
  }),
  async (t, served) => {
    const connections = Array.from({ length: 16 }, () => new Connection(served))
    for (const each of connections) await each.request()
    await served.until(() => served.server.status().kids[0]?.parked === 16)
    // More than the scoreboard lists.
    const requests = connections.slice(3).map((each) => each.request('/wait/long'))
    await served.until(() => served.server.status().kids[0]?.parked === 3)
    await connections[0]?.request('/die/SIGKILL')
    await Promise.all([...requests, ...connections.map(({ closed }) => closed)])
    t.match(await served.event('lost'), { lost: 16, idle: 2 })
  },
)

for (const [what, options, input, total] of [
  [
    'a program that calls listen()',
    { app: fixture('listening/computes.js') },
    'GET / HTTP/1.0\r\n\r\n',
    1,
  ],
  [
    'an SCGI handler',
    { ...handlerOptions('speaks-scgi'), protocol: 'scgi' },
    request('', { REQUEST_METHOD: 'GET', REQUEST_URI: '/' }),
    1,
  ],
  [
    'a handler that exports http(app)',
    httpApp('wrapped-in-http'),
    'GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n',
    1,
  ],
  ['a plain TCP handler', handlerOptions('says-its-pid'), 'hello', undefined],
] as const) {
  withServer(
    `request counts: ${what} ${total === undefined ? 'reports none' : 'reports them'}`,
    (t) => ({ ...options, kids: 1, control: socketPath(t) }),
    async (_, served) => {
      const client = served.client()
      client.socket.write(input)
      await client.outcome
      const { control = '' } = served.server.options
      await pollUntil(control, '/samples', (samples) => samples.length > 0)
      await pollUntil(control, '/status', ({ requests }) => requests?.total === total)
    },
  )
}

withServer(
  'kid.waited: is the time that the client waited for a kid',
  () => ({ ...handlerOptions('says-what-it-waited'), kids: 1 }),
  async (t, served) => {
    // The resolution of the kernel's clock, in milliseconds.
    const clockStepMs = 10
    const before = performance.now()
    const first = served.client()
    await served.until(() => served.counters.accepted === 1)
    const startedAt = performance.now()
    const second = served.client()
    second.socket.write('x')
    // The overload event is the only sign that the second client is waiting.
    await served.event('overload', ({ on }) => on)
    await letTimePass(50)
    first.socket.write('x')
    t.ok(Number((await first.outcome).text) <= performance.now() - before - 50 + clockStepMs)
    const waited = Number((await second.outcome).text)
    t.ok(
      waited >= 50 - clockStepMs && waited <= performance.now() - startedAt + clockStepMs,
      `${waited} ms`,
    )
  },
)

withServer(
  'slowAfter: a slow request is logged while it runs, with the state of its kid',
  () => ({
    ...app,
    slowAfter: 300,
    logs: [
      /^kid 1 has served GET \/wait for .* s; it waits, the event loop is free$/,
      /^kid 1 has served GET \/block\/6000 for .*; it was .*in block \(.*does-as-told\.js:\d+/,
    ],
    mayLog: [/^kid 1 has served GET \/block\/6000/, /^kid 1 is blocked/],
    unfinished: true,
  }),
  async (t, served) => {
    const waitingConnection = new Connection(served)
    void waitingConnection.request('/wait?for=ever')
    const line = await served.logged(/has served GET \/wait/)
    t.match(line, { kid: 1, request: 'GET /wait', others: 0 })
    await waitingConnection.disconnect()
    await sendRequest(served, '/block/6000')
    t.equal(served.log.filter(({ msg }) => /GET \/wait/.test(msg)).length, 1, 'once')
  },
)

withServer(
  'slowAfter: a slow request is logged even if it ends before the next check',
  () => ({
    ...app,
    slowAfter: 200,
    logs: [/^kid 1 has served GET \/block\/230 for /],
  }),
  async (_, served) => {
    await sendRequest(served, '/block/230')
    await served.logged(/^kid 1 has served/)
  },
)
