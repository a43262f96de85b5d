/** Tests how the measured load lets a pool shrink. */

import { test } from 'tap'
import { MeasuredPool } from './measured-pool.js'
import { describeOrders, ofType } from './scenario.js'

test('shrinking pool: is measured only above maxSpare, and if it keeps spares', async (t) => {
  for (const [changes, samples] of [
    [{}, 3],
    [{ maxSpare: 2 }, 0],
    [{ minSpare: 0 }, 0],
    [{ measuresLoad: false }, 0],
  ] as const) {
    const pool = new MeasuredPool({ maxSpare: 1, ...changes })
    pool.connect(1)
    t.equal(ofType(pool.advance(3_000), 'measureLoad').length, samples, JSON.stringify(changes))
  }
})

test('shrinking pool: keeps its size for 20 s after the first sample', async (t) => {
  const pool = new MeasuredPool({ startKids: 4, maxSpare: 2 })
  t.strictSame(pool.kidsWith('leave', 21_000), [])
  t.strictSame(pool.kidsWith('leave', 1_000), [2])
  t.strictSame(pool.kidsWith('leave', 5_000), [3])
})

test('shrinking pool: keeps 1.5 times the kids that its load can use', async (t) => {
  const pool = new MeasuredPool({ startKids: 5, maxSpare: 1 })
  pool.computingShare = 1
  t.strictSame(pool.kidsWith('leave', 30_000), [2, 3])
})

test('shrinking pool: goes by idle kids if the load is unknown, or does not decide its size', async (t) => {
  for (const isMeasurable of [true, false]) {
    const pool = new MeasuredPool({ startKids: 3, maxSpare: 1, growsWithLoad: !isMeasurable })
    pool.isMeasurable = isMeasurable
    pool.blockingShare = 1
    t.strictSame(pool.kidsWith('leave', 21_000), [2, 3])
  }
})

test('shrinking pool: retires no kid while another is starting', async (t) => {
  const pool = new MeasuredPool({ startKids: 4, maxSpare: 1 })
  pool.advance(20_000)
  pool.reap(1)
  t.strictSame(pool.kidsWith('leave', 5_000), [])
  pool.startKids()
  t.strictSame(pool.kidsWith('leave', 2_000), [2])
})

test('surplus kids: are only those beyond maxSpare', async (t) => {
  const pool = new MeasuredPool({ startKids: 4, maxSpare: 3, slots: 4 })
  pool.connect(4)
  t.equal(pool.kidsWith('rebalance', 25_000).length, 1)
})

test('surplus kids: there are none while the load can use more kids than the pool has', async (t) => {
  const pool = new MeasuredPool({ startKids: 4, maxSpare: 1, slots: 4 })
  pool.blockingShare = 0.5
  pool.connect(4)
  t.strictSame(pool.kidsWith('rebalance', 25_000), [])
})

test('surplus kids: with a limit on slots, there are none for 10 to 20 s after all were full', async (t) => {
  const pool = new MeasuredPool({ maxKids: 2, maxSpare: 1, slots: 2, growsWithLoad: false })
  pool.connect(2)
  t.strictSame(pool.kidsWith('rebalance', 25_000), [2])
  pool.connect(1)
  pool.connect(1)
  pool.turn()
  for (const kid of [1, 2]) pool.finishConnection(kid)
  t.strictSame(pool.kidsWith('rebalance', 14_000), [])
  t.strictSame(pool.kidsWith('rebalance', 1_000), [2])
})

test('surplus kid: is not sent `rebalance` if it has no connection', async (t) => {
  t.strictSame(new MeasuredPool({ maxSpare: 1 }).kidsWith('rebalance', 25_000), [])
})

test('surplus kid: does not get its pipe filled with `rebalance`', async (t) => {
  const pool = new MeasuredPool({ maxSpare: 1, slots: 4 })
  pool.connect(2)
  t.equal(ofType(pool.advance(130_000), 'rebalance').length, 100)
})

test('surplus kid: returns to service at once, before the pool spawns another', async (t) => {
  const pool = new MeasuredPool({ maxSpare: 1, slots: 2, growsWithLoad: false })
  pool.advance(1_000)
  pool.connect(2)
  t.strictSame(pool.kidsWith('rebalance', 25_000), [2])
  pool.connect(1)
  pool.connect(1)
  const effects = pool.arriveAndTurn()
  t.strictSame(ofType(effects, 'spawn'), [])
  t.equal(ofType(effects, 'again').length, 1, 'the next turn decides anew')
  for (const kid of [1, 2]) pool.finishConnection(kid)
  t.strictSame(describeOrders(pool.arriveAndTurn()).sort(), ['1 x 1', '2 x 1'])
})
