/**
 * Runs canary reloads, crashes and stops in every order. `Scenario` checks the invariants of each
 * step.
 */

import { strict as assert } from 'node:assert'
import { test } from 'tap'
import { isSideBySideCheck } from '../../../src/core/rollout/rollout-record.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import fc from '../../support/harness/fast-check.js'
import { busySimulation, type CanarySimulation, type ReleaseBehavior } from './canary-simulation.js'

/** A simulated server and its reloads. Like the parent, it runs one reload at a time. */
class ReloadSequence {
  readonly server: CanarySimulation
  #startedReloads = 0
  /** Reloads that a stop or park ended without a result. */
  #abandonedReloads = 0

  constructor(changes: Partial<CoreSettings>) {
    this.server = busySimulation(changes)
  }

  get unfinished(): number {
    return this.#startedReloads - this.#abandonedReloads - this.server.results.length
  }

  reload(behavior: ReleaseBehavior, durationMs = 0): void {
    if (this.unfinished > 0) this.server.dispatch({ type: 'reloadQueued' })
    if (this.unfinished > 0 || !['running', 'parked'].includes(this.server.state.phase)) return
    this.#startedReloads++
    this.server.reload(behavior, durationMs)
  }

  end(type: 'park' | 'handOver' | 'stop', graceful = true): void {
    this.#abandonedReloads += this.unfinished
    this.server.dispatch(type === 'stop' ? { type, graceful, backlogLengths: [0] } : { type })
  }
}

const actions = {
  good: (run: ReloadSequence) => run.reload('good'),
  500: (run: ReloadSequence) => run.reload('500'),
  crash: (run: ReloadSequence) => run.reload('crash'),
  canary: (run: ReloadSequence) => run.reload('good', 5_000),
  requests: ({ server }: ReloadSequence) => server.request(22),
  newDies: ({ server }: ReloadSequence) => server.crash('new'),
  oldDies: ({ server }: ReloadSequence) => server.crash('old'),
  promote: ({ server }: ReloadSequence) => server.dispatch({ type: 'promote' }),
  stop: (run: ReloadSequence) => run.end('stop'),
  hang: (run: ReloadSequence) => run.reload('hang'),
  broken: (run: ReloadSequence) => run.reload('broken'),
  badCanary: (run: ReloadSequence) => run.reload('500', 5_000),
  second: ({ server }: ReloadSequence) => server.request(1, 1_000),
  abort: ({ server }: ReloadSequence) =>
    server.dispatch({ type: 'abortCanary', reason: 'of a test' }),
  recycle: ({ server }: ReloadSequence) =>
    server.dispatch({ type: 'recycle', kid: server.kid('new')?.number ?? 0 }),
  grow: ({ server }: ReloadSequence) => server.dispatch({ type: 'resize', by: 1 }),
  shrink: ({ server }: ReloadSequence) => server.dispatch({ type: 'resize', by: -1 }),
  slowStarts({ server }: ReloadSequence) {
    server.startsSlowly = !server.startsSlowly
    server.settle()
  },
  park: (run: ReloadSequence) => run.end('park'),
  handOver: (run: ReloadSequence) => run.end('handOver'),
  quit: (run: ReloadSequence) => run.end('stop', false),
}
type ActionName = keyof typeof actions

const pools: Record<string, Partial<CoreSettings>> = {
  rolling: {},
  'one kid': { startKids: 1, startsFirstKidAlone: true },
  elastic: { minKids: 0, minSpare: 1, maxSpare: 3, maxKids: 4 },
  all: { reloadStep: 'all' },
  'in place': { reloadStep: 0 },
  'in place, elastic': { reloadStep: 0, minKids: 0, minSpare: 1, maxSpare: 3, maxKids: 4 },
  'all, on demand': { reloadStep: 'all', startKids: 1, minKids: 0, maxKids: 2 },
}

function runSequence(pool: Partial<CoreSettings>, sequence: readonly ActionName[]): void {
  const run = new ReloadSequence(pool)
  const { server } = run
  const { state } = server
  for (const action of sequence) {
    actions[action](run)
    assert.ok(run.unfinished === 0 || run.unfinished === 1, 'each reload has at most one result')
    const { rollout } = state
    if (rollout !== undefined && rollout.phase !== 'starting')
      assert.equal(rollout.phase === 'checking', rollout.canary !== undefined, rollout.phase)
    const canaries = [...state.kids.values()].filter((kid) => kid.isCanary && kid.stage === 'up')
    assert.ok(canaries.length <= 1, 'at most one canary kid is up')
    if (state.phase !== 'running') assert.equal(rollout, undefined)
    else if (!isSideBySideCheck(state)) assert.deepEqual(canaries, [], 'no kid outlives its canary')
    else {
      const markedKids = [...state.kids.values()].filter((kid) => kid.replaceReason === 'reload')
      assert.ok(rollout?.canary, 'the old generation stays current only during the check')
      assert.deepEqual(
        markedKids.filter(({ stage }) => stage === 'up'),
        [],
        'no old kid is replaced',
      )
    }
  }
  // From now on every release is good, so every reload must finish.
  server.behaviors.clear()
  server.blocked.clear()
  server.startsSlowly = false
  for (let seconds = 0; seconds < 60 && (seconds < 2 || run.unfinished > 0); seconds++)
    server.advance(1_000)
  assert.equal(run.unfinished, 0, 'each reload has a result')
  assert.equal(state.rollout?.canary, undefined)
  if (state.phase !== 'running') assert.equal(state.kids.size, 0)
  else if (state.rollout === undefined) {
    const otherGenerationKids = server.serving.filter(
      (kid) => !kid.startsWith(`${state.generations.current}/`),
    )
    assert.deepEqual(otherGenerationKids, [], 'only one generation serves in the end')
  }
}

test('canary: invariants hold for a reload followed by any two events', async (t) => {
  const allActions = Object.keys(actions) as ActionName[]
  const [reloads, events] = [allActions.slice(0, 4), allActions.slice(3, 9)]
  for (const [name, pool] of Object.entries(pools)) {
    const sequences = reloads.flatMap((a) => events.flatMap((b) => events.map((c) => [a, b, c])))
    const failures = sequences.flatMap((sequence) => {
      try {
        runSequence(pool, sequence)
        return []
      } catch (error) {
        return [`${sequence.join(' ')}: ${(error as Error).message}`]
      }
    })
    t.same(failures, [], name)
  }
})

test('canary: invariants hold for long random sequences of reloads, crashes and stops', async (t) => {
  const names = Object.keys(actions) as ActionName[]
  const action = fc.oneof(
    {
      weight: 15,
      arbitrary: fc.constantFrom(...names.slice(0, -2).filter((name) => name !== 'stop')),
    },
    { weight: 1, arbitrary: fc.constantFrom<ActionName>('stop', 'handOver', 'quit') },
  )
  const property = fc.property(
    fc.constantFrom(...Object.values(pools)),
    fc.array(action, { minLength: 4, maxLength: 16 }),
    runSequence,
  )
  t.doesNotThrow(() => fc.assert(property, { numRuns: Number(process.env.RUNS ?? 150) }))
})
