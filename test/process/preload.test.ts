/** The hooks of a handler module, and what the option preload adds: a kid that answers requests of its own before it is up. */

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ask, Connection, jsonOf } from '../clients/http.js'
import { until, within } from '../harness/processes.js'
import { fixture, type ServerOptions, withServer } from '../harness/served.js'

const app = {
  ...{ handler: fixture('handlers/preloaded.js'), protocol: 'http', kids: 1 },
} as const satisfies ServerOptions

const isNoCopy = /^kids are not copies of one process any more/

interface Told {
  readonly called: readonly string[]
  readonly before: number
}

for (const preload of ['off', 'on', 'required'] as const) {
  const isWarmed = preload !== 'off'
  withServer(
    `with preload ${preload}, ${isWarmed ? 'each kid is warmed' : 'no kid is warmed'} before it is up, and clients see none of it`,
    (t) => ({
      ...{ ...app, preload, accessLog: join(t.testdir(), 'log') },
      logs: isWarmed ? [isNoCopy] : [],
    }),
    async (t, served) => {
      const { called, before } = await jsonOf<Told>(served)
      const hooks = ['preload', ...(isWarmed ? ['warm'] : []), 'afterFork', 'setup']
      t.strictSame(
        called,
        hooks.map((hook) => `${hook} 1`),
      )
      t.equal(before > 0, isWarmed, `${before} requests`)
      await served.counts(t, { accepted: 1 })
      t.strictSame(served.server.status().zygotes, [])
      const log = served.server.options.accessLog as string
      // It is written without a turn of the parent.
      await until(() => existsSync(log) && readFileSync(log).length > 0, 'the access log')
      t.equal(readFileSync(log, 'utf8').split('\n').length, 2, 'one line')
    },
  )
}

/** What may go wrong while a kid is warmed, and what its log says of that. */
const failures: readonly [string, ServerOptions, RegExp][] = [
  ['a hook that fails', { ...app, env: { WARM: 'fails' } }, /no such thing$/],
  [
    'a hook that never ends',
    { ...app, env: { WARM: 'hangs' }, readyTimeout: '6s' },
    /than half of/,
  ],
  ['an error that nobody catches', { ...app, env: { WARM: 'crashes' } }, /missing is not defined$/],
]
for (const [what, options, why] of failures) {
  withServer(
    `a kid serves although it cannot be warmed: ${what}`,
    { ...options, preload: 'required', logs: [isNoCopy, why] },
    async (t, served) => {
      t.match(await jsonOf<Told>(served), { called: ['preload 1', /./, /./] })
      await served.counts(t, { deaths: 0, lost: 0 })
    },
  )
}

withServer(
  'requests that have warmed a kid leave its limits for clients in force',
  { ...app, preload: 'on', maxParked: 2, keepAliveTimeout: '1m', logs: [isNoCopy] },
  async (t, served) => {
    const first = new Connection(served)
    t.match(await first.ask(), { headers: { connection: 'keep-alive' } }, 'it is not asked to go')
    const second = new Connection(served)
    await second.ask()
    // One connection too many. It is new, so one that has had its answer must go.
    served.client()
    await within(first.closed, 'the first to be ended')
    t.equal(first.socket.errored, null, 'without a reset')
    await second.leave()
  },
)

withServer(
  'an app that has answered such requests can still close its server: the kid is replaced',
  { ...app, preload: 'on', logs: [isNoCopy] },
  async (t, served) => {
    await ask(served, '/close')
    await served.event('gone', ({ kid }) => kid === 1)
    t.match((await jsonOf<Told>(served)).called, ['preload 2'])
  },
)
