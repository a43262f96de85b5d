/** Tests the limit on recycled kids that only wait for their pending work. */

import { test } from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { Scenario } from './scenario.js'

function startPool(changes: Partial<CoreSettings> = {}): Scenario {
  return Scenario.ready({ startKids: 2, minKids: 2, maxKids: 2, runsHandler: true, ...changes })
}

/** Lets the new kids come up. Returns the kids that were expedited meanwhile. */
function settle(scenario: Scenario): number[] {
  const candidates = [...scenario.state.kids.values()].filter(({ isExpedited }) => !isExpedited)
  scenario.advance(1_000)
  for (const kid of scenario.kidsInState('pending')) scenario.receiveLine(kid, 'idle 1')
  scenario.advance(1_000)
  return candidates.filter(({ isExpedited }) => isExpedited).map(({ number }) => number)
}

function recycleInTurn(scenario: Scenario, kids: readonly number[]): number[][] {
  return kids.map((kid) => {
    scenario.receiveLine(kid, 'leaving recycle')
    return settle(scenario)
  })
}

test('recycled kids: beyond maxKids, the oldest is expedited, once', async (t) => {
  t.strictSame(recycleInTurn(startPool(), [1, 2, 3, 4]), [[], [], [1], [2]])
})

test('recycled kids: one with a client is neither counted nor expedited', async (t) => {
  const scenario = startPool()
  scenario.arriveAndTurn()
  const [busyKid = 0] = scenario.kidsInState('ordered')
  scenario.answerOrder(busyKid, 1)
  const otherKid = 3 - busyKid
  t.strictSame(recycleInTurn(scenario, [busyKid, otherKid, 3, 4]), [[], [], [], [otherKid]])
})

test('recycled kids: those of an app are never expedited', async (t) => {
  t.strictSame(recycleInTurn(startPool({ runsHandler: false }), [1, 2, 3]).flat(), [])
})

test('recycled kids: the old kids of repeated reloads are never expedited', async (t) => {
  const scenario = startPool({ reloadStep: 2 })
  const expedited = [1, 2, 3].flatMap(() => {
    scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
    return [...settle(scenario), ...settle(scenario)]
  })
  t.strictSame([scenario.kidsInState('leaving').length, expedited], [6, []])
})
