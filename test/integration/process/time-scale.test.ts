/** The time scale, by which tests keep a busy machine from triggering the server's thresholds. */

import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import { buildCoreSettings } from '../../../src/parent/loop/settings.js'
import { readTimeScale } from '../../../src/system/time-scale.js'
import { fixture, startServer } from '../../support/harness/run.js'
import { openHoldingClients } from '../../support/harness/server-helpers.js'
import { handlerOptions, withServer } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

test('time scale: is 1 unless its environment variable is set to a greater number', async (t) => {
  useRealTimeScale(t)
  t.equal(readTimeScale(), 1)
  for (const [text, scale] of Object.entries({ '': 1, 0: 1, slow: 1, Infinity: 1, 2.5: 2.5 })) {
    process.env.PREFORKD_TIME_SCALE = text
    t.equal(readTimeScale(), scale, `"${text}"`)
  }
  delete process.env.PREFORKD_TIME_SCALE
  t.equal(readTimeScale(), 1, 'unset')
})

test('time scale: stretches the default of lateAfter, but no timeout that the user has set', async (t) => {
  for (const [given, lateAfter, acceptTimeout] of [
    [{}, 50, 1_000],
    [{ lateAfter: 7 }, 7, 1_000],
    [{ lateAfter: 'never' }, Number.POSITIVE_INFINITY, 1_000],
    [{ acceptTimeout: 20 }, 5, 20],
  ] as const) {
    const settings = buildCoreSettings(parseOptions({ handler: 'h.js', ...given }), [], 10)
    t.has(settings, { lateAfter, acceptTimeout }, JSON.stringify(given))
  }
})

test('time scale: reaches the kids of a server that a test starts', async (t) => {
  const run = await startServer(t, ['--handler', fixture('handlers/tells-what-it-has.js')])
  t.ok(JSON.parse(await run.exchange()).program.env.includes('PREFORKD_TIME_SCALE=10'))
  await run.stop(t)
})

withServer(
  'time scale: an overload is reported ten times later than in production',
  { ...handlerOptions('holds'), kids: 1 },
  async (t, served) => {
    const [busyClient] = await openHoldingClients(served, 1)
    const startedAt = performance.now()
    const waitingClient = served.client()
    const { at } = await served.event('overload', ({ on }) => on)
    t.ok(at - startedAt >= 990, `after ${(at - startedAt).toFixed()} ms`)
    await busyClient?.end()
    await waitingClient.end()
  },
)
