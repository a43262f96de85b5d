/**
 * Searches all the small state spaces for about a minute, and tests that a broken core is detected.
 */

import t from 'tap'
import { step } from '../../../src/core/state-machine.js'
import type { StepFunction } from '../../../src/tools/simulate/parent.js'
import { type Plan, randomPlan } from './plan.js'
import { explore } from './search.js'
import { shrink } from './shrink.js'
import { runSimulation } from './simulation.js'
import { stateSpaces } from './spaces.js'

/** The search of larger spaces is cut off here. */
const maxStates = 3_000

for (const { name, settings, scope } of stateSpaces) {
  t.test(
    `exhaustive search (${name}): no invariant is violated, and every client is served`,
    async (t) => {
      const { states, steps, faults } = explore(settings, scope, (states) => states >= maxStates)
      t.comment(`${states} states, ${steps} steps`)
      t.strictSame(faults, [])
      t.ok(states > 100, 'the search reached more than 100 states')
    },
  )
}

/** Deliberately broken cores, and the violation that each must cause. */
const brokenCores: Record<string, [StepFunction, RegExp]> = {
  'drops one order in ten': [
    (state, event, now) => {
      const effects = step(state, event, now)
      return effects.filter((effect) => effect.type !== 'order' || effect.seq % 10 > 0)
    },
    /an honest kid was killed: accept timeout/,
  ],
  'miscounts connections': [
    (state, event, now) => {
      if (event.type === 'turn') state.counters.done += Number(now > 100 && now < 101)
      return step(state, event, now)
    },
    /accepted = done/,
  ],
}

for (const [defect, [core, expected]] of Object.entries(brokenCores)) {
  t.test(`simulation: detects a core that ${defect}, and shrinks the failing plan`, async (t) => {
    const hasFaults = (plan: Plan) => runSimulation(plan, { core }).faults.length > 0
    const plan =
      [1, 2, 3, 4, 5].map((seed) => randomPlan(seed, 1_000)).find(hasFaults) ?? randomPlan(1)
    const smallestPlan = shrink(plan, hasFaults)
    t.match(runSimulation(smallestPlan, { core }).faults[0], expected)
    t.strictSame(smallestPlan.faults, [], 'no injected fault is needed')
    t.ok(smallestPlan.clients < 100, `${smallestPlan.clients} clients are enough`)
  })
}
