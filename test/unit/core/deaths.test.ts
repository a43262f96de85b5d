/** Tests the deaths of kids: counting lost connections, and restarting with backoff. */

import t from 'tap'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

t.test('kid restart: kids that die after accepting are always replaced immediately', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
  for (let kid = 1; kid <= 20; kid++) {
    scenario.arriveAndTurn()
    scenario.answerOrder(kid, 1)
    scenario.reap(kid)
    t.equal(ofType(scenario.turn(), 'spawn').length, 1)
    scenario.receiveLine(kid + 1, 'idle 1')
    scenario.turn()
  }
})

/** Ways in which a kid can fail after it is up, and the backoffs that eight such failures cause. */
const faults: Record<string, [(scenario: Scenario, kid: number) => unknown, number[]]> = {
  'die before they accept anything': [() => {}, [1_000, 2_000, 4_000, 8_000]],
  'break the protocol': [
    (scenario, kid) => scenario.receiveLine(kid, 'nonsense'),
    [1_000, 2_000, 4_000, 8_000],
  ],
  'do not read their commands': [
    (scenario, kid) => scenario.dispatch({ type: 'unsent', kid, reason: 'full' }),
    [1_000, 2_000, 4_000, 8_000],
  ],
  // The seventh kid is spawned after the backoff, so its accept resets the budget.
  'break the protocol after they have accepted': [
    (scenario, kid) => {
      scenario.arriveAndTurn()
      scenario.answerOrder(kid, 1)
      scenario.receiveLine(kid, 'nonsense')
    },
    [1_000],
  ],
}

for (const [name, [misbehave, expected]] of Object.entries(faults)) {
  t.test(`restart backoff: grows for kids that ${name}`, async (t) => {
    const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
    const backoffsMs: number[] = []
    for (let kid = 1; kid <= 8; kid++) {
      misbehave(scenario, kid)
      // An empty pool would cut the pause short, so read the backoff itself.
      if (ofType(scenario.reap(kid), 'spawnBackoff').length > 0)
        backoffsMs.push(scenario.state.pool.misbehaviorBudget.backoffMs)
      // The successor of a killed kid is spawned before that kid is reaped.
      if (!scenario.state.kids.has(kid + 1)) scenario.advance(backoffsMs.at(-1) ?? 0)
      scenario.receiveLine(kid + 1, 'idle 1')
      scenario.turn()
    }
    t.strictSame(backoffsMs, expected)
  })
}

/**
 * The first kid was up. Each case has: whether the others come up before they die, how long after
 * the backoff each dies, and the resulting backoffs.
 */
const backoffCases: Record<
  string,
  readonly [isUp: boolean, after: readonly number[], backoffs: string]
> = {
  'doubles up to 30 s': [
    false,
    new Array(12).fill(0),
    '0 0 0 0 0 1000 2000 4000 8000 16000 30000 30000',
  ],
  'forgets a death after 10 s': [false, [0, 0, 0, 0, 0, 10_000], '0 0 0 0 0 0'],
  'still counts a death after 9,999 ms': [false, [0, 0, 0, 0, 0, 9_999], '0 0 0 0 0 1000'],
  'forgets faults of kids that were up 30 s after the backoff': [
    true,
    [0, 0, 0, 0, 0, 30_000, 30_001],
    '0 0 0 0 1000 2000 0',
  ],
}

for (const [rule, [isUp, after, expected]] of Object.entries(backoffCases)) {
  t.test(`restart backoff: ${rule}`, async (t) => {
    const scenario = Scenario.ready({ startKids: 2, maxKids: 2 })
    const found = after.map((milliseconds, at) => {
      const kid = at + 2
      if (isUp && at > 0) scenario.receiveLine(kid, 'idle 1')
      scenario.advance(milliseconds)
      const [{ backoffMs } = { backoffMs: 0 }] = ofType(scenario.reap(kid), 'spawnBackoff')
      scenario.advance(backoffMs)
      return backoffMs
    })
    t.equal(found.join(' '), expected)
  })
}

t.test('restart backoff: is not reset by an older kid that keeps serving', async (t) => {
  const scenario = Scenario.ready({ startKids: 2, maxKids: 2 })
  const backoffsMs: number[] = []
  for (let kid = 2; kid <= 8; kid++) {
    backoffsMs.push(...ofType(scenario.reap(kid), 'spawnBackoff').map(({ backoffMs }) => backoffMs))
    scenario.arriveAndTurn()
    scenario.answerOrder(1, 1)
    scenario.finishConnection(1)
    scenario.advance(backoffsMs.at(-1) ?? 0)
    scenario.receiveLine(kid + 1, 'idle 1')
  }
  t.strictSame(backoffsMs, [1_000, 2_000, 4_000])
})

t.test('restart backoff: is not triggered by kids that are killed for being slow', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1, connectionTimeout: 100 })
  for (let kid = 1; kid <= 20; kid++) {
    scenario.arriveAndTurn()
    scenario.answerOrder(kid, 1)
    t.match(ofType(scenario.advance(100), 'kill'), [{ reason: 'connection timeout' }])
    t.strictSame(ofType(scenario.reap(kid), 'spawnBackoff'), [])
    scenario.receiveLine(kid + 1, 'idle 1')
    scenario.turn()
  }
})

testScripts({
  "kid death: a kid's connections count as lost, and its open order as unanswered": [
    { startKids: 1, maxKids: 1, slots: 8 },
    `
      come 3: unwatch, order 1 x 3; 1 accepts 3; turn: watch; 1 finishes: done 1 1;
      come 2: unwatch, order 1 x 2; 1 dies: lost 2 and 2 of 1, gone 1;
      count accepted done lost unanswered deaths: 3, 1, 2, 2, 1`,
  ],
  'kid death: a killed kid is counted only when it is reaped': [
    { startKids: 1, maxKids: 1 },
    `
      1 takes; 1 says nonsense: kill 1 for protocol; count lost deaths: 0, 0;
      1 dies: lost 1 and 0 of 1, gone 1; count lost deaths: 1, 1`,
  ],
  'kid death: an idle kid loses no connections': [{}, '1 dies: gone 1'],
  'kid death: another kid is ordered for the connection of its unanswered order': [
    { startKids: 2 },
    `
      come 1: unwatch, order 2 x 1; 2 dies: lost 0 and 1 of 2, gone 2;
      turn: order 1 x 1, spawn 3`,
  ],
  "kid death: a killed kid's order reserves its connection until the kid is reaped": [
    { startKids: 2, maxKids: 2 },
    `
      come 1: unwatch, order 2 x 1; 2 says nonsense: kill 2 for protocol; turn: spawn 3;
      come 1: order 1 x 1 (but no more than that)`,
  ],
  'kid restart: a killed kid is replaced before it is reaped': [
    { startKids: 1, maxKids: 1 },
    '1 says nonsense: kill 1 for protocol; turn: spawn 2; kids: killed, pending',
  ],
  'startup: the server gives up if none of the initial kids comes up': [
    { startKids: 2 },
    `
      begin; turn: watch, spawn 1; turn: spawn 2; 1 dies: gone 1;
      turn (a first kid that failed is not replaced); 2 dies: gone 2;
      turn: unwatch, closeListener, stopped`,
  ],
  'startup: giving up counts the waiting connections as abandoned': [
    {},
    `
      begin; turn: watch, spawn 1; come 3: unwatch; 1 dies: gone 1;
      turn: closeListener, stopped; count abandoned: 3`,
  ],
  'startup: an initial kid that misses readyTimeout counts as failed': [
    {},
    `
      begin; turn: watch, spawn 1; pass 10000: kill 1 for ready timeout; 1 dies: gone 1;
      turn: unwatch, closeListener, stopped`,
  ],
  'startup: once one initial kid is up, the failed ones are replaced': [
    { startKids: 2 },
    `
      begin; turn: watch, spawn 1; turn: spawn 2; 1 dies: gone 1; 2 says idle 1: up 2;
      turn: spawn 3`,
  ],
  'kid restart: a pending kid that misses readyTimeout is killed and replaced': [
    { startKids: 1, maxKids: 2 },
    '1 takes; come 1: spawn 2; kids: busy, pending; pass 10000: kill 2 for ready timeout, spawn 3',
  ],
  'restart backoff: starts after five early deaths, is reported, and doubles with the next': [
    { startKids: 2, maxKids: 2 },
    `
      1 dies: gone 1; turn: spawn 3; 3 dies: gone 3; turn: spawn 4; 4 dies: gone 4;
      turn: spawn 5; 5 dies: gone 5; turn: spawn 6; 6 dies: gone 6; turn: spawn 7;
      7 dies: gone 7, spawnBackoff 1000; pass 999; pass 1: spawn 8;
      8 dies: gone 8, spawnBackoff 2000; pass 1999; pass 1: spawn 9; 9 says idle 1: up 9;
      9 dies: gone 9; turn: spawn 10 (one that came up ends it)`,
  ],
  'restart backoff: an empty pool still tries one kid per second': [
    { startKids: 2, maxKids: 2 },
    `
      2 dies: gone 2; turn: spawn 3; 3 says idle 1: up 3; 3 dies: gone 3; turn: spawn 4;
      4 says idle 1: up 4; 4 dies: gone 4, crashLoop; turn: spawn 5; 5 says idle 1: up 5;
      5 dies: gone 5;
      turn: spawn 6; 6 says idle 1: up 6; 6 dies: gone 6, spawnBackoff 1000; turn; pass 999;
      pass 1: spawn 7; 7 says idle 1: up 7; 7 dies: gone 7, spawnBackoff 2000;
      pass 1500 (the backoff lasts two seconds); 1 dies: gone 1;
      turn: spawn 8 (but not with nobody there); 8 says idle 1: up 8; 8 dies: gone 8; pass 499`,
  ],
  'restart backoff: a starting kid that closes its pipe is not replaced until it has exited': [
    { startKids: 1, maxKids: 1 },
    `
      1 dies: gone 1; turn: spawn 2; 2 hangup; turn (so that it cannot cheat the budget);
      2 dies: gone 2; turn: spawn 3; 3 hangup; turn (so that it cannot cheat the budget);
      3 dies: gone 3; turn: spawn 4; 4 hangup; turn (so that it cannot cheat the budget);
      4 dies: gone 4; turn: spawn 5; 5 hangup; turn (so that it cannot cheat the budget);
      5 dies: gone 5; turn: spawn 6; 6 hangup; turn (so that it cannot cheat the budget);
      6 dies: gone 6, spawnBackoff 1000; turn`,
  ],
  'closed status pipe: a pending kid that keeps running is killed after acceptTimeout': [
    { startKids: 1, maxKids: 1 },
    `
      1 dies: gone 1; turn: spawn 2; 2 hangup; pass 999;
      pass 1: kill 2 for closed its pipe, spawn 3`,
  ],
  'closed status pipe: a kid that closed its pipe before it was up is ordered at most once': [
    { maxKids: 1 },
    `
      begin; turn: watch, spawn 1; 1 hangup; 1 says idle 1: up 1; turn;
      come 1: unwatch, order 1 x 1; 1 unsent gone 1; turn: spawn 2; kids: leaving, pending`,
  ],
})
