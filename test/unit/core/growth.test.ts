/** Tests what an autoscaling pool measures before it grows, and what it reports. */

import { test } from 'tap'
import { sumLoad } from '../../../src/core/pool/load.js'
import { MeasuredPool } from './measured-pool.js'
import { ofType } from './scenario.js'

test('autoscaling: a full pool is measured every 250 ms without another event', async (t) => {
  const pool = new MeasuredPool()
  pool.connect(3)
  pool.turn()
  t.equal(ofType(pool.advance(2_000), 'measureLoad').length, 8)
})

test('autoscaling: the load is the busy share of the time between two samples', async (t) => {
  for (const [share, spawns] of [
    [0.7, []],
    [0.8, [3]],
  ] as const) {
    const pool = new MeasuredPool()
    pool.blockingShare = share
    pool.connect(3)
    t.strictSame(pool.kidsWith('spawn', 2_000), spawns, `blocking share ${share}`)
  }
})

test('autoscaling: an empty pool starts a kid for a client without measuring', async (t) => {
  const pool = new MeasuredPool({ startKids: 0, minSpare: 0 })
  pool.dispatch({ type: 'taskLimit', kidsThatFit: 1 })
  t.equal(ofType(pool.arriveAndTurn(), 'spawn').length, 1)
})

test('autoscaling: a pool does not grow while its only kid is starting', async (t) => {
  const pool = new MeasuredPool({ startKids: 1 })
  pool.reap(1)
  pool.arriveAndTurn(5)
  t.strictSame(pool.kidsWith('spawn', 3_000), [])
})

test('autoscaling: without load, a dead kid is replaced only up to maxSpare', async (t) => {
  for (const [maxSpare, spawns] of [
    [2, []],
    [3, [4]],
  ] as const) {
    const pool = new MeasuredPool({ startKids: 3, maxSpare })
    pool.connect(3)
    pool.advance(1_000)
    pool.reap(3)
    t.strictSame(pool.kidsWith('spawn', 3_000), spawns, `maxSpare ${maxSpare}`)
  }
})

test('autoscaling: growth is recorded for the log, with the load if that was the reason', async (t) => {
  for (const growsWithLoad of [true, false]) {
    const pool = new MeasuredPool({ growsWithLoad, maxSpare: 1 })
    pool.blockingShare = 1
    pool.advance(2_000)
    t.equal(pool.state.pool.lastGrowth, undefined, 'the initial kids are no growth')
    pool.connect(3)
    pool.advance(1_000)
    const growth = pool.state.pool.lastGrowth
    t.strictSame([growth?.size, growth?.load?.blocking], [3, growsWithLoad ? 2 : undefined])
    pool.reap(3)
    t.strictSame(pool.kidsWith('spawn', 1_000), [4])
    t.equal(pool.state.pool.lastGrowth, growth, 'a replacement is no growth')
  }
})

test('autoscaling: growth back to a size from before a retirement is recorded', async (t) => {
  const pool = new MeasuredPool({ growsWithLoad: false, maxSpare: 1 })
  t.strictSame(pool.kidsWith('leave', 25_000), [2])
  pool.connect(2)
  pool.turn()
  t.equal(pool.state.pool.lastGrowth?.size, 2)
})

const questions: Record<string, (pool: MeasuredPool) => unknown> = {
  'an order': (pool) => pool.arriveAndTurn(4),
  'a ping': (pool) => {
    pool.connect(4)
    pool.now += 2_000
    pool.dispatch({ type: 'tick' })
  },
  'an inspection': (pool) => {
    for (const kid of [1, 2]) pool.dispatch({ type: 'inspected', kid, on: true })
  },
}

for (const [question, ask] of Object.entries(questions)) {
  test(`autoscaling: computing kids get a stand-in after 1 s of silence since ${question}`, async (t) => {
    const pool = new MeasuredPool({ maxKids: 3, slots: 2 })
    pool.computingShare = 1
    pool.advance(5_000)
    ask(pool)
    pool.arriveAndTurn()
    t.strictSame(pool.kidsWith('spawn', 900), [])
    t.strictSame(pool.kidsWith('spawn', 400), [3])
  })
}

test('autoscaling: kids that send statuses are not stuck, although they owe an answer', async (t) => {
  const pool = new MeasuredPool({ slots: 2 })
  pool.computingShare = 1
  pool.connect(2)
  pool.arriveAndTurn(3)
  pool.advance(800)
  for (const kid of [1, 2]) pool.finishConnection(kid)
  t.strictSame(pool.kidsWith('spawn', 800), [])
})

test('autoscaling: stuck kids get no stand-in while no connection waits', async (t) => {
  const pool = new MeasuredPool({ slots: 2 })
  pool.computingShare = 1
  pool.connect(4)
  pool.now += 2_000
  pool.dispatch({ type: 'tick' })
  t.strictSame(pool.kidsWith('spawn', 2_500), [])
})

test('autoscaling: clients of a pool that the load holds back are an overload', async (t) => {
  const pool = new MeasuredPool()
  pool.connect(3)
  t.equal(ofType(pool.advance(5_000), 'overloadBegan').length, 1)
})

test('autoscaling: a memory shortage is reported only if another kid would help', async (t) => {
  const pool = new MeasuredPool()
  const memory = { limit: 3e8, used: 2e8, kidsTotalBytes: 2e8, kidAverageBytes: 1e8 }
  pool.dispatch({ type: 'memory', memory })
  pool.connect(3)
  t.equal(ofType(pool.advance(2_000), 'memoryShort').length, 0)
  pool.blockingShare = 1
  t.equal(ofType(pool.advance(2_000), 'memoryShort').length, 1)
})

test('autoscaling: a frozen pool retries its start only if another kid would help', async (t) => {
  const pool = new MeasuredPool()
  pool.dispatch({ type: 'freeze', thawsOnStart: true })
  pool.connect(3)
  t.strictSame(pool.kidsWith('spawn', 3_000), [])
  pool.blockingShare = 1
  pool.now += 250
  t.equal(ofType(pool.turn(), 'spawn').length, 1)
})

test('autoscaling: a pool that may both grow and shrink shares its samples', async (t) => {
  for (const [offsetMs, samples] of [
    [0, 4],
    [100, 3],
  ] as const) {
    const pool = new MeasuredPool({ maxSpare: 1 })
    pool.now += offsetMs
    pool.connect(3)
    pool.turn()
    t.equal(ofType(pool.advance(1_000 - offsetMs), 'measureLoad').length, samples)
  }
})

test('autoscaling: growth never relies on a sample that is 250 ms old', async (t) => {
  const pool = new MeasuredPool()
  pool.dispatch({ type: 'taskLimit', kidsThatFit: 3 })
  pool.blockingShare = 1
  pool.connect(3)
  pool.advance(250)
  pool.blockingShare = 0
  pool.dispatch({ type: 'taskLimit', kidsThatFit: 9 })
  pool.now += 250
  t.strictSame(ofType(pool.turn(), 'spawn'), [])
})

test('waitingRequests: is reported at the second sample, if the kids are full and not CPU-bound', async (t) => {
  for (const [share, isFull, expected] of [
    [0.75, true, 1],
    [0.8, true, 0],
    [0, false, 0],
  ] as const) {
    const pool = new MeasuredPool()
    pool.computingShare = share
    if (isFull) pool.connect(3)
    else pool.arriveAndTurn(3)
    t.equal(ofType(pool.advance(250), 'waitingRequests').length, expected, `${share}, ${isFull}`)
  }
})

test('waitingRequests: is not reported while the machine has no room for another kid', async (t) => {
  const memory = { limit: 3e8, used: 2e8, kidsTotalBytes: 2e8, kidAverageBytes: 1e8 }
  for (const [tight, ample] of [
    [
      { type: 'memory', memory },
      { type: 'memory', memory: { ...memory, limit: 9e8 } },
    ],
    [
      { type: 'taskLimit', kidsThatFit: 3 },
      { type: 'taskLimit', kidsThatFit: 4 },
    ],
  ] as const) {
    const pool = new MeasuredPool()
    pool.dispatch(tight)
    pool.connect(3)
    t.equal(ofType(pool.advance(1_000), 'waitingRequests').length, 0, `${tight.type}: no room`)
    const effects = [...pool.dispatch(ample), ...pool.advance(1_000)]
    t.equal(ofType(effects, 'waitingRequests').length, 1, `${tight.type}: room again`)
  }
})

test('sumLoad: totals that have fallen count as no load', async (t) => {
  const after = { computingMs: 0, busyMs: 0, iterationMs: 0, isRunnable: true }
  const before = { ...after, computingMs: 100, busyMs: 100 }
  const kid = { before, after, unresponsiveMs: 0, isShortOfDescriptors: false }
  t.has(sumLoad([kid], 250), { computing: 0, blocking: 0 })
})

test('sumLoad: a kid is stuck once its iteration has lasted 1 s', async (t) => {
  const before = { computingMs: 0, busyMs: 0, iterationMs: 0, isRunnable: true }
  const kids = [999, 1_000].map((unresponsiveMs) => ({
    before,
    after: before,
    unresponsiveMs,
    isShortOfDescriptors: false,
  }))
  t.equal(sumLoad(kids, 250).stuck, 1)
})
