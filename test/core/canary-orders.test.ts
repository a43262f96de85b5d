/**
 * Runs canary reloads, crashes and stops in every order. `Scenario` checks the invariants of each
 * step.
 */

import { strict as assert } from 'node:assert'
import { test } from 'tap'
import type { CoreSettings } from '../../src/core/settings.js'
import fc from '../fast-check.js'
import { type Behavior, busyStage, type Stage } from './canary-stage.js'

/** A simulated server and its reloads. Like the parent, it runs one reload at a time. */
class Story {
  readonly stage: Stage
  #begun = 0
  /** Reloads that a stop or park ended without a result. */
  #abandoned = 0

  constructor(changes: Partial<CoreSettings>) {
    this.stage = busyStage(changes)
  }

  get open(): number {
    return this.#begun - this.#abandoned - this.stage.results.length
  }

  reload(behavior: Behavior, durationMs = 0): void {
    if (this.open > 0) this.stage.feed({ type: 'hurry' })
    if (this.open > 0 || !['running', 'parked'].includes(this.stage.state.phase)) return
    this.#begun++
    this.stage.reload(behavior, durationMs)
  }

  end(type: 'park' | 'handOver' | 'stop', graceful = true): void {
    this.#abandoned += this.open
    this.stage.feed(type === 'stop' ? { type, graceful, depths: [0] } : { type })
  }
}

const moves = {
  good: (story: Story) => story.reload('good'),
  500: (story: Story) => story.reload('500'),
  crash: (story: Story) => story.reload('crash'),
  canary: (story: Story) => story.reload('good', 5_000),
  requests: ({ stage }: Story) => stage.request(22),
  newDies: ({ stage }: Story) => stage.crash('new'),
  oldDies: ({ stage }: Story) => stage.crash('old'),
  promote: ({ stage }: Story) => stage.feed({ type: 'promote' }),
  stop: (story: Story) => story.end('stop'),
  hang: (story: Story) => story.reload('hang'),
  broken: (story: Story) => story.reload('broken'),
  badCanary: (story: Story) => story.reload('500', 5_000),
  second: ({ stage }: Story) => stage.request(1, 1_000),
  abort: ({ stage }: Story) => stage.feed({ type: 'abortCanary', why: 'of a test' }),
  recycle: ({ stage }: Story) =>
    stage.feed({ type: 'recycle', kid: stage.kid('new')?.number ?? 0 }),
  grow: ({ stage }: Story) => stage.feed({ type: 'resize', by: 1 }),
  shrink: ({ stage }: Story) => stage.feed({ type: 'resize', by: -1 }),
  slowStarts({ stage }: Story) {
    stage.startsSlowly = !stage.startsSlowly
    stage.settle()
  },
  park: (story: Story) => story.end('park'),
  handOver: (story: Story) => story.end('handOver'),
  quit: (story: Story) => story.end('stop', false),
}
type Move = keyof typeof moves

const pools: Record<string, Partial<CoreSettings>> = {
  rolling: {},
  'one kid': { startKids: 1, startsAlone: true },
  elastic: { leastKids: 0, minSpare: 1, maxSpare: 3, maxKids: 4 },
  all: { reloadStep: 'all' },
  'in place': { reloadStep: 0 },
  'in place, elastic': { reloadStep: 0, leastKids: 0, minSpare: 1, maxSpare: 3, maxKids: 4 },
  'all, on demand': { reloadStep: 'all', startKids: 1, leastKids: 0, maxKids: 2 },
}

function play(pool: Partial<CoreSettings>, sequence: readonly Move[]): void {
  const story = new Story(pool)
  const { stage } = story
  const { state } = stage
  for (const move of sequence) {
    moves[move](story)
    assert.ok(story.open === 0 || story.open === 1, 'each reload has at most one result')
    const { canary, current } = state.generations
    const canaries = [...state.kids.values()].filter((kid) => kid.isCanary && kid.stage === 'up')
    assert.ok(canaries.length <= 1, 'at most one canary kid is up')
    if (state.phase !== 'running') assert.equal(canary, undefined)
    else if (!canary?.isBeside) assert.deepEqual(canaries, [], 'no kid outlives its canary')
    else {
      const outgoing = [...state.kids.values()].filter((kid) => kid.outgoing === 'reload')
      assert.ok(current < canary.generation, 'the old generation stays current')
      assert.deepEqual(
        outgoing.filter(({ stage }) => stage === 'up'),
        [],
        'no old kid is replaced',
      )
    }
  }
  // From now on every release is good, so every reload must finish.
  stage.behaviors.clear()
  stage.blocked.clear()
  stage.startsSlowly = false
  for (let seconds = 0; seconds < 60 && (seconds < 2 || story.open > 0); seconds++)
    stage.pass(1_000)
  assert.equal(story.open, 0, 'each reload has a result')
  assert.equal(state.generations.canary, undefined)
  if (state.phase !== 'running') assert.equal(state.kids.size, 0)
  else if (state.generations.reload === undefined) {
    const others = stage.serving.filter((kid) => !kid.startsWith(`${state.generations.current}/`))
    assert.deepEqual(others, [], 'only one generation serves in the end')
  }
}

test('canary: invariants hold for a reload followed by any two events', async (t) => {
  const all = Object.keys(moves) as Move[]
  const [reloads, events] = [all.slice(0, 4), all.slice(3, 9)]
  for (const [name, pool] of Object.entries(pools)) {
    const sequences = reloads.flatMap((a) => events.flatMap((b) => events.map((c) => [a, b, c])))
    const failures = sequences.flatMap((sequence) => {
      try {
        play(pool, sequence)
        return []
      } catch (error) {
        return [`${sequence.join(' ')}: ${(error as Error).message}`]
      }
    })
    t.same(failures, [], name)
  }
})

test('canary: invariants hold for long random sequences of reloads, crashes and stops', async (t) => {
  const names = Object.keys(moves) as Move[]
  const move = fc.oneof(
    {
      weight: 15,
      arbitrary: fc.constantFrom(...names.slice(0, -2).filter((name) => name !== 'stop')),
    },
    { weight: 1, arbitrary: fc.constantFrom<Move>('stop', 'handOver', 'quit') },
  )
  const property = fc.property(
    fc.constantFrom(...Object.values(pools)),
    fc.array(move, { minLength: 4, maxLength: 16 }),
    play,
  )
  t.doesNotThrow(() => fc.assert(property, { numRuns: Number(process.env.RUNS ?? 150) }))
})
