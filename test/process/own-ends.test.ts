/**
 * An app's own shutdown code runs in each draining kid, after its connections and before teardown.
 */

import { bodyOf, Connection } from '../clients/http.js'
import { within } from '../harness/processes.js'
import { handler, type Served, type ServerOptions, withServer } from '../harness/served.js'
import { httpApp } from './usual.js'

/** A kid's stdout lines, in order. */
function said({ log }: Served, kid: number): string[] {
  return log.filter((line) => line.kid === kid && line.stream === 'stdout').map(({ msg }) => msg)
}

/** A response that closes its connection. */
const last = { headers: { connection: 'close' }, failed: undefined }

const ofFastify = ['onClose begins', 'onClose ends', 'SIGTERM', 'teardown']

withServer(
  "Fastify's onClose runs in every kid on stop, after its connections and before teardown",
  { ...httpApp('fastify-closes'), kids: 2 },
  async (t, served) => {
    const slow = bodyOf(served, '/slow')
    // On a loaded machine, the request may go to another kid than the one that was ordered first.
    const holder = () => served.server.status().kids.find(({ held }) => held === 1)?.number
    await served.until(() => holder() !== undefined)
    const kid = holder() as number
    await within(served.server.stop(), 'the server to stop')
    t.match(await slow, /slow$/)
    t.strictSame(said(served, kid), ['answered', ...ofFastify])
    t.strictSame(said(served, 3 - kid), ofFastify)
    await served.counts(t, { done: 1, lost: 0, kills: {} })
  },
)

withServer(
  "Fastify's onClose runs in every kid that a reload replaces",
  { ...httpApp('fastify-closes'), kids: 2 },
  async (t, served) => {
    await served.server.reload()
    await served.event('gone', undefined, 2)
    for (const kid of [1, 2]) t.strictSame(said(served, kid), ofFastify)
    for (const kid of [3, 4]) t.strictSame(said(served, kid), [])
  },
)

withServer(
  'a quick stop runs only teardown, and no shutdown hooks of the app',
  { ...httpApp('fastify-closes'), kids: 2 },
  async (t, served) => {
    await within(served.server.stop({ graceful: false }), 'the server to stop')
    for (const kid of [1, 2]) t.strictSame(said(served, kid), ['teardown'])
  },
)

withServer(
  'an http.Server emits close, and close() in a SIGTERM listener calls back',
  httpApp('server-closes'),
  async (t, served) => {
    t.match(await bodyOf(served), /\d+$/)
    // The stop must wait neither 5 s for the listener nor for the grace period of idle connections.
    await within(served.server.stop(), 'the server to stop', 4_500)
    t.strictSame(said(served, 1), ['event close', 'callback of close(): well', 'teardown'])
  },
)

withServer(
  'an app that closes its own server has its kid replaced',
  httpApp('server-closes'),
  async (t, served) => {
    const first = served.pid(1)
    t.match(await new Connection(served).ask('/close'), { ...last, text: `${first}` })
    t.match(await served.event('gone'), { kid: 1, code: 0, signal: null })
    // It calls close() again when it is signalled, which must not emit a second event.
    const closes = ['event close', 'callback of close(): well']
    t.strictSame(said(served, 1), [...closes, 'callback of close(): well', 'teardown'])
    await served.event('idle', ({ kid }) => kid === 2)
    t.match(await bodyOf(served), /\d+$/)
    await served.counts(t, { accepted: 2, lost: 0, kills: {} })
  },
)

withServer(
  'the http-terminator pattern works on stop',
  httpApp('terminates'),
  async (t, served) => {
    const slow = new Connection(served).ask('/slow')
    await served.logged(/^serves \/slow$/)
    await within(served.server.stop(), 'the server to stop')
    t.match(await slow, { ...last, text: 'done' })
    t.strictSame(said(served, 1), ['terminated with 0 sockets', 'teardown'])
    await served.counts(t, { accepted: 1, done: 1, lost: 0 })
  },
)

withServer(
  'the http-terminator pattern works when the app triggers it',
  httpApp('terminates'),
  async (t, served) => {
    const idle = new Connection(served)
    t.match(await idle.ask(), { text: 'done' })
    t.match(await new Connection(served).ask('/terminate'), { ...last, text: 'done' })
    await within(idle.closed, 'the idle connection to close')
    t.match(await served.event('gone'), { kid: 1, code: 0, signal: null })
    t.equal(said(served, 1)[0], 'terminated with 0 sockets')
    t.equal(said(served, 1).at(-1), 'teardown')
    await served.counts(t, { accepted: 2, done: 2, lost: 0, kills: {} })
  },
)

/** Tests a module with a SIGTERM listener, stopped while a connection is active. */
function ends(
  how: string,
  what: string,
  expected: readonly string[],
  options: ServerOptions = {},
  lasts: readonly [least: number, most: number] = [0, 4_500],
): void {
  withServer(
    what,
    { ...handler('hears-sigterm'), kids: 1, env: { HOW: how }, ...options },
    async (t, served) => {
      const client = served.client()
      await client.heard(/at work/)
      const begun = performance.now()
      await within(served.server.stop(), 'the server to stop')
      const lasted = performance.now() - begun
      t.match((await client.outcome).text, /done\n$/)
      t.strictSame(said(served, 1), ['answered', ...expected])
      t.match(served.seen('gone'), [{ code: 0, signal: null }])
      await served.counts(t, { done: 1, lost: 0, kills: {} })
      const [least, most] = lasts
      t.ok(lasted > least && lasted < most, `the stop lasted ${lasted.toFixed()} ms`)
    },
  )
}

const hooks = ['hooks have run', 'teardown']

ends(
  'nestjs',
  'SIGTERM listener, NestJS style: hooks are awaited, and the re-sent signal is absorbed',
  hooks,
)
ends(
  'signal-exit',
  'SIGTERM listener, signal-exit style: runs although it requires being the only one',
  hooks,
)
ends('plain', 'SIGTERM listener: is awaited until the event loop is empty', hooks)
ends('exits', 'SIGTERM listener: process.exit() takes effect immediately', ['hooks have run'])
ends('throws', 'SIGTERM listener: an exception is logged, and teardown still runs', hooks, {
  logs: [/^a listener for SIGTERM failed$/],
})
ends(
  'never-finishes',
  'SIGTERM listener: gets half of stopTimeout if it never finishes',
  hooks,
  { stopTimeout: 2_000 },
  [1_000, 1_900],
)
ends(
  'never-finishes',
  'SIGTERM listener: gets at most 5 s if it never finishes',
  hooks,
  {},
  [5_000, 6_500],
)

withServer(
  'a CommonJS module may export a promise of its app',
  httpApp('promised.cjs'),
  async (t, served) => {
    t.match(await bodyOf(served), /promised$/)
  },
)
