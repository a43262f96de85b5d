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
const longCanary = `
  reloadWithCanary 60000ms: canaryBegan; turn: spawn kid2;
  kid2 sends idle slots=1: up kid2, canaryUp kid2`

testScripts({
  'reload check: runs only if there was traffic in the last 2 s': [
    single,
    `
      traffic responses=100; runFor 1999ms; reloadWithCheck: canaryBegan;
      abortCanary: canaryAborted reason="asked"; runFor 1ms; reloadWithCheck`,
  ],
  'reload check: does not run before the first kid is up': [
    single,
    'startWithoutKids; reloadWithCanary 60000ms',
  ],
  'reload check: does not run in a parked server': [
    single,
    'parkServer: send leave to kid1, unwatch listener0, serverParked; reloadWithCanary 60000ms',
  ],
  'reload check: does not run without an old kid to compare with': [
    single,
    'traffic responses=100; kid1 dies: gone kid1; reloadWithCheck',
  ],
  'reload check: does not run next to an unfinished reload': [
    { startKids: 2, maxKids: 2 },
    `
      reload; reloadWithCanary 60000ms; turn: spawn kid3;
      kid3 sends idle slots=1: up kid3, leaving kid1 reason="reload", send leave to kid1;
      reloadWithCanary 60000ms`,
  ],
  'reload check with reloadStep 0: an abort before the first new kid lets the reload continue': [
    inPlace,
    `
      traffic responses=100; reloadWithCheck: canaryBegan; abortCanary;
      reloadWithCheck (the reload is still starting);
      turn: leaving kid1 reason="reload", send leave to kid1; kid1 dies: gone kid1;
      turn: spawn kid2; kid2 sends idle slots=1: up kid2, reloaded`,
  ],
  'reload check: with fewer than 10 earlier requests, the release is accepted at once': [
    single,
    `
      traffic responses=9; reloadWithCheck: canaryBegan; turn: spawn kid2;
      kid2 sends idle slots=1: up kid2, canaryUp kid2;
      turn: canaryAccepted, leaving kid1 reason="reload", send leave to kid1, reloaded`,
  ],
  'reload check: with 10 earlier requests, it waits until there has been no traffic for 2 s': [
    single,
    `
      traffic responses=10; reloadWithCheck: canaryBegan; turn: spawn kid2;
      kid2 sends idle slots=1: up kid2, canaryUp kid2; runFor 1999ms;
      runFor 1ms: canaryAccepted, leaving kid1 reason="reload", send leave to kid1, reloaded`,
  ],
  'canary: a recycled canary kid drains when its successor is up': [
    single,
    `
      ${longCanary}; kid2 recycleRequested; turn: spawn kid3;
      kid3 sends idle slots=1: up kid3, leaving kid2 reason="asked", send leave to kid2;
      kid3 recycleRequested; turn: spawn kid4;
      kid4 sends idle slots=1: up kid4, leaving kid3 reason="asked", send leave to kid3`,
  ],
  'canary: a kid that drains by itself is replaced at once, but after SIGTERM only when it exits': [
    single,
    `
      ${longCanary}; kid2 sends leaving reason="tired": leaving kid2 reason="tired";
      turn: spawn kid3; kid2 dies: gone kid2; kid3 sends idle slots=1: up kid3;
      kid3 sends leaving reason="SIGTERM": leaving kid3 reason="SIGTERM"; turn;
      kid3 dies: gone kid3; turn: spawn kid4`,
  ],
  'canary: if both releases crash, the canary kid restarts after 1 s': [
    single,
    `
      ${longCanary}; kid1 dies: gone kid1; turn: spawn kid3; kid2 dies: gone kid2; turn: spawn kid4;
      kid4 dies: gone kid4; runFor 999ms; runFor 2ms: spawn kid5`,
  ],
  'canary: is rejected for its crashes even if an old kid has failed to start': [
    single,
    `
      ${longCanary}; kid1 recycleRequested; turn: spawn kid3; kid3 dies: gone kid3;
      kid2 dies: gone kid2; turn: spawn kid4; kid4 dies: gone kid4;
      turn: canaryFailed kid4; turn: spawn kid5`,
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
