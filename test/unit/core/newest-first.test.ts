/**
 * Tests LIFO mode in the parent: when clients give up, the queue moves into the kids, within
 * limits.
 */

import { test } from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { classicRoundSettings, describeOrders, effectTypes, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/** Two busy one-slot kids that were sent `lifo` and queue for listener 0. */
function overloadedPool(changes: Partial<CoreSettings> = {}): Scenario {
  const scenario = Scenario.ready({ maxKids: 2, ...changes }, ' next pings')
  scenario.arriveAndTurn(2)
  for (const kid of [1, 2]) scenario.answerOrder(kid, 1)
  scenario.receiveLine(1, 'overload on')
  scenario.turn()
  for (const kid of [1, 2]) scenario.receiveLine(kid, 'queues 0')
  return scenario
}

/** Has a kid accept into its queue, and report that as preforkd's own kids do. */
function acceptIntoQueue(scenario: Scenario, kid: number, count: number): void {
  scenario.receiveLine(kid, `queued ${scenario.kid(kid).queued + count}`)
  scenario.answerOrder(kid, count)
}

test('newest-first mode: one overloaded kid switches all kids to LIFO, until none is overloaded', async (t) => {
  const scenario = Scenario.ready()
  scenario.receiveLine(1, 'overload on')
  t.strictSame(effectTypes(scenario.turn()), ['newestFirst', 'lifo', 'lifo'])
  t.strictSame(effectTypes(scenario.turn()), [], 'each kid is notified once')
  scenario.receiveLine(2, 'overload grow')
  scenario.receiveLine(1, 'overload off')
  t.strictSame(effectTypes(scenario.turn()), [])
  scenario.receiveLine(2, 'overload off')
  t.strictSame(effectTypes(scenario.turn()), ['newestFirst', 'fifo', 'fifo'])
})

test('newest-first mode: ends if the only overloaded kid dies', async (t) => {
  const scenario = overloadedPool()
  scenario.reap(1)
  t.match(ofType(scenario.turn(), 'fifo'), [{ kid: 2 }])
})

test('newest-first mode: a kid that is overloaded by write requests gets no more connections', async (t) => {
  const scenario = overloadedPool()
  scenario.receiveLine(1, 'queued 9')
  scenario.receiveLine(2, 'overload writes')
  t.strictSame(describeOrders(scenario.arriveAndTurn(100)), ['1 x 64'])
  scenario.receiveLine(1, 'overload writes')
  t.match(ofType(scenario.turn(), 'newestFirst'), [{ on: false }])
})

test('newest-first mode: never starts with queueOrder fifo, abrupt overload or one order at a time', async (t) => {
  for (const changes of [
    { queueOrder: 'fifo' },
    { overload: 'abrupt' },
    classicRoundSettings,
  ] as const) {
    const scenario = Scenario.ready(changes)
    scenario.receiveLine(1, 'overload on')
    t.strictSame(effectTypes(scenario.turn()), [], JSON.stringify(changes))
  }
})

test('newest-first mode: busy kids accept into their queues, and those connections start parked', async (t) => {
  const scenario = overloadedPool()
  scenario.receiveLine(1, 'queued 3')
  const effects = scenario.arriveAndTurn(5)
  t.strictSame(describeOrders(effects), ['2 x 64'], 'the kid with the shortest queue')
  t.match(ofType(effects, 'order'), [{ forQueue: true, isStanding: false }])
  acceptIntoQueue(scenario, 2, 5)
  t.match(scenario.kid(2), { held: 1, parked: 5, queued: 5, stage: 'up' })
  scenario.receiveLine(2, 'skip 0 2')
  scenario.receiveLine(2, 'abandoned 2')
  t.match(scenario.counters, { accepted: 7, skipped: 2, gaveUp: 2 })
})

test('newest-first mode: connections of a non-HTTP listener still wait for a free slot', async (t) => {
  const scenario = overloadedPool({ isBacklogLengthKnown: [true, true] })
  t.strictSame(describeOrders(scenario.arriveAndTurn(5, 1)), [])
  scenario.finishConnection(1)
  t.match(ofType(scenario.turn(), 'order'), [
    { kid: 1, listener: 1, count: 1, forQueue: undefined },
  ])
})

test('newest-first mode: a kid whose slots are held by long requests gets no more connections', async (t) => {
  const scenario = overloadedPool()
  scenario.finishConnection(2)
  t.strictSame(
    describeOrders(scenario.arriveAndTurn(1)),
    ['2 x 64'],
    'a kid with a free slot comes first',
  )
  acceptIntoQueue(scenario, 2, 1)
  scenario.advance(500)
  t.strictSame(
    describeOrders(scenario.arriveAndTurn(1)),
    ['2 x 64'],
    'although its queue is longer',
  )
  t.strictSame(describeOrders(scenario.advance(10)), [], 'even though its order is late')
})

test('newest-first mode: a kid that ignores `lifo` gets orders only for its free slots', async (t) => {
  const scenario = Scenario.ready()
  scenario.receiveLine(1, 'overload on')
  scenario.turn()
  for (const line of ['queues 0', 'queued 1']) scenario.receiveLine(1, line)
  t.match(ofType(scenario.arriveAndTurn(3), 'order'), [
    { kid: 2, count: 1, forQueue: undefined },
    { kid: 1, count: 64, forQueue: true },
  ])
})

test('newest-first mode: the queues of all kids together never exceed the backlog option', async (t) => {
  const scenario = overloadedPool({ backlog: 10 })
  t.strictSame(describeOrders(scenario.arriveAndTurn(50)), ['1 x 5', '2 x 5'])
  for (const kid of [1, 2]) acceptIntoQueue(scenario, kid, 5)
  const atTheBound = scenario.advance(500)
  t.strictSame(describeOrders(atTheBound), [])
  t.strictSame(ofType(atTheBound, 'listenerBackoff'), [], 'the listener does not back off')
  scenario.receiveLine(2, 'queued 4')
  t.strictSame(
    describeOrders(scenario.turn()),
    ['2 x 1'],
    'one connection is accepted when one has left the queue',
  )
})

test('newest-first mode: kids that accept nothing are retried with backoff, not killed', async (t) => {
  const scenario = overloadedPool()
  scenario.arriveAndTurn(1)
  for (let round = 0; round < 400; round++) {
    for (const kid of [1, 2]) if (scenario.kid(kid).order) scenario.answerOrder(kid, 0)
    scenario.advance(1)
  }
  t.ok(
    scenario.counters.empty > 4 && scenario.counters.empty < 30,
    `${scenario.counters.empty} orders`,
  )
  t.strictSame(scenario.counters.kills, {})
})

test('newest-first mode: a kid that blocks with an open order is not killed by acceptTimeout', async (t) => {
  const scenario = overloadedPool({ acceptTimeout: 1_000 })
  scenario.arriveAndTurn(1)
  t.strictSame(ofType(scenario.advanceSeconds(3, 1, 2), 'kill'), [])
})

test('newest-first mode: queued requests count as an overload, even with an empty backlog', async (t) => {
  const scenario = overloadedPool({ slots: 100 })
  scenario.receiveLine(1, 'queued 7')
  scenario.turn()
  t.equal(ofType(scenario.advance(100), 'overloadBegan').length, 1)
})

test('newest-first mode: the pool grows by one kid at a time, and only if a kid reports spare CPU', async (t) => {
  const scenario = overloadedPool({ slots: 100, maxKids: 8 })
  scenario.receiveLine(1, 'queued 500')
  t.strictSame(ofType(scenario.advance(3_000), 'spawn'), [])
  scenario.receiveLine(1, 'overload grow')
  t.equal(ofType(scenario.advance(3_000), 'spawn').length, 1)
  scenario.receiveLine(3, 'idle 100')
  t.match(ofType(scenario.turn(), 'lifo'), [{ kid: 3 }], 'the new kid is sent lifo too')
})

test('newest-first mode: maxAge, maxConnections and maxRss recycle no kid, but an operator can', async (t) => {
  const scenario = overloadedPool({ maxAge: 5_000, maxConnections: 20 })
  scenario.arriveAndTurn(60)
  acceptIntoQueue(scenario, 1, 60)
  scenario.dispatch({ type: 'recycle', kid: 1, reason: 'maxRss: 900 MB' })
  t.strictSame(ofType(scenario.advance(10_000), 'spawn'), [])
  scenario.dispatch({ type: 'recycle', kid: 2 })
  t.strictSame([scenario.kid(1).replaceReason, scenario.kid(2).replaceReason], ['', 'asked'])
  scenario.receiveLine(1, 'overload off')
  scenario.advance(1)
  t.equal(scenario.kid(1).replaceReason, 'maxAge')
})

test('newest-first mode: a draining kid gets more time while its queue shrinks', async (t) => {
  const scenario = overloadedPool({ stopTimeout: 1_000 })
  scenario.arriveAndTurn(5)
  acceptIntoQueue(scenario, 1, 5)
  scenario.receiveLine(1, 'leaving recycle')
  for (const left of [4, 3, 2]) {
    t.strictSame(ofType(scenario.advance(900), 'kill'), [])
    scenario.receiveLine(1, `queued ${left}`)
  }
  t.match(ofType(scenario.advance(1_000), 'kill'), [{ kid: 1, reason: 'stop timeout' }])
  t.match(ofType(scenario.reap(1), 'lost'), [{ lost: 6, idle: 3 }], 'queued requests are not idle')
})

test('newest-first mode: a kid that reports a queue for an unknown listener is killed', async (t) => {
  t.match(ofType(Scenario.ready().receiveLine(1, 'queues 1'), 'kill'), [{ reason: 'protocol' }])
})

const pair = { startKids: 2, maxKids: 2 }
const overloaded =
  'kid1 sends overload on; turn: newestFirstToggled, send lifo to kid1, send lifo to kid2'

testScripts({
  'newest-first mode: ends when the overloaded kid is killed, which is not notified': [
    pair,
    `
      ${overloaded}; kid1 killRequested: kill kid1 reason="asked";
      turn: newestFirstToggled, send fifo to kid2, spawn kid3`,
  ],
  'newest-first mode: a kid that has closed its pipe is not notified': [
    pair,
    `
      ${overloaded}; kid2 hangsUp; kid1 sends overload off;
      turn: newestFirstToggled, send fifo to kid1, spawn kid3`,
  ],
  'newest-first mode: maxAge recycling waits until it ends, even if another deadline fires': [
    { ...pair, maxAge: 1_000 },
    `
      ${overloaded}; runFor 2000ms;
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      runFor 5ms: order kid1 to accept 1; kid1 sends overload off;
      turn: newestFirstToggled, send fifo to kid1, send fifo to kid2, spawn kid3`,
  ],
  'newest-first mode: a queue that does not shrink gives a draining kid no more time': [
    { ...pair, leaveTimeout: 1_000 },
    `
      kid1 sends queued count=2; kid1 sends leaving reason="tired": leaving kid1 reason="tired";
      runFor 999ms: spawn kid3; kid1 sends queued count=2; kid1 sends queued count=3;
      runFor 1ms: kill kid1 reason="stop timeout"`,
  ],
  'newest-first mode: a kid that has closed its pipe gets no more time while its queue shrinks': [
    pair,
    `
      kid1 sends queued count=2; kid1 hangsUp; turn: spawn kid3; runFor 500ms;
      kid1 sends queued count=1; runFor 500ms: kill kid1 reason="closed its pipe"`,
  ],
  'newest-first mode: shedAfter still applies to the backlog': [
    { ...pair, shedAfter: 100, backlog: 1 },
    `
      ${overloaded}; kid1 sends queues listener=0; kid2 sends queues listener=0;
      kid1 sends adopted count=1; kid1 sends queued count=1;
      connect 1 client + turn: unwatch listener0;
      runFor 100ms: overloadBegan, shedConnections count=1`,
  ],
  'newest-first mode: a queueing kid that runs out of descriptors keeps running': [
    pair,
    `
      ${overloaded}; kid1 sends queues listener=0;
      connect 1 client + turn: unwatch listener0, order kid1 to accept 64;
      kid1 failsToAccept code=EMFILE: listenerBackoff code=EMFILE`,
  ],
})
