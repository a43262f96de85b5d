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
      come 1: unwatch, order 3 x 1; 3 accepts 0; turn: order 2 x 1; 2 accepts 1;
      come 1: order 3 x 1 (and is asked again once somebody has accepted)`,
  ],
  'empty answers to orders: a kid that answers 0 three times while others accept is killed': [
    { startKids: 2, maxKids: 2 },
    `
      come 1: unwatch, order 2 x 1; kids: idle, ordered (the suspect is asked first);
      2 accepts 0; turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1; turn: watch;
      come 1: unwatch, order 2 x 1; kids: idle, ordered (the suspect is asked first);
      2 accepts 0; turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1; turn: watch;
      come 1: unwatch, order 2 x 1; kids: idle, ordered (the suspect is asked first);
      2 accepts 0; turn: kill 2 for accepts nothing, order 1 x 1, spawn 3; 1 accepts 1;
      1 finishes: done 1 1; turn: watch (and every connection was served)`,
  ],
  'listener backoff: a kid that becomes idle during a retry delay is ordered immediately': [
    { startKids: 2, maxKids: 2 },
    `
      2 takes; come 1: order 1 x 1; 1 accepts 0; turn; 2 finishes: done 2 1; turn: order 2 x 1;
      2 accepts 1 (and what it accepts ends the backoff)`,
  ],
  'accept error ENFILE: is reported once, even after partly successful accepts': [
    { startKids: 1, maxKids: 1, slots: 8 },
    `
      come 8: unwatch, order 1 x 8; 1 fails ENFILE 1: listenerBackoff ENFILE;
      pass 100: order 1 x 7; 1 fails ENFILE 1; pass 100: order 1 x 6; 1 accepts 1;
      turn: order 1 x 5; 1 fails ENFILE: listenerBackoff ENFILE (and again after that)`,
  ],
  'accept error EMFILE: the kid is drained, finishes its connections and is replaced': [
    { startKids: 1, maxKids: 1, slots: 2 },
    `
      come 2: unwatch, order 1 x 2;
      1 fails EMFILE 1: leaving 1 accept failed with EMFILE, leave 1; turn: spawn 2;
      1 finishes: done 1 1; 1 dies: gone 1`,
  ],
  'accept error ECONNABORTED: counts as an empty answer': [
    {},
    `
      come 1: unwatch, order 2 x 1; 2 fails ECONNABORTED; count failed empty: 1, 1;
      turn: order 1 x 1`,
  ],
  'empty answers to orders: a resource shortage does not count against a kid': [
    { startKids: 2, maxKids: 2 },
    `
      come 1: unwatch, order 2 x 1; 2 fails ENFILE: listenerBackoff ENFILE; pass 100: order 1 x 1;
      1 accepts 1; 1 finishes: done 1 1; pass 100: watch; 1 takes; pass 100: watch;
      1 finishes: done 1 1; pass 100; 1 takes; pass 100: watch; 1 finishes: done 1 1; pass 100;
      1 takes; pass 100: watch; 1 finishes: done 1 1; pass 100`,
  ],
  'empty answers to orders: a kid that starts draining while an order is in transit is not killed':
    [
      { startKids: 2, maxKids: 2 },
      `
      come 1: unwatch, order 2 x 1; kids: idle, ordered; 2 accepts 0; turn: order 1 x 1;
      1 accepts 1; 1 finishes: done 1 1; come 1: order 2 x 1; kids: idle, ordered;
      2 accepts 0; turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1; come 1: order 2 x 1;
      kids: idle, ordered; 2 says leaving tired: leaving 2 tired; 2 accepts 0;
      turn: order 1 x 1, spawn 3; 1 accepts 1; 1 finishes: done 1 1`,
    ],
})

testScripts({
  'empty answers to orders: are not held against a kid if a late order took the connection': [
    { startKids: 2, maxKids: 2 },
    `
      come 2: unwatch, order 2 x 1, order 1 x 1; 1 accepts 0; turn; pass 5; 2 accepts 1; 2 finishes: done 2 1;
      turn: order 2 x 1 (a suspect would come first)`,
  ],
})
