/** The startup hooks of a handler module, and the warm-up requests of the option `preload`. */

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Connection, fetchJson, sendRequest } from '../../support/clients/http.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import { fixture, type ServerOptions, withServer } from '../../support/harness/test-server.js'

const app = {
  handler: fixture('handlers/preloaded.js'),
  protocol: 'http',
  kids: 1,
} as const satisfies ServerOptions

interface HookReport {
  readonly called: readonly string[]
  readonly before: number
}

for (const preload of ['off', 'on', 'required'] as const) {
  const isWarmed = preload !== 'off'
  withServer(
    `preload ${preload}: ${isWarmed ? 'each kid is warmed' : 'no kid is warmed'} before it is up, invisibly to clients`,
    (t) => ({
      ...app,
      preload,
      accessLog: join(t.testdir(), 'log'),
    }),
    async (t, served) => {
      const { called, before } = await fetchJson<HookReport>(served)
      const hooks = ['preload', ...(isWarmed ? ['warm'] : []), 'afterFork', 'setup']
      t.strictSame(
        called,
        hooks.map((hook) => `${hook} 1`),
      )
      t.equal(before > 0, isWarmed, `${before} requests`)
      await served.assertCounters(t, { accepted: 1 })
      t.strictSame(served.server.status().zygotes, [])
      const log = served.server.options.accessLog as string
      // Poll, because the log is written without an event in the parent.
      await waitUntil(() => existsSync(log) && readFileSync(log).length > 0, 'the access log')
      t.equal(readFileSync(log, 'utf8').split('\n').length, 2, 'one line')
    },
  )
}

/** Ways in which warm-up can fail, and the log line for each. */
const failures: readonly [string, ServerOptions, RegExp][] = [
  ['a hook that fails', { ...app, env: { WARM: 'fails' } }, /no such thing$/],
  [
    'a hook that never ends',
    { ...app, env: { WARM: 'hangs' }, readyTimeout: '6s' },
    /than half of/,
  ],
  ['an uncaught exception', { ...app, env: { WARM: 'crashes' } }, /missing is not defined$/],
]
for (const [what, options, expectedLog] of failures) {
  withServer(
    `preload: a kid still serves after its warm-up fails: ${what}`,
    { ...options, preload: 'required', logs: [expectedLog] },
    async (t, served) => {
      t.match(await fetchJson<HookReport>(served), { called: ['preload 1', /./, /./] })
      await served.assertCounters(t, { deaths: 0, lost: 0 })
    },
  )
}

withServer(
  'preload: maxParked still applies after warm-up requests',
  { ...app, preload: 'on', maxParked: 2, keepAliveTimeout: '1m' },
  async (t, served) => {
    const first = new Connection(served)
    t.match(
      await first.request(),
      { headers: { connection: 'keep-alive' } },
      'the connection is kept alive',
    )
    const second = new Connection(served)
    await second.request()
    // One connection too many. It is new, so an idle one must close.
    served.client()
    await withTimeout(first.closed, 'the first connection to close')
    t.equal(first.socket.errored, null, 'without a reset')
    await second.disconnect()
  },
)

withServer(
  'preload: a warmed app can still close its server, and its kid is replaced',
  { ...app, preload: 'on' },
  async (t, served) => {
    await sendRequest(served, '/close')
    await served.event('gone', ({ kid }) => kid === 1)
    t.match((await fetchJson<HookReport>(served)).called, ['preload 2'])
  },
)
