/** Tests when a reload runs a canary, and what ends it. */

import { test } from 'tap'
import { isServing } from '../../../src/core/rollout/traffic-share.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { responseCounts } from './rollouts.js'
import { effectTypes, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const single = { startKids: 1, maxKids: 1 }
const inPlace = { ...single, reloadStep: 0 }
/** Kid 2 is a canary that runs for a minute. */
const longCanary = 'check 60000: canaryBegan; turn: spawn 2; 2 says idle 1: up 2, canaryUp 2'

testScripts({
  'reload check: runs only if there was traffic in the last 2 s': [
    single,
    'traffic; pass 1999; check: canaryBegan; abort: canaryAborted asked; pass 1; check',
  ],
  'reload check: does not run before the first kid is up': [single, 'begin; check 60000'],
  'reload check: does not run in a parked server': [
    single,
    'park: leave 1, unwatch, parked; check 60000',
  ],
  'reload check: does not run without an old kid to compare with': [
    single,
    'traffic; 1 dies: gone 1; check',
  ],
  'reload check: does not run next to an unfinished reload': [
    { startKids: 2, maxKids: 2 },
    `
      reload; check 60000; turn: spawn 3; 3 says idle 1: up 3, leaving 1 reload, leave 1;
      check 60000`,
  ],
  'reload check with reloadStep 0: an abort before the first new kid lets the reload continue': [
    inPlace,
    `
      traffic; check: canaryBegan; abort; check (the reload is still starting);
      turn: leaving 1 reload, leave 1; 1 dies: gone 1; turn: spawn 2; 2 says idle 1: up 2, reloaded`,
  ],
  'reload check: with fewer than 10 earlier requests, the release is accepted at once': [
    single,
    `
      traffic 9; check: canaryBegan; turn: spawn 2; 2 says idle 1: up 2, canaryUp 2;
      turn: canaryAccepted, leaving 1 reload, leave 1, reloaded`,
  ],
  'reload check: with 10 earlier requests, it waits until there has been no traffic for 2 s': [
    single,
    `
      traffic 10; check: canaryBegan; turn: spawn 2; 2 says idle 1: up 2, canaryUp 2; pass 1999;
      pass 1: canaryAccepted, leaving 1 reload, leave 1, reloaded`,
  ],
  'canary: a recycled canary kid drains when its successor is up': [
    single,
    `
      ${longCanary}; 2 recycle; turn: spawn 3; 3 says idle 1: up 3, leaving 2 asked, leave 2;
      3 recycle; turn: spawn 4; 4 says idle 1: up 4, leaving 3 asked, leave 3`,
  ],
  'canary: a kid that drains by itself is replaced at once, but after SIGTERM only when it exits': [
    single,
    `
      ${longCanary}; 2 says leaving tired: leaving 2 tired; turn: spawn 3; 2 dies: gone 2;
      3 says idle 1: up 3; 3 says leaving SIGTERM: leaving 3 SIGTERM; turn; 3 dies: gone 3;
      turn: spawn 4`,
  ],
  'canary: if both releases crash, the canary kid restarts after 1 s': [
    single,
    `
      ${longCanary}; 1 dies: gone 1; turn: spawn 3; 2 dies: gone 2; turn: spawn 4; 4 dies: gone 4;
      pass 999; pass 2: spawn 5`,
  ],
  'canary: is rejected for its crashes even if an old kid has failed to start': [
    single,
    `
      ${longCanary}; 1 recycle; turn: spawn 3; 3 dies: gone 3; 2 dies: gone 2; turn: spawn 4;
      4 dies: gone 4; turn: canaryFailed 4, spawn 5`,
  ],
})

function beginCheck(scenario: Scenario, durationMs: number, changes: Partial<CoreSettings> = {}) {
  const settings = { ...scenario.state.settings, ...changes }
  return scenario.dispatch({ type: 'reload', settings, check: { durationMs } })
}

test('reload check: does not run if either release calls accept() itself', async (t) => {
  t.strictSame(beginCheck(Scenario.ready(single), 60_000, { takesOrders: false }), [])
  const foreign = new Scenario({ ...single, takesOrders: false })
  foreign.turn()
  foreign.advance(1_000)
  t.strictSame(beginCheck(foreign, 60_000, { takesOrders: true }), [])
})

test('canary: its kid is a cluster primary only in a default reload check with startsFirstKidAlone', async (t) => {
  for (const [startsFirstKidAlone, durationMs, isPrimary] of [
    [true, 0, true],
    [true, 60_000, false],
    [false, 0, false],
  ] as const) {
    const scenario = Scenario.ready({ ...single, startsFirstKidAlone })
    scenario.dispatch({ type: 'traffic', lastAt: scenario.now, responses: 100 })
    scenario.dispatch({ type: 'traffic', lastAt: -10_000, responses: 100 })
    beginCheck(scenario, durationMs)
    t.match(ofType(scenario.turn(), 'spawn'), [{ isPrimary }])
  }
})

test('canary: is pinged before it is accepted only if hangTimeout applies and it supports pings', async (t) => {
  for (const [title, line, changes, isPinged] of [
    ['several slots', 'idle 2 pings', {}, true],
    ['no pings', 'idle 2', {}, false],
    ['one slot', 'idle 1 pings', {}, false],
    ['no hangTimeout', 'idle 2 pings', { hangTimeout: Number.POSITIVE_INFINITY }, false],
    ['inspected', 'idle 2 pings', {}, false],
  ] as const) {
    const scenario = Scenario.ready({ ...single, ...changes })
    beginCheck(scenario, 100)
    scenario.turn()
    scenario.receiveLine(2, line)
    if (title === 'inspected') scenario.dispatch({ type: 'inspected', kid: 2, on: true })
    t.equal(effectTypes(scenario.advance(100))[0], isPinged ? 'ping' : 'canaryAccepted', title)
  }
})

test('canary: `rebalance` goes only to a serving kid with connections, at most 100 times', async (t) => {
  const scenario = Scenario.ready({ startKids: 2, maxKids: 2 })
  beginCheck(scenario, 60_000)
  scenario.turn()
  const rebalanced = (fresh: number, old: number, generation = 2) => {
    const event = {
      generation,
      candidate: responseCounts(fresh),
      old: responseCounts(old),
      baselineFailureRate: 0,
      failingPath: '',
      busiestOldKid: 1,
    }
    return ofType(scenario.dispatch({ type: 'responses', ...event }), 'rebalance').map(
      ({ kid }) => kid,
    )
  }
  scenario.receiveLine(1, 'adopted 1')
  t.strictSame(rebalanced(0, 2), [], 'the canary is not up yet')
  rebalanced(0, 0)
  scenario.receiveLine(3, 'idle 1')
  t.strictSame(rebalanced(1, 0), [], 'no connections')
  scenario.receiveLine(3, 'adopted 1')
  t.strictSame([rebalanced(0, 1), rebalanced(0, 2), rebalanced(1, 0)], [[], [1], [3]])
  t.strictSame(rebalanced(1, 0, 1), [], 'the counts of an earlier canary')
  t.equal(Array.from({ length: 200 }).flatMap(() => rebalanced(1, 0)).length, 99)
  scenario.receiveLine(1, 'leaving tired')
  t.notOk(isServing(scenario.kid(1)))
  t.strictSame(rebalanced(0, 9), [], 'the busiest old kid drains')
  t.strictSame(rebalanced(2, 2), [], 'the share is now that of the one remaining old kid')
})
