/** How the measured load and the machine's limits bound an autoscaling pool. */

import { test } from 'tap'
import type { Effect } from '../../../src/core/events.js'
import { countUsefulKids, sumLoad } from '../../../src/core/pool/load.js'
import { describeOrders, ofType, Scenario } from './scenario.js'

const zero = { computingMs: 0, busyMs: 0, iterationMs: 0, isRunnable: false }

test('countUsefulKids: follows what 4 kids on 6 cores did in 250 ms', async (t) => {
  for (const [title, after, others, expected] of [
    ['wait for I/O', { computingMs: 5, busyMs: 5 }, {}, 1],
    ['compute half of the time', { computingMs: 125, busyMs: 125 }, {}, 4],
    ['compute all the time', { computingMs: 250, busyMs: 250 }, {}, 6],
    ['compute in the thread pool', { computingMs: 300, busyMs: 5 }, {}, 6],
    ['still wait for a CPU', { busyMs: 250, isRunnable: true }, {}, 6],
    ['block', { busyMs: 250 }, {}, 8],
    ['claim more time than has passed', { busyMs: 1e12 }, {}, 8],
    ['are stuck computing', { computingMs: 250, iterationMs: 2_000 }, {}, 10],
    ['are stuck in an I/O callback', {}, { unresponsiveMs: 2_000 }, 12],
    ['postpone an order', { computingMs: 250, busyMs: 250 }, { unresponsiveMs: 2_000 }, 6],
    ['are out of descriptors', {}, { isShortOfDescriptors: true }, 5],
  ] as const) {
    const kid = {
      before: zero,
      after: { ...zero, ...after },
      unresponsiveMs: 0,
      isShortOfDescriptors: false,
      ...others,
    }
    t.equal(countUsefulKids(sumLoad([kid, kid, kid, kid], 250), 6, true), expected, title)
  }
  const stuck = { computing: 14, blocking: 0, stuck: 14, shortOfDescriptors: 0 }
  t.equal(countUsefulKids(stuck, 2, true), 4, 'at most one stand-in per core')
  t.equal(countUsefulKids(stuck, 2, false), 2, 'no stand-in without a waiting connection')
})

/** An app's pool whose kids are full with one connection, and block for the given share of time. */
function createPool(changes = {}, descriptorLimit = 1_024) {
  const elastic = { minKids: 0, minSpare: 1, maxSpare: 4, maxKids: 16, slots: 1 }
  const scenario = Scenario.ready(
    { ...elastic, measuresLoad: true, growsWithLoad: true, ...changes },
    ' more',
  )
  let busyMs = 0
  const run = (seconds: number, blockingShare: number | 'unknown' = 0): Effect[] =>
    Array.from({ length: 4 * seconds }).flatMap(() => {
      const effects = scenario.advance(250)
      if (blockingShare !== 'unknown') busyMs += 250 * blockingShare
      if (ofType(effects, 'measureLoad').length === 0) return effects
      const kids = blockingShare === 'unknown' ? [] : [...scenario.state.kids.keys()]
      const timesByKid = new Map(kids.map((kid) => [kid, { ...zero, busyMs }]))
      scenario.dispatch({ type: 'load', cores: 2, descriptorLimit, timesByKid })
      return [...effects, ...scenario.turn()]
    })
  const fill = () => {
    for (const { kid } of ofType(scenario.arriveAndTurn(scenario.state.kids.size), 'order'))
      scenario.answerOrder(kid, 1)
  }
  return { scenario, run, fill }
}

const countSpawns = (effects: Effect[]) => ofType(effects, 'spawn').length

test('autoscaling: a pool that has no reason to grow or shrink is not measured', async (t) => {
  t.strictSame(ofType(createPool().run(30), 'measureLoad'), [])
})

test('autoscaling: full kids get another only if they are busy, or cannot be measured', async (t) => {
  for (const [share, spawns] of [
    [0, 0],
    [1, 1],
    ['unknown', 1],
  ] as const) {
    const { run, fill } = createPool()
    fill()
    t.equal(countSpawns(run(3, share)), spawns, `blocking share ${share}`)
  }
})

// A kid in `execSync` looks blocked even if its child takes the CPU, which starting kids need too.
test('autoscaling: several kids start together only if one has too few slots', async (t) => {
  for (const [connections, spawns, title] of [
    [64, 1, 'one kid can take them all'],
    [1_000, 2, 'the pool doubles, and no more'],
  ] as const) {
    const { scenario, run } = createPool({ slots: 100 })
    scenario.arriveAndTurn(connections)
    t.equal(countSpawns(run(0.75, 1)), spawns, title)
  }
})

test('autoscaling: the load does not hold back a replacement', async (t) => {
  const { scenario, run, fill } = createPool()
  fill()
  run(3)
  scenario.dispatch({ type: 'recycle', kid: 2 })
  t.equal(countSpawns(run(3)), 1)
})

test('autoscaling: a kid at its descriptor limit is full, although it has free slots', async (t) => {
  const { scenario, run } = createPool({ startKids: 1, slots: 100 })
  scenario.arriveAndTurn()
  scenario.failOrder(1, 'EMFILE')
  scenario.backlogs = [0]
  t.equal(countSpawns(run(3)), 1)
})

test('autoscaling: waiting requests grow the pool before their descriptors run out', async (t) => {
  const { run, fill } = createPool({}, 4)
  fill()
  t.equal(countSpawns(run(3)), 1)
})

test('autoscaling: growth stops one kid short of the task limit, which is reported once', async (t) => {
  const { scenario, run, fill } = createPool()
  scenario.dispatch({ type: 'taskLimit', kidsThatFit: 3 })
  fill()
  const effects = run(3, 1)
  t.strictSame([countSpawns(effects), ofType(effects, 'tasksShort').length], [0, 1])
  scenario.dispatch({ type: 'taskLimit', kidsThatFit: 4 })
  t.equal(countSpawns(run(3, 1)), 1)
})

function createPoolWithSurplus() {
  const pool = createPool({ maxSpare: 1, slots: 100 })
  pool.fill()
  return { ...pool, effects: pool.run(25) }
}

test('surplus kid: is the last choice for orders, and drains only when it is empty', async (t) => {
  const { scenario, run, effects } = createPoolWithSurplus()
  t.strictSame([...new Set(ofType(effects, 'rebalance').map(({ kid }) => kid))], [2])
  t.strictSame(ofType(run(120), 'leave'), [], 'it has no deadline')
  t.strictSame(describeOrders(scenario.arriveAndTurn(2)), ['1 x 2'])
  t.strictSame(describeOrders(scenario.advance(100)), ['2 x 1'], 'it helps out a late kid')
  scenario.answerOrder(2, 0)
  scenario.answerOrder(1, 2)
  scenario.finishConnection(2)
  t.strictSame(ofType(run(2), 'leave'), [{ type: 'leave', kid: 2 }])
})

test('surplus kid: returns to service for a rising load, and for sessions', async (t) => {
  for (const reason of ['load', 'sessions']) {
    const { scenario, run } = createPoolWithSurplus()
    if (reason === 'sessions') scenario.receiveLine(2, 'sessions on')
    run(4, reason === 'load' ? 1 : 0)
    t.strictSame(describeOrders(scenario.arriveAndTurn(2)).sort(), ['1 x 1', '2 x 1'], reason)
  }
})

test('reload without memory for another kid: an old kid drains first, while another serves', async (t) => {
  for (const check of [undefined, { durationMs: 0 }]) {
    const { scenario, fill } = createPool({ slots: 100 })
    const reportMemory = (kids: number) => {
      const used = kids * 100e6
      const memory = { limit: 250e6, used, kidsTotalBytes: used, kidAverageBytes: 100e6 }
      scenario.dispatch({ type: 'memory', memory: { ...memory, isFull: kids > 1 } })
      return scenario.advance(1_000)
    }
    fill()
    scenario.dispatch({ type: 'reload', settings: scenario.state.settings, check })
    t.equal(countSpawns([...reportMemory(2), ...reportMemory(2)]), 0)
    t.strictSame(scenario.states(), ['idle', 'leaving'])
    scenario.reap(2)
    t.equal(countSpawns(reportMemory(1)), 1)
    t.strictSame(scenario.states(), ['idle', 'pending'])
  }
})

test('autoscaling: stand-ins have no cap once every kid has been stuck for 3 s', async (t) => {
  for (const [stuckMs, spawns] of [
    [[3_000, 2_999], 0],
    [[3_000, 3_000], 1],
  ] as const) {
    const { scenario } = createPool({ slots: 100 })
    const effects = scenario.arriveAndTurn(1_000)
    for (const computingMs of [0, 250]) {
      scenario.advance(250)
      const times = stuckMs.map((iterationMs) => ({ ...zero, computingMs, iterationMs }))
      const timesByKid = new Map(times.map((each, at) => [at + 1, each]))
      scenario.dispatch({ type: 'load', cores: 1, descriptorLimit: 1_024, timesByKid })
      effects.push(...scenario.turn(), ...scenario.turn())
    }
    t.equal(countSpawns(effects), spawns, `stuck for ${stuckMs} ms`)
  }
})

test('autoscaling: a pool that is full of waiting requests is reported once', async (t) => {
  const waiting = createPool()
  waiting.fill()
  t.strictSame(ofType(waiting.run(5), 'waitingRequests'), [{ type: 'waitingRequests', kids: 2 }])
  const blocking = createPool()
  blocking.fill()
  t.strictSame(ofType(blocking.run(5, 1), 'waitingRequests'), [], 'not if the kids block')
  const late = createPool({ slots: 100 })
  late.scenario.arriveAndTurn(2)
  t.strictSame(ofType(late.run(0.75), 'waitingRequests'), [], 'not if the kids are only late')
})
