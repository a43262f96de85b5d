/**
 * An app's own shutdown code runs in each draining kid, after its connections and before teardown.
 */

import { Connection, fetchBody } from '../../support/clients/http.js'
import { withTimeout } from '../../support/harness/processes.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import {
  handlerOptions,
  type ServerOptions,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

/** A kid's stdout lines, in order. */
function stdoutOf({ log }: TestServer, kid: number): string[] {
  return log.filter((line) => line.kid === kid && line.stream === 'stdout').map(({ msg }) => msg)
}

/** A response that closes its connection. */
const closingResponse = { headers: { connection: 'close' }, failed: undefined }

const fastifyShutdown = ['onClose begins', 'onClose ends', 'SIGTERM', 'teardown']

withServer(
  "Fastify's onClose runs in every kid on stop, after its connections and before teardown",
  { ...httpApp('fastify-closes'), kids: 2 },
  async (t, served) => {
    const slowResponse = fetchBody(served, '/slow')
    // On a loaded machine, the request may go to another kid than the one that was ordered first.
    const findHoldingKid = () => served.server.status().kids.find(({ held }) => held === 1)?.number
    await served.until(() => findHoldingKid() !== undefined)
    const kid = findHoldingKid() as number
    await withTimeout(served.server.stop(), 'the server to stop')
    t.match(await slowResponse, /slow$/)
    t.strictSame(stdoutOf(served, kid), ['answered', ...fastifyShutdown])
    t.strictSame(stdoutOf(served, 3 - kid), fastifyShutdown)
    await served.assertCounters(t, { done: 1, lost: 0, kills: {} })
  },
)

withServer(
  "Fastify's onClose runs in every kid that a reload replaces",
  { ...httpApp('fastify-closes'), kids: 2 },
  async (t, served) => {
    await served.server.reload()
    await served.event('gone', undefined, 2)
    for (const kid of [1, 2]) t.strictSame(stdoutOf(served, kid), fastifyShutdown)
    for (const kid of [3, 4]) t.strictSame(stdoutOf(served, kid), [])
  },
)

withServer(
  'a quick stop runs only teardown, and no shutdown hooks of the app',
  { ...httpApp('fastify-closes'), kids: 2 },
  async (t, served) => {
    await withTimeout(served.server.stop({ graceful: false }), 'the server to stop')
    for (const kid of [1, 2]) t.strictSame(stdoutOf(served, kid), ['teardown'])
  },
)

withServer(
  'app shutdown: an http.Server emits close, and close() in a SIGTERM listener calls back',
  httpApp('server-closes'),
  async (t, served) => {
    t.match(await fetchBody(served), /\d+$/)
    // The stop must wait neither 5 s for the listener nor for the grace period of idle connections.
    await withTimeout(served.server.stop(), 'the server to stop', 4_500)
    t.strictSame(stdoutOf(served, 1), ['event close', 'callback of close(): well', 'teardown'])
  },
)

withServer(
  'an app that closes its own server has its kid replaced',
  httpApp('server-closes'),
  async (t, served) => {
    const firstPid = served.pid(1)
    t.match(await new Connection(served).request('/close'), {
      ...closingResponse,
      text: `${firstPid}`,
    })
    t.match(await served.event('gone'), { kid: 1, code: 0, signal: null })
    // It calls close() again when it is signalled, which must not emit a second event.
    const closeEvents = ['event close', 'callback of close(): well']
    t.strictSame(stdoutOf(served, 1), [...closeEvents, 'callback of close(): well', 'teardown'])
    await served.event('idle', ({ kid }) => kid === 2)
    t.match(await fetchBody(served), /\d+$/)
    await served.assertCounters(t, { accepted: 2, lost: 0, kills: {} })
  },
)

withServer(
  'app shutdown: the http-terminator pattern finishes a running request on stop',
  httpApp('terminates'),
  async (t, served) => {
    const slowResponse = new Connection(served).request('/slow')
    await served.logged(/^serves \/slow$/)
    await withTimeout(served.server.stop(), 'the server to stop')
    t.match(await slowResponse, { ...closingResponse, text: 'done' })
    t.strictSame(stdoutOf(served, 1), ['terminated with 0 sockets', 'teardown'])
    await served.assertCounters(t, { accepted: 1, done: 1, lost: 0 })
  },
)

withServer(
  'app shutdown: the http-terminator pattern closes all connections when the app triggers it',
  httpApp('terminates'),
  async (t, served) => {
    const idleConnection = new Connection(served)
    t.match(await idleConnection.request(), { text: 'done' })
    t.match(await new Connection(served).request('/terminate'), {
      ...closingResponse,
      text: 'done',
    })
    await withTimeout(idleConnection.closed, 'the idle connection to close')
    t.match(await served.event('gone'), { kid: 1, code: 0, signal: null })
    t.equal(stdoutOf(served, 1)[0], 'terminated with 0 sockets')
    t.equal(stdoutOf(served, 1).at(-1), 'teardown')
    await served.assertCounters(t, { accepted: 2, done: 2, lost: 0, kills: {} })
  },
)

/** Tests a module with a SIGTERM listener, stopped while a connection is active. */
function testSigtermListener(
  mode: string,
  title: string,
  expected: readonly string[],
  options: ServerOptions = {},
  durationRange: readonly [least: number, most: number] = [0, 4_500],
): void {
  withServer(
    title,
    { ...handlerOptions('hears-sigterm'), kids: 1, env: { HOW: mode }, ...options },
    async (t, served) => {
      const client = served.client()
      await client.waitFor(/at work/)
      const [minMs, maxMs] = durationRange
      const startedAt = performance.now()
      await withTimeout(served.server.stop(), 'the server to stop', maxMs)
      const elapsedMs = performance.now() - startedAt
      t.match((await client.outcome).text, /done\n$/)
      t.strictSame(stdoutOf(served, 1), ['answered', ...expected])
      t.match(served.seen('gone'), [{ code: 0, signal: null }])
      await served.assertCounters(t, { done: 1, lost: 0, kills: {} })
      t.ok(elapsedMs > minMs, `the stop lasted ${elapsedMs.toFixed()} ms`)
    },
  )
}

const hookOutputLines = ['hooks have run', 'teardown']

testSigtermListener(
  'nestjs',
  'SIGTERM listener, NestJS style: hooks are awaited, and the re-sent signal is absorbed',
  hookOutputLines,
)
testSigtermListener(
  'signal-exit',
  'SIGTERM listener, signal-exit style: runs although it acts only if it is the only listener',
  hookOutputLines,
)
testSigtermListener(
  'plain',
  'SIGTERM listener: is awaited until the event loop is empty',
  hookOutputLines,
)
testSigtermListener('exits', 'SIGTERM listener: process.exit() takes effect immediately', [
  'hooks have run',
])
testSigtermListener(
  'throws',
  'SIGTERM listener: an exception is logged, and teardown still runs',
  hookOutputLines,
  {
    logs: [/^a listener for SIGTERM failed$/],
  },
)
testSigtermListener(
  'never-finishes',
  'SIGTERM listener: has nearly all of stopTimeout if it never finishes',
  hookOutputLines,
  {
    stopTimeout: 7_000,
    logs: [/^the shutdown is out of time: step "signal the app".*stopTimeout/],
  },
  [6_000, 20_000],
)

withServer(
  'a CommonJS module may export a promise of its app',
  httpApp('promised.cjs'),
  async (t, served) => {
    t.match(await fetchBody(served), /promised$/)
  },
)
