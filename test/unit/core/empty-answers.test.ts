/**
 * Tests empty answers and failed accepts, which must cause neither a busy loop nor a wrongful kill.
 */

import t from 'tap'
import { describeOrders, effectTypes, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

t.test('empty answers to orders: a kid that accepts in between is not killed', async (t) => {
  const scenario = Scenario.ready({ startKids: 2, maxKids: 2 })
  for (let round = 1; round <= 9; round++) {
    scenario.arriveAndTurn()
    const isAccepted = round % 3 === 0
    t.equal(scenario.kidState(2), 'ordered')
    scenario.answerOrder(2, isAccepted ? 1 : 0)
    t.strictSame(ofType(scenario.turn(), 'kill'), [])
    if (!isAccepted) scenario.answerOrder(1, 1)
    scenario.finishConnection(isAccepted ? 2 : 1)
    scenario.turn()
  }
  t.match(scenario.counters, { accepted: 9, empty: 6 })
})

t.test(
  'empty answers to orders: a kid whose accepts only fail with ECONNABORTED is not killed',
  async (t) => {
    const scenario = Scenario.ready({ startKids: 2, maxKids: 2 })
    for (let round = 1; round <= 9; round++) {
      scenario.arriveAndTurn()
      const orderedKid = scenario.kid(1).order === undefined ? 2 : 1
      scenario.failOrder(orderedKid, 'ECONNABORTED')
      t.strictSame(ofType(scenario.turn(), 'kill'), [])
      const otherKid = 3 - orderedKid
      scenario.answerOrder(otherKid, 1)
      scenario.finishConnection(otherKid)
      scenario.turn()
    }
    t.match(scenario.counters, { accepted: 9, empty: 9 })
    t.strictSame(scenario.counters.kills, {})
  },
)

t.test(
  'empty answers to orders: if all kids give one, the listener backs off and no kid is killed',
  async (t) => {
    const scenario = Scenario.ready({ startKids: 2, maxKids: 2 })
    scenario.arriveAndTurn(2)
    const delays = []
    let reportCount = 0
    for (let step = 1; step <= 9; step++) {
      for (const kid of [1, 2]) scenario.answerOrder(kid, 0)
      reportCount += ofType(scenario.turn(), 'listenerBackoff').length
      delays.push(scenario.listener().retryAt - scenario.now)
      t.strictSame(describeOrders(scenario.turn()), [], 'no busy loop')
      t.equal(describeOrders(scenario.advance(delays.at(-1) ?? 0)).length, 2)
    }
    t.strictSame(delays, [1, 2, 4, 8, 16, 32, 64, 100, 100])
    t.equal(reportCount, 1)
    scenario.answerOrder(1, 1)
    scenario.answerOrder(2, 0)
    scenario.turn()
    t.strictSame(scenario.counters.kills, {}, 'no kill even after another kid accepts again')
  },
)

t.test(
  'empty answers to orders: do not count against a kid if the backlog has emptied meanwhile',
  async (t) => {
    const scenario = Scenario.ready({ startKids: 2 })
    scenario.arriveAndTurn()
    scenario.backlogs[0] = 0
    scenario.answerOrder(2, 0)
    t.strictSame(effectTypes(scenario.turn()), ['watch'])
    t.equal(scenario.kid(2).emptyAnswers[0], 0)
  },
)

const shortages: [string, string][] = [
  ['ENFILE', 'idle'],
  ['ENOBUFS', 'idle'],
  ['ENOMEM', 'idle'],
  ['EWEIRD', 'idle'],
]
for (const [code, state] of shortages) {
  t.test(
    `accept error ${code}: pauses the listener for 100 ms, is reported once, and kills no kid`,
    async (t) => {
      const scenario = Scenario.ready({ startKids: 2, maxKids: 2 })
      scenario.arriveAndTurn()
      t.strictSame(scenario.failOrder(2, code), [{ type: 'listenerBackoff', listener: 0, code }])
      t.equal(scenario.kidState(2), state)
      t.strictSame(effectTypes(scenario.advance(99)), [])
      t.strictSame(describeOrders(scenario.advance(1)), ['1 x 1'])
      t.strictSame(scenario.failOrder(1, code), [], 'reported only once until a kid accepts')
      for (let attempt = 1; attempt <= 5; attempt++) {
        scenario.advance(200)
        for (const kid of [1, 2]) if (scenario.kid(kid).order) scenario.failOrder(kid, code)
      }
      t.strictSame(scenario.counters.kills, {})
    },
  )
}

for (const code of ['EBADF', 'ENOTSOCK']) {
  t.test(`accept error ${code}: kills the kid, whose fd is no longer a listener`, async (t) => {
    const scenario = Scenario.ready()
    scenario.arriveAndTurn()
    t.match(ofType(scenario.failOrder(2, code), 'kill'), [{ kid: 2, reason: 'bad listener' }])
  })
}

t.test(
  'listener backoff: a listener whose backlog length is unreadable is paused, then retried',
  async (t) => {
    const scenario = Scenario.ready()
    scenario.arrive()
    t.strictSame(scenario.dispatch({ type: 'turn', backlogLengths: [-22] }), [])
    t.strictSame(scenario.dispatch({ type: 'turn', backlogLengths: [1] }), [])
    t.strictSame(describeOrders(scenario.advance(100)), ['2 x 1'])
  },
)

testScripts({
  'empty answers to orders: a kid that answered 0 is skipped until another has accepted': [
    { startKids: 3 },
    `
      connect 1 client + turn: unwatch listener0, order kid3 to accept 1; kid3 accepts 0;
      turn: order kid2 to accept 1; kid2 accepts 1;
      connect 1 client + turn: order kid3 to accept 1
        (and is asked again once somebody has accepted)`,
  ],
  'empty answers to orders: a kid that answers 0 three times while others accept is killed': [
    { startKids: 2, maxKids: 2 },
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      kidStates: idle, ordered (the suspect is asked first); kid2 accepts 0;
      turn: order kid1 to accept 1; kid1 accepts 1; kid1 finishesConnection: done kid1 count=1;
      turn: watch listener0; connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      kidStates: idle, ordered (the suspect is asked first); kid2 accepts 0;
      turn: order kid1 to accept 1; kid1 accepts 1; kid1 finishesConnection: done kid1 count=1;
      turn: watch listener0; connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      kidStates: idle, ordered (the suspect is asked first); kid2 accepts 0;
      turn: kill kid2 reason="accepts nothing", order kid1 to accept 1, spawn kid3; kid1 accepts 1;
      kid1 finishesConnection: done kid1 count=1;
      turn: watch listener0 (and every connection was served)`,
  ],
  'listener backoff: a kid that becomes idle during a retry delay is ordered immediately': [
    { startKids: 2, maxKids: 2 },
    `
      kid2 acceptsNewClient; connect 1 client + turn: order kid1 to accept 1; kid1 accepts 0; turn;
      kid2 finishesConnection: done kid2 count=1; turn: order kid2 to accept 1;
      kid2 accepts 1 (and what it accepts ends the backoff)`,
  ],
  'accept error ENFILE: is reported once, even after partly successful accepts': [
    { startKids: 1, maxKids: 1, slots: 8 },
    `
      connect 8 clients + turn: unwatch listener0, order kid1 to accept 8;
      kid1 failsToAccept code=ENFILE accepted=1: listenerBackoff code=ENFILE;
      runFor 100ms: order kid1 to accept 7; kid1 failsToAccept code=ENFILE accepted=1;
      runFor 100ms: order kid1 to accept 6; kid1 accepts 1; turn: order kid1 to accept 5;
      kid1 failsToAccept code=ENFILE: listenerBackoff code=ENFILE (and again after that)`,
  ],
  'accept error EMFILE: the kid is drained, finishes its connections and is replaced': [
    { startKids: 1, maxKids: 1, slots: 2 },
    `
      connect 2 clients + turn: unwatch listener0, order kid1 to accept 2;
      kid1 failsToAccept code=EMFILE accepted=1: leaving kid1 reason="accept failed with EMFILE",
        send leave to kid1;
      turn: spawn kid2; kid1 finishesConnection: done kid1 count=1; kid1 dies: gone kid1`,
  ],
  'accept error ECONNABORTED: counts as an empty answer': [
    {},
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      kid2 failsToAccept code=ECONNABORTED; counters: failed=1, empty=1;
      turn: order kid1 to accept 1`,
  ],
  'empty answers to orders: a resource shortage does not count against a kid': [
    { startKids: 2, maxKids: 2 },
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      kid2 failsToAccept code=ENFILE: listenerBackoff code=ENFILE;
      runFor 100ms: order kid1 to accept 1; kid1 accepts 1;
      kid1 finishesConnection: done kid1 count=1; runFor 100ms: watch listener0;
      kid1 acceptsNewClient; runFor 100ms: watch listener0;
      kid1 finishesConnection: done kid1 count=1; runFor 100ms; kid1 acceptsNewClient;
      runFor 100ms: watch listener0; kid1 finishesConnection: done kid1 count=1; runFor 100ms;
      kid1 acceptsNewClient; runFor 100ms: watch listener0;
      kid1 finishesConnection: done kid1 count=1; runFor 100ms`,
  ],
  'empty answers to orders: a kid that starts draining while an order is in transit is not killed':
    [
      { startKids: 2, maxKids: 2 },
      `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1; kidStates: idle, ordered;
      kid2 accepts 0; turn: order kid1 to accept 1; kid1 accepts 1;
      kid1 finishesConnection: done kid1 count=1; connect 1 client + turn: order kid2 to accept 1;
      kidStates: idle, ordered; kid2 accepts 0; turn: order kid1 to accept 1; kid1 accepts 1;
      kid1 finishesConnection: done kid1 count=1; connect 1 client + turn: order kid2 to accept 1;
      kidStates: idle, ordered; kid2 sends leaving reason="tired": leaving kid2 reason="tired";
      kid2 accepts 0; turn: order kid1 to accept 1, spawn kid3; kid1 accepts 1;
      kid1 finishesConnection: done kid1 count=1`,
    ],
})

testScripts({
  'empty answers to orders: are not held against a kid if a late order took the connection': [
    { startKids: 2, maxKids: 2 },
    `
      connect 2 clients + turn: unwatch listener0, order kid2 to accept 1, order kid1 to accept 1;
      kid1 accepts 0; turn; runFor 5ms; kid2 accepts 1; kid2 finishesConnection: done kid2 count=1;
      turn: order kid2 to accept 1 (a suspect would come first)`,
  ],
})
