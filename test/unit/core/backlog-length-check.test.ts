/** Tests that the core stops trusting a backlog length that is always 0. */

import { test } from 'tap'
import { maxEmptyWakeups } from '../../../src/core/listeners/backlog-length-check.js'
import { step } from '../../../src/core/state-machine.js'
import { ofType, Scenario } from './scenario.js'

/** Wakes the parent with an empty backlog, and returns how often it gave up on the length. */
function wakeUpForNothing({ state, now }: Scenario, times: number): number {
  const effects = Array.from({ length: times }, () => [
    ...step(state, { type: 'readable', listener: 0 }, now),
    ...step(state, { type: 'turn', backlogLengths: [0] }, now),
  ])
  return ofType(effects.flat(), 'distrustDepth').length
}

test('backlog length: is reported once as unreliable if it reads 0 at many wakeups in a row', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
  t.equal(wakeUpForNothing(scenario, maxEmptyWakeups), 0)
  t.equal(wakeUpForNothing(scenario, 3 * maxEmptyWakeups), 1)
  t.equal(scenario.listener().depthKnown, false)
})

test('backlog length: one reading above 0 resets the count of empty wakeups', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
  wakeUpForNothing(scenario, maxEmptyWakeups - 1)
  scenario.arriveAndTurn()
  scenario.answerOrder(1, 1)
  scenario.turn()
  t.equal(wakeUpForNothing(scenario, maxEmptyWakeups), 0)
})
