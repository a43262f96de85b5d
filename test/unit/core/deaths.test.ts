/** Tests the deaths of kids: counting lost connections, and restarting with backoff. */

import t from 'tap'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

testScripts({
  'kid restart: a pending kid that misses readyTimeout is killed and replaced': [
    { startKids: 1, maxKids: 2 },
    `
      kid1 acceptsNewClient; connect 1 client + turn: spawn kid2; kidStates: busy, pending;
      runFor 10000ms: kill kid2 reason="ready timeout", spawn kid3`,
  ],
})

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

interface Fault {
  readonly misbehave: (scenario: Scenario, kid: number) => unknown
  /** What eight such failures cause. */
  readonly expectedBackoffsMs: readonly number[]
}

/** Ways in which a kid can fail after it is up. */
const faults: Record<string, Fault> = {
  'die before they accept anything': {
    misbehave: () => {},
    expectedBackoffsMs: [1_000, 2_000, 4_000, 8_000],
  },
  'break the protocol': {
    misbehave: (scenario, kid) => scenario.receiveLine(kid, 'nonsense'),
    expectedBackoffsMs: [1_000, 2_000, 4_000, 8_000],
  },
  'do not read their commands': {
    misbehave: (scenario, kid) => scenario.dispatch({ type: 'unsent', kid, reason: 'full' }),
    expectedBackoffsMs: [1_000, 2_000, 4_000, 8_000],
  },
  'break the protocol after they have accepted': {
    misbehave: (scenario, kid) => {
      scenario.arriveAndTurn()
      scenario.answerOrder(kid, 1)
      scenario.receiveLine(kid, 'nonsense')
    },
    // The seventh kid is spawned after the backoff, so its accept resets the budget.
    expectedBackoffsMs: [1_000],
  },
}

for (const [name, { misbehave, expectedBackoffsMs }] of Object.entries(faults)) {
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
    t.strictSame(backoffsMs, expectedBackoffsMs)
  })
}

/** Kid 1 stays up, while kid 2 and its replacements die one after the other. */
interface BackoffCase {
  /** Whether the replacements come up before they die. */
  readonly comesUp: boolean
  /** For each death, how long after the previous backoff it happens. */
  readonly diesAfterMs: readonly number[]
  /** For each death, the backoff that it causes. */
  readonly expectedBackoffsMs: readonly number[]
}

const backoffCases: Record<string, BackoffCase> = {
  'doubles up to 30 s': {
    comesUp: false,
    diesAfterMs: new Array(12).fill(0),
    expectedBackoffsMs: [0, 0, 0, 0, 0, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000],
  },
  'forgets a death after 10 s': {
    comesUp: false,
    diesAfterMs: [0, 0, 0, 0, 0, 10_000],
    expectedBackoffsMs: [0, 0, 0, 0, 0, 0],
  },
  'still counts a death after 9,999 ms': {
    comesUp: false,
    diesAfterMs: [0, 0, 0, 0, 0, 9_999],
    expectedBackoffsMs: [0, 0, 0, 0, 0, 1_000],
  },
  'forgets faults of kids that were up 30 s after the backoff': {
    comesUp: true,
    diesAfterMs: [0, 0, 0, 0, 0, 30_000, 30_001],
    expectedBackoffsMs: [0, 0, 0, 0, 1_000, 2_000, 0],
  },
}

for (const [rule, { comesUp, diesAfterMs, expectedBackoffsMs }] of Object.entries(backoffCases)) {
  t.test(`restart backoff: ${rule}`, async (t) => {
    const scenario = Scenario.ready({ startKids: 2, maxKids: 2 })
    const backoffsMs = diesAfterMs.map((delayMs, index) => {
      const kid = index + 2
      if (comesUp && index > 0) scenario.receiveLine(kid, 'idle 1')
      scenario.advance(delayMs)
      const backoffMs = ofType(scenario.reap(kid), 'spawnBackoff')[0]?.backoffMs ?? 0
      scenario.advance(backoffMs)
      return backoffMs
    })
    t.strictSame(backoffsMs, expectedBackoffsMs)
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
      connect 3 clients + turn: unwatch listener0, order kid1 to accept 3; kid1 accepts 3;
      turn: watch listener0; kid1 finishesConnection: done kid1 count=1;
      connect 2 clients + turn: unwatch listener0, order kid1 to accept 2;
      kid1 dies: lost kid1 connections=2 unanswered=2, gone kid1;
      counters: accepted=3, done=1, lost=2, unanswered=2, deaths=1`,
  ],
  'kid death: a killed kid is counted only when it is reaped': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsNewClient; kid1 sends nonsense: kill kid1 reason="protocol";
      counters: lost=0, deaths=0; kid1 dies: lost kid1 connections=1 unanswered=0, gone kid1;
      counters: lost=1, deaths=1`,
  ],
  'kid death: an idle kid loses no connections': [{}, 'kid1 dies: gone kid1'],
  'kid death: another kid is ordered for the connection of its unanswered order': [
    { startKids: 2 },
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      kid2 dies: lost kid2 connections=0 unanswered=1, gone kid2;
      turn: order kid1 to accept 1, spawn kid3`,
  ],
  "kid death: a killed kid's order reserves its connection until the kid is reaped": [
    { startKids: 2, maxKids: 2 },
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      kid2 sends nonsense: kill kid2 reason="protocol"; turn: spawn kid3;
      connect 1 client + turn: order kid1 to accept 1 (but no more than that)`,
  ],
  'kid restart: a killed kid is replaced before it is reaped': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 sends nonsense: kill kid1 reason="protocol"; turn: spawn kid2;
      kidStates: killed, pending`,
  ],
  'startup: the server gives up if none of the initial kids comes up': [
    { startKids: 2 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; turn: spawn kid2; kid1 dies: gone kid1;
      turn (a first kid that failed is not replaced); kid2 dies: gone kid2;
      turn: unwatch listener0, close listener0, serverStopped`,
  ],
  'startup: giving up counts the waiting connections as abandoned': [
    {},
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      connect 3 clients + turn: unwatch listener0; kid1 dies: gone kid1;
      turn: close listener0, serverStopped; counters: abandoned=3`,
  ],
  'startup: an initial kid that misses readyTimeout counts as failed': [
    {},
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      runFor 10000ms: kill kid1 reason="ready timeout"; kid1 dies: gone kid1;
      turn: unwatch listener0, close listener0, serverStopped`,
  ],
  'startup: once one initial kid is up, the failed ones are replaced': [
    { startKids: 2 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; turn: spawn kid2; kid1 dies: gone kid1;
      kid2 sends idle slots=1: up kid2; turn: spawn kid3`,
  ],
  'restart backoff: starts after five early deaths, is reported, and doubles with the next': [
    { startKids: 2, maxKids: 2 },
    `
      kid1 dies: gone kid1; turn: spawn kid3; kid3 dies: gone kid3; turn: spawn kid4;
      kid4 dies: gone kid4; turn: spawn kid5; kid5 dies: gone kid5; turn: spawn kid6;
      kid6 dies: gone kid6; turn: spawn kid7; kid7 dies: gone kid7, spawnBackoff 1000ms;
      runFor 999ms; runFor 1ms: spawn kid8; kid8 dies: gone kid8, spawnBackoff 2000ms;
      runFor 1999ms; runFor 1ms: spawn kid9; kid9 sends idle slots=1: up kid9;
      kid9 dies: gone kid9; turn: spawn kid10 (one that came up ends it)`,
  ],
  'restart backoff: an empty pool still tries one kid per second': [
    { startKids: 2, maxKids: 2 },
    `
      kid2 dies: gone kid2; turn: spawn kid3; kid3 sends idle slots=1: up kid3;
      kid3 dies: gone kid3; turn: spawn kid4; kid4 sends idle slots=1: up kid4;
      kid4 dies: gone kid4, crashLoop; turn: spawn kid5; kid5 sends idle slots=1: up kid5;
      kid5 dies: gone kid5; turn: spawn kid6; kid6 sends idle slots=1: up kid6;
      kid6 dies: gone kid6, spawnBackoff 1000ms; turn; runFor 999ms; runFor 1ms: spawn kid7;
      kid7 sends idle slots=1: up kid7; kid7 dies: gone kid7, spawnBackoff 2000ms;
      runFor 1500ms (the backoff lasts two seconds); kid1 dies: gone kid1;
      turn: spawn kid8 (but not with nobody there); kid8 sends idle slots=1: up kid8;
      kid8 dies: gone kid8; runFor 499ms`,
  ],
  'restart backoff: a starting kid that closes its pipe is not replaced until it has exited': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 dies: gone kid1; turn: spawn kid2; kid2 hangsUp;
      turn (so that it cannot cheat the budget); kid2 dies: gone kid2; turn: spawn kid3;
      kid3 hangsUp; turn (so that it cannot cheat the budget); kid3 dies: gone kid3;
      turn: spawn kid4; kid4 hangsUp; turn (so that it cannot cheat the budget);
      kid4 dies: gone kid4; turn: spawn kid5; kid5 hangsUp;
      turn (so that it cannot cheat the budget); kid5 dies: gone kid5; turn: spawn kid6;
      kid6 hangsUp; turn (so that it cannot cheat the budget);
      kid6 dies: gone kid6, spawnBackoff 1000ms; turn`,
  ],
  'closed status pipe: a pending kid that keeps running is killed after acceptTimeout': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 dies: gone kid1; turn: spawn kid2; kid2 hangsUp; runFor 999ms;
      runFor 1ms: kill kid2 reason="closed its pipe", spawn kid3`,
  ],
  'closed status pipe: a kid that closed its pipe before it was up is ordered at most once': [
    { maxKids: 1 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 hangsUp;
      kid1 sends idle slots=1: up kid1; turn;
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 orderUnsent pipe=gone seq=1; turn: spawn kid2; kidStates: leaving, pending`,
  ],
})
