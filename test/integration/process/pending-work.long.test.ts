/**
 * A draining kid waits for work that its program does after a response, but not for work that never
 * ends.
 */

import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer as createHttp2Server } from 'node:http2'
import { createServer as createSecureServer } from 'node:https'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { join } from 'node:path'
import type { Test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { withTimeout } from '../../support/harness/processes.js'
import {
  fixture,
  type ServerOptions,
  socketPath,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

/** Long enough that all ACKs and TLS messages arrive before the response. */
const slowDelayMs = 500
/** A backend that answers `slow` after a delay, and keeps its connections open. */
const backendSockets = new Set<Socket>()
const serveBackend = (socket: Socket) => {
  backendSockets.add(socket.on('error', () => {}))
  socket.on('data', (request) => {
    if (String(request) === 'quick') socket.write('done')
    else if (String(request) === 'slow') setTimeout(() => socket.write('done'), slowDelayMs).unref()
  })
}
const backendServer = createServer(serveBackend).listen(0, '127.0.0.1')
const certificate = fixture('listening/localhost.pem')
const pem = readFileSync(certificate)
const secureService = createSecureServer({ key: pem, cert: pem }, (request, response) => {
  if (request.url === '/download') response.write('first part')
  setTimeout(() => response.end('done'), slowDelayMs).unref()
}).listen(0, '127.0.0.1')
const http2Service = createHttp2Server((request, response) => {
  // The response has begun, so the traffic of the connection shows no open request.
  response.write('first part')
  setTimeout(() => request.stream.destroyed || response.end('done'), slowDelayMs).unref()
})
  .on('sessionError', () => {})
  .listen(0, '127.0.0.1')
/** Answers a DNS query after a delay: its id, a header, its question, and an A record. */
const nameServer = createSocket('udp4')
  .on('message', (query, { port, address }) => {
    if (String(query) === 'metric') return
    const answer = Buffer.concat([
      query.subarray(0, 2),
      Buffer.from('81800001000100000000', 'hex'),
      query.subarray(12, query.indexOf(0, 12) + 5),
      Buffer.from('c00c000100010000003c00047f000001', 'hex'),
    ])
    setTimeout(() => nameServer.send(answer, port, address), 2 * slowDelayMs).unref()
  })
  .bind(0, '127.0.0.1')
await Promise.all(
  [backendServer, secureService, http2Service, nameServer].map((each) =>
    once(each.unref(), 'listening'),
  ),
)

/**
 * Runs a test against a program that logs its finished work to a file. `done` stops the server and
 * reads that file.
 */
function withBackgroundWork(
  title: string,
  options: ServerOptions,
  body: (t: Test, served: TestServer, done: () => Promise<string[]>) => Promise<void>,
): void {
  const ports = [backendServer, secureService, http2Service, nameServer].map((each) =>
    String((each.address() as AddressInfo).port),
  )
  let file = ''
  let unixService: Server | undefined
  const serverOptions = (t: Test) => {
    file = join(t.testdir({ done: '' }), 'done')
    const path = socketPath(t)
    unixService = createServer(serveBackend).listen(path)
    const app = { app: fixture('listening/afterwards.js'), appArgs: [file, ...ports, path] }
    // Timeouts run in wall-clock time, which a loaded machine uses up.
    const longTimeouts = { readyTimeout: 120_000, stopTimeout: 300_000 }
    return {
      ...app,
      ...longTimeouts,
      kids: 1,
      ...options,
      env: { NODE_EXTRA_CA_CERTS: certificate, ...options.env },
    }
  }
  withServer(title, serverOptions, async (t, served) => {
    await body(t, served, async () => {
      await withTimeout(served.server.stop(), 'the server to stop', 20_000)
      return readFileSync(file, 'utf8').split('\n').filter(Boolean).sort()
    })
    for (const socket of backendSockets) socket.destroy()
    unixService?.close()
  })
}

/** The backend that each kind of work calls. */
const backendByWork: Record<string, Server> = {
  socket: backendServer,
  'next question': backendServer,
  'question after a slow one': backendServer,
  'unread answer': backendServer,
  https: secureService,
  fetch: secureService,
  download: secureService,
  'https download': secureService,
  http2: http2Service,
}
const timerWorkKinds = ['timer', 'callback', 'promisified', 'scheduler', 'sleep helper', 'debounce']
/** These are also tested in a stop. */
const ordinaryWorkKinds = [
  'worker thread',
  'zlib',
  'computes',
  'file stream',
  'udp send',
  'dns query',
  'a function named schedulePing',
]
const otherWorkKinds = ['file', 'child process', 'unix socket', ...ordinaryWorkKinds]
for (const what of [...timerWorkKinds, ...otherWorkKinds, ...Object.keys(backendByWork)]) {
  withBackgroundWork(
    `drain: waits for work after the response: ${what}`,
    { env: { JOB: what } },
    async (t, served, done) => {
      const backendCalled = backendByWork[what] && once(backendByWork[what], 'connection')
      t.equal(await fetchBody(served, encodeURI(`/${what}`)), 'accepted')
      if (backendCalled) await withTimeout(backendCalled, 'the program to call the backend')
      // Reload instead of stopping: a stop gives timers only 3 s, which a loaded machine may use
      // up.
      await served.server.reload()
      await served.event('gone')
      t.same(await done(), [what])
    },
  )
}

for (const what of ordinaryWorkKinds) {
  withBackgroundWork(
    `stop: waits for work after the response: ${what}`,
    // A loaded machine may use up the default of 3 s.
    { env: { JOB: what }, waitForWork: 60_000 },
    async (t, served, done) => {
      await fetchBody(served, encodeURI(`/${what}`))
      t.same(await done(), [what])
    },
  )
}

withBackgroundWork(
  'loops, intervals, idle handles and long-lived child processes do not hold a drain open',
  { stopTimeout: 3_600_000, env: { JOB: 'loops' } },
  async (t, served, done) => {
    for (const path of ['idle', 'profile', 'socket']) await fetchBody(served, `/${path}`)
    await served.server.reload()
    await served.event('gone')
    t.same(await done(), ['socket'])
    const { msg } = await served.logged(/^background work ends with the kid/)
    for (const name of ['2 intervals', 'timers from the startup', 'the child process cat'])
      t.match(msg, name)
  },
)

const cutTimer = /^the app has unfinished background work: .*: a timer$/

for (const [title, options] of [
  ['if it is due after leaveTimeout', { leaveTimeout: 100_000, logs: [cutTimer] }],
  ['with waitForWork off', { waitForWork: 'off' }],
] as const) {
  withBackgroundWork(
    `a reload does not wait for a timer ${title}`,
    options,
    async (t, served, done) => {
      await fetchBody(served, '/forgotten%20timer')
      await served.server.reload()
      await served.event('gone')
      t.same(await done(), [])
    },
  )
}

withBackgroundWork(
  'drain: the log names the work that was cut off',
  // Leaves the kid time to check, log and exit, even on a loaded machine.
  {
    stopTimeout: 8_000,
    logs: [/^the app has unfinished background work: .*: a response from 127/],
  },
  async (t, served, done) => {
    backendServer.removeAllListeners('connection')
    backendServer.on('connection', (socket) => backendSockets.add(socket.on('error', () => {})))
    const backendCalled = once(backendServer, 'connection')
    await fetchBody(served, '/socket')
    await withTimeout(backendCalled, 'the program to call the backend')
    t.same(await done(), [])
    t.match(await served.logged(/^the app has unfinished background work/), { cut: 1 })
  },
)
