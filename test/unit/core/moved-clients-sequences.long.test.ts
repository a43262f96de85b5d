/**
 * Runs reloads of a server with pooled clients among random events. `Scenario` checks the
 * invariants of each step.
 */

import { strict as assert } from 'node:assert'
import { test } from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import fc from '../../support/harness/fast-check.js'
import { broken, type Handler, PooledSimulation } from './pooled-simulation.js'

/** Like the parent, this runs one reload at a time. */
function reload(server: PooledSimulation, handler: Handler, durationMs = 0): void {
  if (server.state.rollout !== undefined) server.dispatch({ type: 'reloadQueued' })
  else if (server.state.phase === 'running') server.reload(handler, { durationMs })
}

function crashKid(server: PooledSimulation, position: 0 | -1): void {
  const kid = [...server.state.kids.keys()].at(position)
  if (kid !== undefined) server.crash(kid)
}

const actions: Record<string, (server: PooledSimulation) => unknown> = {
  good: (server) => reload(server, {}),
  deaf: (server) => reload(server, { ignoresDrain: true }),
  broken: (server) => reload(server, broken),
  cold: (server) => reload(server, { failsForMs: 1_000, isLateForMs: 200 }),
  crashing: (server) => reload(server, { ...broken, crashes: true }),
  canary: (server) => reload(server, broken, 1_000),
  second: (server) => server.advance(1_000),
  seconds: (server) => server.advance(2_500),
  client: (server) => server.connect(1),
  outage: (server) => Object.assign(server, { isOutage: !server.isOutage }),
  oldDies: (server) => crashKid(server, 0),
  newDies: (server) => crashKid(server, -1),
  promote: (server) => server.dispatch({ type: 'promote' }),
  abort: (server) => server.dispatch({ type: 'abortCanary', reason: 'of a test' }),
  grow: (server) => server.dispatch({ type: 'resize', by: 1 }),
  shrink: (server) => server.dispatch({ type: 'resize', by: -1 }),
}

const pools: Partial<CoreSettings>[] = [
  {},
  { startKids: 2 },
  { slots: 1 },
  { slots: 1, minKids: 0, minSpare: 1, maxSpare: 3, maxKids: 6 },
  { maxConnections: 5 },
]

function runSequence(pool: Partial<CoreSettings>, sequence: readonly string[]): void {
  const server = Object.assign(new PooledSimulation(3, pool), { retryMs: 400 })
  const { state } = server
  for (const action of sequence) actions[action]?.(server)
  // From now on every release is good, so every reload must finish.
  server.handlers.clear()
  server.isOutage = false
  server.finishReload()
  server.advance(35_000)
  assert.equal(state.rollout, undefined)
  assert.equal(server.results.length, state.generations.last - 1, 'each reload has one result')
  assert.deepEqual(new Set(server.generations), new Set([state.generations.current]))
  assert.ok(server.generations.length >= state.settings.minKids, 'the pool is whole again')
}

test('moved clients: invariants hold for random sequences of reloads and faults', async (t) => {
  const property = fc.property(
    fc.constantFrom(...pools),
    fc.array(fc.constantFrom(...Object.keys(actions)), { minLength: 4, maxLength: 14 }),
    runSequence,
  )
  t.doesNotThrow(() => fc.assert(property, { numRuns: Number(process.env.RUNS ?? 150) }))
})
