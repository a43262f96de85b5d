/** `shareMetrics(registry)` in a handler publishes, or logs why not. */

import { ask } from '../../support/clients/admin.js'
import { waitUntil } from '../../support/harness/processes.js'
import { handlerOptions, socketPath, withServer } from '../../support/harness/test-server.js'

const options = { ...handlerOptions('shares-metrics'), kids: 2, pick: 'fair' } as const

for (const moment of ['load', 'setup', 'connection']) {
  withServer(
    `shareMetrics(registry): a handler publishes from its ${moment}`,
    (t) => ({ ...options, messages: true, env: { SHARE_IN: moment }, control: socketPath(t) }),
    async (t, served) => {
      const control = served.server.options.control as string
      const hasBothKids = async () => {
        await served.exchange()
        return /^jobs_total 2$/m.test((await ask(control, '/metrics')).text)
      }
      await t.resolves(waitUntil(hasBothKids, 'the metrics of both kids'))
    },
  )

  withServer(
    `shareMetrics(registry): without messages, a call in a handler's ${moment} warns once`,
    {
      ...options,
      // Only the calls at the start are known to be the same in every kid.
      kids: moment === 'connection' ? 1 : 2,
      env: { SHARE_IN: moment },
      logs: [/^shareMetrics could not publish the metrics: a handler needs --messages on/],
    },
    async (t, served) => {
      for (let i = 0; i < 3; i++) t.equal((await served.exchange()).text, 'served\n')
      await served.server.stop()
      t.equal(served.log.filter(({ event }) => event === 'preforkd.metrics.not_shared').length, 1)
    },
  )
}

withServer(
  'shareMetrics(registry): a registry that throws does not stop a handler',
  {
    ...options,
    messages: true,
    env: { SHARE_IN: 'setup', IS_BROKEN: '1' },
    logs: [/^shareMetrics could not publish the metrics: the registry is broken$/],
    // The last report of each kid fails too.
    mayLog: [/exit hook/],
  },
  async (t, served) => {
    t.equal((await served.exchange()).text, 'served\n')
  },
)

withServer(
  'shareMetrics: the report after teardown may wait for an interval',
  (t) => ({
    ...handlerOptions('throttled-metrics'),
    kids: 1,
    messages: true,
    control: socketPath(t),
  }),
  async (t, served) => {
    const gone = served.event('gone', ({ kid }) => kid === 1)
    await served.server.reload()
    await gone
    const { text } = await ask(served.server.options.control as string, '/metrics')
    t.match(text, /^jobs_total 1$/m, 'the interval has its arguments and its async context')
    t.match(text, /^saves_total 1$/m, 'an interval can clear itself')
    t.match(text, /^heartbeats_total 0$/m, 'one that was cleared after teardown stays cleared')
  },
)
