/**
 * Tests standing orders: when they are given, their size, and that they delay no client and blame
 * no kid.
 */

import { test } from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { ADOPTED_SEQ } from '../../../src/protocol/limits.js'
import { describeOrders, effectTypes, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/** A connection that holds a slot for this long is not quick. */
const quickMs = 5

/** Kids that are up and support standing orders, each with `taken` connections. */
function busyKids(changes: Partial<CoreSettings> = {}, taken = 1): Scenario {
  const scenario = new Scenario({ startKids: 1, maxKids: changes.startKids ?? 1, ...changes })
  const { startKids, slots } = scenario.state.settings
  for (let kid = 1; kid <= startKids; kid++) scenario.turn()
  for (let kid = 1; kid <= startKids; kid++) scenario.receiveLine(kid, `idle ${slots} next`)
  scenario.turn()
  if (taken === 0) return scenario
  scenario.arriveAndTurn(startKids * taken)
  for (let kid = 1; kid <= startKids; kid++) scenario.answerOrder(kid, taken)
  scenario.turn()
  return scenario
}

/** The standing orders among the effects, formatted as `KID x COUNT`. */
function standingOrders(effects: ReturnType<Scenario['turn']>): string[] {
  return describeOrders(effects.filter((effect) => effect.type === 'order' && effect.isStanding))
}

test('standing orders: accepting nothing is not a fault, and the kid is ordered again immediately', async (t) => {
  const scenario = busyKids()
  for (let i = 0; i < 4; i++) {
    scenario.arriveAndTurn()
    scenario.finishConnection(1)
    scenario.answerOrder(1, 0)
    t.strictSame(describeOrders(scenario.turn()), ['1 x 1'])
    scenario.answerOrder(1, 1)
  }
  t.equal(scenario.kid(1).emptyAnswers[0], 0)
})

test("standing orders: a kid is not blamed if another's standing order took its connection", async (t) => {
  for (const firstKid of [1, 2]) {
    const scenario = busyKids({ startKids: 2 })
    scenario.arriveAndTurn(2)
    scenario.finishConnection(2)
    scenario.answerOrder(2, 1)
    scenario.finishConnection(2)
    t.strictSame(describeOrders(scenario.turn()), ['2 x 1'])
    // The first kid accepts the connection that the second was ordered for.
    scenario.finishConnection(1)
    const answers = [() => scenario.answerOrder(1, 1), () => scenario.answerOrder(2, 0)]
    for (const answer of firstKid === 1 ? answers : answers.reverse()) answer()
    t.strictSame(
      describeOrders(scenario.arriveAndTurn()),
      ['2 x 1'],
      'the kid is ordered immediately for the next client',
    )
    t.equal(scenario.kid(2).emptyAnswers[0], 0)
  }
})

test('standing orders: a kid with several slots gets its share of the backlog, within maxConnections', async (t) => {
  const scenario = busyKids({ startKids: 2, slots: 3, maxConnections: 5 }, 3)
  t.strictSame(standingOrders(scenario.arriveAndTurn(4)), ['1 x 2', '2 x 2'])
  const last = busyKids({ slots: 3, maxConnections: 4 }, 3)
  t.strictSame(standingOrders(last.arriveAndTurn(9)), ['1 x 1'])
})

test('standing orders: a fast kid gets one order for several consecutive connections', async (t) => {
  const scenario = busyKids({ startKids: 2 })
  for (const kid of [1, 2]) {
    scenario.finishConnection(kid)
    scenario.arriveAndTurn()
    scenario.answerOrder(kid, 1)
  }
  t.strictSame(standingOrders(scenario.arriveAndTurn(13)), ['1 x 3', '2 x 3'], 'half of its share')
  for (let i = 0; i < 2; i++) {
    scenario.finishConnection(1)
    scenario.answerOrder(1, 1)
    t.equal(scenario.kidState(1), 'booked', 'the order stays open')
    t.strictSame(
      ofType(scenario.advance(60_000), 'kill'),
      [],
      'the order waits for the next free slot',
    )
  }
  scenario.finishConnection(1)
  scenario.answerOrder(1, 1)
  t.equal(scenario.kidState(1), 'busy')
  scenario.finishConnection(2)
  scenario.answerOrder(2, 1)
  scenario.answerOrder(2, 0)
  t.equal(scenario.kidState(2), 'busy', 'an empty answer ends the order')
  t.match(scenario.poolSnapshot.orders, [
    { standingConnections: 0, reservedConnections: 0, openOrderCount: 0 },
  ])
})

/** Two idle kids of a handler, whose last connections took `heldMs`. */
function idleHandlers(changes: Partial<CoreSettings> = {}, heldMs = 0): Scenario {
  const scenario = busyKids({ startKids: 2, runsHandler: true, ...changes })
  scenario.advance(heldMs)
  for (const kid of [1, 2]) scenario.finishConnection(kid)
  return scenario
}

function orderSizes(scenario: Scenario, waitingCount: number): number[] {
  return ofType(scenario.arriveAndTurn(waitingCount), 'order').map(({ count }) => count)
}

/** Quick kids that have just had a queue. Kid 2 has an order for one more client. */
function continuedOrder(): Scenario {
  const scenario = idleHandlers()
  scenario.arriveAndTurn()
  return scenario
}

test('continued order: is given only shortly after several connections have waited', async (t) => {
  for (const [pauseMs, size] of [
    [9, 64],
    [10, 1],
  ] as const) {
    const scenario = idleHandlers()
    scenario.advance(pauseMs)
    t.strictSame(orderSizes(scenario, 1), [size], `after ${pauseMs} ms`)
  }
})

test('continued order: is not given to a kid that has failed', async (t) => {
  const scenario = idleHandlers({ minSpare: 1 })
  for (const kid of [1, 2]) scenario.receiveLine(kid, 'failure')
  t.strictSame(orderSizes(scenario, 1), [1])
})

test('continued order: reserves its first connection, and no further one', async (t) => {
  const scenario = continuedOrder()
  t.strictSame(describeOrders(scenario.turn()), [], 'no other kid is ordered for it')
  scenario.answerOrder(2, 1)
  t.equal(scenario.kidState(2), 'booked')
  t.strictSame(describeOrders(scenario.arriveAndTurn()), ['1 x 64'])
})

test('continued order: can be late, so that another kid gets its connection', async (t) => {
  const scenario = continuedOrder()
  const effects = scenario.advance(scenario.state.settings.lateAfter)
  t.match(ofType(effects, 'order'), [{ kid: 1 }])
  scenario.answerOrder(2, 1)
  t.match(scenario.state.counters, { late: 1 })
})

test('continued order: is empty only if it has brought no connection', async (t) => {
  for (const acceptedCount of [0, 1]) {
    const scenario = continuedOrder()
    if (acceptedCount > 0) scenario.answerOrder(2, acceptedCount)
    scenario.answerOrder(2, 0)
    t.equal(scenario.state.counters.empty, 1 - acceptedCount)
  }
})

test('continued order: has no timeout while an adopted connection holds the slot', async (t) => {
  const scenario = continuedOrder()
  scenario.receiveLine(2, 'adopted 1')
  scenario.receiveLine(2, `resume ${ADOPTED_SEQ} 1`)
  t.match(ofType(scenario.turn(), 'order'), [{ kid: 1 }])
  scenario.answerOrder(1, 1)
  t.strictSame(ofType(scenario.advance(60_000), 'kill'), [])
})

test('long orders: reserve nothing only if several connections wait for each quick kid', async (t) => {
  for (const [waitingCount, reservedConnections] of [
    [3, 2],
    [4, 0],
  ] as const) {
    const scenario = idleHandlers()
    t.strictSame(orderSizes(scenario, waitingCount), [64, 64])
    t.match(scenario.poolSnapshot.orders, [{ reservedConnections }])
  }
  t.strictSame(orderSizes(idleHandlers({}, quickMs), 4), [1, 1])
})

for (const [changes, size] of [
  [{ runsHandler: false }, 3],
  [{ slots: 2 }, 3],
  [{ pick: 'fair' }, 3],
  [{ isBacklogLengthKnown: [true, true] }, 3],
  [{ maxConnections: 65, maxConnectionsJitter: 0 }, 3],
  [{ maxConnections: 66, maxConnectionsJitter: 0 }, 64],
] as [Partial<CoreSettings>, number][]) {
  test(`long orders: a quick kid is ordered for ${size} with ${JSON.stringify(changes)}`, async (t) => {
    t.strictSame(orderSizes(idleHandlers(changes), 12), [size, size])
  })
}

test('long orders: none are given in a reload', async (t) => {
  const scenario = idleHandlers()
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  t.strictSame(orderSizes(scenario, 12), [3, 3])
})

for (const status of ['park', 'detach']) {
  test(`long orders: a kid gets none while it has a connection after \`${status}\``, async (t) => {
    const scenario = busyKids({ runsHandler: true })
    scenario.receiveLine(1, `${status} 1 1`)
    t.strictSame(orderSizes(scenario, 6), [3])
  })
}

test('standing orders: alternate between listeners', async (t) => {
  const scenario = busyKids({ isBacklogLengthKnown: [true, true] })
  const listeners: number[] = []
  scenario.arrive(9, 0)
  scenario.arrive(9, 1)
  for (let i = 0; i < 6; i++) {
    listeners.push(...ofType(scenario.advance(quickMs), 'order').map(({ listener }) => listener))
    scenario.finishConnection(1)
    scenario.answerOrder(1, 1)
  }
  t.strictSame(listeners.sort(), [0, 0, 0, 1, 1, 1])
  const twoListenerPool = busyKids({ startKids: 2, isBacklogLengthKnown: [true, true] })
  twoListenerPool.arrive(9, 0)
  twoListenerPool.arrive(9, 1)
  const orderedListeners = ofType(twoListenerPool.turn(), 'order').map(({ listener }) => listener)
  t.strictSame(orderedListeners.sort(), [0, 1], 'also if several kids are ordered at once')
})

const disablingSettings: Record<string, Partial<CoreSettings>> = {
  'with standingOrders off': { standingOrders: 'off' },
  'in the classic round': { maxOrders: 1, lateAfter: Number.POSITIVE_INFINITY },
  'with shedAfter': { shedAfter: 1_000 },
  'with abrupt overload': { overload: 'abrupt' },
}

for (const [when, changes] of Object.entries(disablingSettings)) {
  test(`standing orders: none are given ${when}`, async (t) => {
    t.strictSame(standingOrders(busyKids(changes).arriveAndTurn(3)), [])
  })
}

test('standing orders: neither hide an overload nor keep the pool from growing', async (t) => {
  const scenario = busyKids()
  scenario.arriveAndTurn(3)
  t.equal(ofType(scenario.advance(200), 'overloadBegan').length, 1)
  const growingPool = busyKids({ maxKids: 2 })
  t.strictSame(effectTypes(growingPool.arriveAndTurn(1)), ['unwatch', 'order', 'spawn'])
})

test('standing orders: all orders together never exceed the number of waiting connections', async (t) => {
  const scenario = busyKids({ startKids: 3, slots: 4 }, 3)
  for (let i = 0; i < 3; i++) scenario.finishConnection(1)
  for (const number of [2, 3]) scenario.kid(number).hasShortConnections = true
  const orders = ofType(scenario.arriveAndTurn(6), 'order')
  const sum = orders.reduce((total, { count }) => total + count, 0)
  t.equal(orders.length, 3)
  t.equal(sum, 6, JSON.stringify(orders.map(({ kid, count }) => [kid, count])))
})

testScripts({
  'standing orders: a busy kid gets exactly one when connections wait': [
    { startKids: 1, maxKids: 1 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 sends idle slots=1 supports=standingOrders: up kid1; turn; kid1 acceptsNewClient;
      turn: watch listener0;
      connect 2 clients + turn: unwatch listener0, standingOrder kid1 to accept 1;
      kidStates: booked; connect 1 client + turn (a kid has one order at a time);
      counters: orders=2, standing=1`,
  ],
  'standing orders: the next one is sent after `done` and `accepted` arrive together': [
    { startKids: 1, maxKids: 1 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 sends idle slots=1 supports=standingOrders: up kid1; turn; kid1 acceptsNewClient;
      turn: watch listener0;
      connect 2 clients + turn: unwatch listener0, standingOrder kid1 to accept 1;
      kid1 finishesConnection: done kid1 count=1; kid1 accepts 1; kidStates: busy;
      turn: standingOrder kid1 to accept 1; counters: accepted=2, done=1, empty=0, late=0`,
  ],
  'standing orders: an idle kid still gets an ordinary order': [
    { startKids: 2, maxKids: 2 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; turn: spawn kid2;
      kid1 sends idle slots=1 supports=standingOrders: up kid1;
      kid2 sends idle slots=1 supports=standingOrders: up kid2; turn;
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid1 accepts 1; kid2 accepts 1; turn: watch listener0;
      connect 2 clients + turn: unwatch listener0, standingOrder kid1 to accept 1,
        standingOrder kid2 to accept 1;
      kid2 finishesConnection: done kid2 count=1; kid2 accepts 0;
      turn: order kid2 to accept 1 (it found nothing, and another has come since);
      kidStates: booked, ordered; kid2 accepts 1; kid1 finishesConnection: done kid1 count=1;
      kid1 accepts 1`,
  ],
  'standing orders: never become late, and no client waits for a blocked kid': [
    { startKids: 2, maxKids: 2 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; turn: spawn kid2;
      kid1 sends idle slots=1 supports=standingOrders: up kid1;
      kid2 sends idle slots=1 supports=standingOrders: up kid2; turn;
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid1 accepts 1; kid2 accepts 1; turn: watch listener0;
      connect 2 clients + turn: unwatch listener0, standingOrder kid1 to accept 1,
        standingOrder kid2 to accept 1;
      runFor 60000ms: overloadBegan; kid2 finishesConnection: done kid2 count=1; kid2 accepts 1;
      kid2 finishesConnection: done kid2 count=1; turn: order kid2 to accept 1; kid2 accepts 1;
      turn: watch listener0 (the backlog is empty, so it is watched); kidStates: booked, busy`,
  ],
  'standing orders: acceptTimeout starts when a slot is free': [
    { startKids: 1, maxKids: 1 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 sends idle slots=1 supports=standingOrders: up kid1; turn; kid1 acceptsNewClient;
      turn: watch listener0;
      connect 1 client + turn: unwatch listener0, standingOrder kid1 to accept 1;
      runFor 5000ms: overloadBegan; kid1 finishesConnection: done kid1 count=1;
      kidStates: booked (it gets no other order meanwhile); runFor 999ms;
      runFor 1ms: kill kid1 reason="accept timeout", spawn kid2`,
  ],
  'standing orders: acceptTimeout stops when a resumed connection takes the slot again': [
    { startKids: 1, maxKids: 1 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 sends idle slots=1 supports=standingOrders: up kid1; turn; kid1 acceptsNewClient;
      turn: watch listener0;
      connect 1 client + turn: unwatch listener0, standingOrder kid1 to accept 1;
      kid1 sends park seq=1 count=1; runFor 500ms: overloadBegan; kid1 sends resume seq=1 count=1;
      runFor 5000ms; kid1 finishesConnection: done kid1 count=1; runFor 999ms; kid1 accepts 1;
      kidStates: busy`,
  ],
  'standing orders: a kid that declines one while busy gets no more until it accepts again': [
    { startKids: 1, maxKids: 1 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 sends idle slots=1 supports=standingOrders: up kid1; turn; kid1 acceptsNewClient;
      turn: watch listener0;
      connect 1 client + turn: unwatch listener0, standingOrder kid1 to accept 1; kid1 accepts 0;
      kidStates: busy; connect 1 client + turn (or the two would do nothing else);
      kid1 finishesConnection: done kid1 count=1; turn: order kid1 to accept 1; kid1 accepts 1;
      turn: standingOrder kid1 to accept 1 (until it has accepted again)`,
  ],
  'standing orders: a busy kid gets none while another is idle': [
    { startKids: 2, maxKids: 2 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; turn: spawn kid2;
      kid1 sends idle slots=1 supports=standingOrders: up kid1;
      kid2 sends idle slots=1 supports=standingOrders: up kid2; turn;
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid2 accepts 1; kid1 accepts 0;
      connect 3 clients + turn (also if that one has just found nothing)`,
  ],
  'standing orders: none are given while fewer connections wait than there are kids': [
    { startKids: 3, maxKids: 3 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; turn: spawn kid2; turn: spawn kid3;
      kid1 sends idle slots=1 supports=standingOrders: up kid1;
      kid2 sends idle slots=1 supports=standingOrders: up kid2;
      kid3 sends idle slots=1 supports=standingOrders: up kid3; turn;
      connect 3 clients + turn: unwatch listener0, order kid3 to accept 1, order kid2 to accept 1,
        order kid1 to accept 1;
      kid1 accepts 1; kid2 accepts 1; kid3 accepts 1; turn: watch listener0;
      connect 2 clients + turn: unwatch listener0;
      connect 1 client + turn: standingOrder kid1 to accept 1, standingOrder kid2 to accept 1,
        standingOrder kid3 to accept 1`,
  ],
  'standing orders: a fast kid gets one even when it is idle': [
    { startKids: 2, maxKids: 2 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; turn: spawn kid2;
      kid1 sends idle slots=1 supports=standingOrders: up kid1;
      kid2 sends idle slots=1 supports=standingOrders: up kid2; turn;
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid1 accepts 1; kid2 accepts 1; turn: watch listener0;
      kid1 finishesConnection: done kid1 count=1; kid2 finishesConnection: done kid2 count=1;
      connect 8 clients + turn: unwatch listener0, standingOrder kid2 to accept 2,
        standingOrder kid1 to accept 2;
      kid1 accepts 0; turn: order kid1 to accept 1 (but not after it has found nothing);
      runFor 999ms: overloadBegan;
      runFor 1ms: kill kid1 reason="accept timeout", kill kid2 reason="accept timeout", spawn kid3
        (it must answer)`,
  ],
  'standing orders: a slow kid gets one connection at a time': [
    { startKids: 1, maxKids: 1 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 sends idle slots=1 supports=standingOrders: up kid1; turn; kid1 acceptsNewClient;
      turn: watch listener0; runFor 5ms; kid1 finishesConnection: done kid1 count=1;
      kid1 acceptsNewClient; connect 7 clients + turn: standingOrder kid1 to accept 1`,
  ],
  'standing orders: when a kid dies, at most as many connections as its slots count as unanswered':
    [
      { startKids: 1, maxKids: 1 },
      `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 sends idle slots=1 supports=standingOrders: up kid1; turn; kid1 acceptsNewClient;
      turn: watch listener0; kid1 finishesConnection: done kid1 count=1; kid1 acceptsNewClient;
      connect 99 clients + turn: standingOrder kid1 to accept 8;
      kid1 dies: lost kid1 connections=1 unanswered=1, gone kid1`,
    ],
  'standing orders: a listener with a short backlog does not starve next to a long one': [
    { startKids: 2, maxKids: 2, isBacklogLengthKnown: [true, true] },
    `
      startWithoutKids; turn: watch listener0, watch listener1, spawn kid1; turn: spawn kid2;
      kid1 sends idle slots=1 supports=standingOrders: up kid1;
      kid2 sends idle slots=1 supports=standingOrders: up kid2; turn;
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid1 accepts 1; kid2 accepts 1; turn: watch listener0; connect 9 clients: unwatch listener0;
      connect 1 client to listener1: unwatch listener1; turn (or no kid would ever be idle);
      kid1 finishesConnection: done kid1 count=1;
      turn: order kid1 to accept 1 from listener1, standingOrder kid2 to accept 1; kid1 accepts 1;
      kid1 finishesConnection: done kid1 count=1;
      turn: standingOrder kid1 to accept 2, watch listener1;
      kid1 accepts 1 (it is served next or after that); turn;
      kidStates: booked, booked (then there are standing orders again)`,
  ],
  'standing orders: a kid without the `next` capability gets none': [
    { startKids: 1, maxKids: 1 },
    'kid1 acceptsNewClient; connect 3 clients + turn',
  ],
  'standing orders: a kid with waiting requests gets none': [
    { startKids: 1, maxKids: 1 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 sends idle slots=1 supports=standingOrders: up kid1; turn; kid1 acceptsNewClient;
      turn: watch listener0; kid1 sends park seq=1 count=1; kid1 acceptsNewClient;
      kid1 sends waiting count=1; connect 3 clients + turn`,
  ],
  'standing orders: none are given during a stop': [
    { startKids: 1, maxKids: 1 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 sends idle slots=1 supports=standingOrders: up kid1; turn; kid1 acceptsNewClient;
      turn: watch listener0;
      connect 2 clients + turn: unwatch listener0, standingOrder kid1 to accept 1; gracefulStop;
      kid1 finishesConnection: done kid1 count=1; kid1 accepts 1; turn;
      kid1 finishesConnection: done kid1 count=1; turn: order kid1 to accept 1`,
  ],
  'standing orders: a draining kid may answer 0 at any time': [
    { startKids: 1, maxKids: 1 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 sends idle slots=1 supports=standingOrders: up kid1; turn; kid1 acceptsNewClient;
      turn: watch listener0;
      connect 1 client + turn: unwatch listener0, standingOrder kid1 to accept 1;
      kid1 sends leaving reason="tired": leaving kid1 reason="tired"; kid1 accepts 0;
      kid1 finishesConnection: done kid1 count=1; runFor 2000ms: spawn kid2; kid1 dies: gone kid1`,
  ],
  'standing orders: count as unanswered when their kid dies': [
    { startKids: 1, maxKids: 1 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 sends idle slots=1 supports=standingOrders: up kid1; turn; kid1 acceptsNewClient;
      turn: watch listener0;
      connect 1 client + turn: unwatch listener0, standingOrder kid1 to accept 1;
      kid1 dies: lost kid1 connections=1 unanswered=1, gone kid1; kidStates`,
  ],
  'standing orders: do not cover connections that another idle kid is ordered for': [
    { startKids: 2, maxKids: 2, slots: 4 },
    `
      kidsSupport standingOrders; kid2 acceptsNewClient; kid2 finishesConnection: done kid2 count=1;
      connect 1 client + turn: order kid2 to accept 1; kid2 accepts 1;
      connect 4 clients + turn: order kid1 to accept 3, order kid2 to accept 1`,
  ],
})

testScripts({
  'standing order: one that could not be sent is not counted': [
    { startKids: 1, maxKids: 1 },
    `
      kidsSupport standingOrders;
      connect 3 clients + turn: unwatch listener0, order kid1 to accept 1; kid1 accepts 1;
      turn: standingOrder kid1 to accept 1; kid1 orderUnsent pipe=gone seq=2;
      counters: orders=1, standing=0`,
  ],
  'standing order: ends with an accept() error, even after some connections': [
    { startKids: 1, maxKids: 1, slots: 2 },
    `
      kidsSupport standingOrders;
      connect 9 clients + turn: unwatch listener0, order kid1 to accept 2; kid1 accepts 2;
      turn: standingOrder kid1 to accept 2; kid1 finishesConnection: done kid1 count=1;
      kid1 failsToAccept code=ECONNABORTED accepted=1; kidStates: busy`,
  ],
})

test("standing order: each connection restarts the kid's since", async (t) => {
  const scenario = busyKids()
  const kid = scenario.state.kids.get(1)
  scenario.arriveAndTurn(20)
  const order = Object.assign(kid?.order ?? { seq: 0 }, { count: 64 })
  scenario.now += 3
  scenario.receiveLine(1, `done ${kid?.activeBatches[0]?.seq} 1`)
  scenario.receiveLine(1, `accepted ${order.seq} 1`)
  t.match(kid, { since: scenario.now, order: { count: 63 } })
})
