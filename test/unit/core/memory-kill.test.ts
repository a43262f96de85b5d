/** What the kill of a kid above `killRss` means for the pool. */

import { test } from 'tap'
import { Scenario } from './scenario.js'

const oneKid = { startKids: 1, minKids: 1, maxKids: 1 }

/** Kills one kid after another, and returns how many of 30 were replaced without a pause. */
function countPromptRestarts(scenario: Scenario, hasClient: boolean): number {
  for (let kid = 1; kid <= 30; kid++) {
    if (hasClient) {
      scenario.arriveAndTurn(1)
      scenario.answerOrder(kid, 1)
    }
    scenario.dispatch({ type: 'overMemoryLimit', kid, detail: '' })
    scenario.reap(kid)
    scenario.advance(100)
    if (scenario.kidsInState('pending').length === 0) return kid - 1
    scenario.receiveLine(kid + 1, 'idle 1')
    scenario.turn()
  }
  return 30
}

test('killRss: runaway jobs cause no backoff, restart delay or crash loop', async (t) => {
  for (const settings of [oneKid, { ...oneKid, restartDelay: 5_000 }]) {
    const scenario = Scenario.ready(settings)
    t.equal(countPromptRestarts(scenario, true), 30)
    t.strictSame(scenario.counters.kills, { 'memory limit': 30 })
    t.equal(scenario.state.pool.crashLoop.count, 0)
  }
})

test('killRss: a limit that kids exceed without any client does not cause a spawn loop', async (t) => {
  t.ok(countPromptRestarts(Scenario.ready(oneKid), false) < 30)
})
