/** Tests that `preforkd simulate` models the server that its flags and configuration describe. */

import { join } from 'node:path'
import { type Test, test } from 'tap'
import { readConfiguration } from '../../../../src/cli/configuration.js'
import { buildScenario } from '../../../../src/tools/simulate/scenarios.js'
import { runScenario } from '../../../../src/tools/simulate/sizing/run-scenario.js'
import { formatResults } from '../../../../src/tools/simulate/sizing/table.js'

const smallLoad = { rate: '100/s', service: '1ms cpu', clients: '20', cores: '2' }
const compute = { kind: 'compute', durationMs: 1 } as const

function buildWithConfig(t: Test, config: object, flags: Record<string, string> = {}) {
  const directory = t.testdir({ 'c.json': JSON.stringify(config) })
  const flagValues = { ...smallLoad, ...flags, config: join(directory, 'c.json') }
  return buildScenario(flagValues, directory, readConfiguration)
}

test('simulate: kids max means one kid for each simulated core', async (t) => {
  const { settings } = await buildWithConfig(t, { app: 'a.js', kids: 'max' }, { cores: '37' })
  t.match(settings, { startKids: 37, maxKids: 37 })
})

test('simulate: an app without slots has no slot limit, whatever sizes its pool', async (t) => {
  const load = { rate: '1000/s', service: '300ms wait', clients: '600' }
  for (const pool of [{ kids: 1 }, { maxKids: 1 }, { minSpare: 1, maxKids: 1 }]) {
    const result = runScenario(await buildWithConfig(t, { app: 'a.js', ...pool }, load))
    t.ok((result.waitTimesMs.at(-1) as number) < 20, JSON.stringify(pool))
    t.equal(result.slotUtilization, undefined)
    t.notMatch(formatResults([{ name: '', result }]), 'too few slots')
  }
  const result = runScenario(await buildWithConfig(t, { app: 'a.js', kids: 1, slots: 9 }, load))
  t.match(formatResults([{ name: '', result }]), 'too few slots')
})

test('simulate: a worker or a scheduled job is rejected', async (t) => {
  for (const fields of [{ listen: 'off' }, { listen: 'off', schedule: '0 3 * * *' }]) {
    await t.rejects(buildWithConfig(t, { app: 'a.js', ...fields }), /has no clients/)
  }
})

test('simulate: a pool that cannot start within readyTimeout gets an error', async (t) => {
  for (const retryStart of ['off', 'on']) {
    const config = { handler: 'h.js', kids: 2, retryStart }
    const scenario = await buildWithConfig(t, config, { kidStarts: '12s' })
    t.throws(() => runScenario(scenario), /^a pool of 2 kids does not come up/, retryStart)
  }
})

test('simulate: serves a request that arrives hours after the expected end', async (t) => {
  const scenario = await buildWithConfig(t, { handler: 'h.js', kids: 1 })
  const arrivals = () => [{ offsetMs: 3_700_000, handlerPhases: [compute] }].values()
  const load = { count: 1, durationMs: 90_000, arrivals }
  t.equal(runScenario({ ...scenario, load }).unservedCount, 0)
})

test('simulate: shows the pool size if all requests arrive at once', async (t) => {
  const scenario = await buildWithConfig(t, { handler: 'h.js', kids: 3 })
  const arrivals = () => [{ offsetMs: 0, handlerPhases: [compute] }].values()
  const result = runScenario({ ...scenario, load: { count: 1, durationMs: 0, arrivals } })
  t.match(formatResults([{ name: '', result }]), / 3 +0$/)
})
