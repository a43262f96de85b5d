/** A pool of one-slot kids stops growing while short connections keep the cores busy. */

import { test } from 'tap'
import type { Effect } from '../../../src/core/events.js'
import { addSlotSample, countUsefulOneSlotKids } from '../../../src/core/pool/slot-load.js'
import { ofType, Scenario } from './scenario.js'

const computes = { heldMs: 100, computingMs: 100 }
const waits = { heldMs: 100, computingMs: 5 }
const half = { heldMs: 100, computingMs: 50 }
const repeat = <T>(count: number, value: T): T[] => new Array(count).fill(value)

test('countUsefulOneSlotKids: follows the samples of a pool on 2 cores', async (t) => {
  for (const [title, samples, expected] of [
    ['nothing is known', [[]], 2],
    ['the kids compute', repeat(20, [computes, computes]), 2],
    ['one sample of waiting is noise', [[waits, waits]], 2],
    ['also if it covers an hour', [[{ heldMs: 3.6e6, computingMs: 0 }]], 2],
    ['two are a pattern', repeat(2, [waits, waits]), 74],
    ['also with one kid', repeat(2, [waits]), 74],
    ['only one of the kids waits', repeat(20, [waits, computes, computes]), 2],
    ['two of three kids wait', repeat(20, [waits, waits, computes]), 8],
    ['the kids wait half of the time', repeat(20, [half, half, half]), 9],
    ['old waiting is forgotten', [...repeat(1_000, [waits]), ...repeat(40, [computes])], 2],
    ['old computing is forgotten', [...repeat(1_000, [computes]), ...repeat(4, [waits])], 3],
    [
      'work outside a slot hides no waiting',
      [[{ heldMs: 2, computingMs: 90 }], [waits], [waits]],
      62,
    ],
  ] as const) {
    let history = { computingMs: 0, waitingMs: 0 }
    for (const sample of samples) history = addSlotSample(history, sample)
    t.equal(countUsefulOneSlotKids(history, 2, 0), expected, title)
  }
})

/** Two kids on two cores. New kids never come up, so each spawn stays visible. */
function createPool(changes = {}) {
  const elastic = { minKids: 0, minSpare: 1, maxSpare: 4, maxKids: 16, slots: 1 }
  const scenario = Scenario.ready({
    ...elastic,
    measuresLoad: true,
    stopsAtFullCores: true,
    sendsPressureNotices: true,
    ...changes,
  })
  const effects: Effect[] = []
  let computingMs = 0

  /** Keeps `waiting` clients in the backlog. Only the `quickKids` finish their connections. */
  function run(
    ms: number,
    { waiting = 10, share = 1, quickKids = [1, 2], isReadable = true, stepMs = 10 } = {},
  ) {
    const perform = (next: Effect[]) => {
      effects.push(...next)
      for (const { kid } of ofType(next, 'order')) scenario.answerOrder(kid, 1)
      if (ofType(next, 'measureLoad').length > 0) {
        const times = { computingMs, busyMs: 0, iterationMs: 0, isRunnable: false }
        const timesByKid = new Map(isReadable ? [1, 2].map((kid) => [kid, times]) : [])
        scenario.dispatch({ type: 'load', cores: 2, descriptorLimit: 1_024, timesByKid })
      }
      if (next.some(({ type }) => ['order', 'measureLoad', 'again'].includes(type)))
        perform(scenario.turn())
    }
    const held = (kid: number) => scenario.state.kids.get(kid)?.held ?? 0
    for (let at = 0; at < ms; at += stepMs) {
      for (const kid of quickKids) if (held(kid) > 0) scenario.finishConnection(kid)
      const freeSlots = 2 - held(1) - held(2)
      perform(scenario.arriveAndTurn(waiting + freeSlots - (scenario.backlogs[0] ?? 0)))
      computingMs += share * stepMs
      perform(scenario.advance(stepMs))
    }
    return ofType(effects, 'spawn').length
  }
  return { scenario, effects, run }
}

test('one-slot pool: grows unless its kids are known to compute', async (t) => {
  t.equal(createPool().run(3_000), 0, 'they compute')
  t.equal(createPool({ minSpare: 4 }).run(3_000), 3, 'they compute, and there are 3 more spares')
  t.equal(createPool().run(190, { share: 0 }), 0, 'they have waited for one sample')
  t.equal(createPool().run(200, { share: 0 }), 10, 'they have waited for two')
  t.equal(createPool().run(200, { share: 0, stepMs: 2 }), 10, 'in short connections')
  t.equal(createPool().run(10, { isReadable: false }), 10, 'the load cannot be read')
  t.equal(createPool({ stopsAtFullCores: false }).run(10), 10, 'the limit is off')
})

test('one-slot pool: late reports under a light load do not count as waiting', async (t) => {
  const light = { waiting: 0, share: 0 }
  t.equal(createPool().run(1_500, { ...light, stepMs: 2 }), 0)
  t.equal(createPool().run(1_500, { ...light, stepMs: 10 }), 1, 'real waits get a spare')
})

test('one-slot pool: a kid with a long connection gets one stand-in', async (t) => {
  const { run } = createPool()
  t.equal(run(40, { quickKids: [1] }), 0)
  t.equal(run(10, { quickKids: [1] }), 1)
  t.equal(run(1_000, { quickKids: [1] }), 1)
})

test('one-slot pool: after 50 ms without progress, each waiting client gets a kid', async (t) => {
  const { scenario, run } = createPool()
  t.equal(run(40, { quickKids: [] }), 0)
  t.equal(scenario.state.nextTurnAt, scenario.now + 10, 'the parent wakes up for that')
  t.equal(run(10, { quickKids: [] }), 10)
})

test('one-slot pool: a burst after a pause starts no kid', async (t) => {
  const { scenario, run } = createPool()
  for (let burst = 0; burst < 5; burst++) {
    t.equal(run(100), 0)
    scenario.backlogs = [0]
    for (const kid of [1, 2]) scenario.finishConnection(kid)
    scenario.advance(700)
  }
})

test('one-slot pool: is overloaded only by more clients than it could start kids for', async (t) => {
  for (const [waiting, kidsThatFit, isOverloaded] of [
    [14, 100, false],
    [15, 100, true],
    [5, 8, false],
    [6, 8, true],
  ] as const) {
    const { scenario, effects, run } = createPool()
    scenario.dispatch({ type: 'taskLimit', kidsThatFit })
    t.equal(run(10, { waiting }), 0)
    t.equal(scenario.state.overload.beganAt !== undefined, isOverloaded, `${waiting} wait`)
    t.equal(ofType(effects, 'pressure').length, isOverloaded ? 2 : 0, 'pressure notices')
  }
})

test('one-slot pool: full cores do not hold back a replacement', async (t) => {
  const { scenario, run } = createPool({ startKids: 3 })
  scenario.dispatch({ type: 'kill', kid: 3 })
  scenario.reap(3)
  t.equal(run(1_500), 1)
})

test('one-slot pool: grows at once if a kid has keep-alive clients', async (t) => {
  const { scenario, run } = createPool()
  t.equal(run(10), 0)
  scenario.receiveLine(1, 'adopted 1')
  t.equal(run(10), 10)
})

test('one-slot pool: grows to maxSpare despite full cores if all kids were slow to start', async (t) => {
  for (const [startups, spawnCount] of [
    [[501, 2_000], 2],
    [[500, 2_000], 0],
  ] as const) {
    const { scenario, run } = createPool()
    for (const [index, ms] of startups.entries()) scenario.kid(index + 1).startupMs = ms
    t.equal(run(1_000), spawnCount, `${startups}`)
  }
})
