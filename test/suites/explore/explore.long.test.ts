/**
 * Tests the invariants of the parent and its kids under any ordering of events.
 * `npm run suite -- explore` goes further.
 */

import t from 'tap'
import { randomPlan } from './plan.js'
import { explore } from './search.js'
import { runSimulation } from './simulation.js'
import { stateSpaces } from './spaces.js'
import { walk } from './walk.js'

/** The number of random walks and simulations. Use RUNS=5000 for an overnight run. */
const runCount = Number(process.env.RUNS ?? 15)

t.test(
  'exhaustive search: no ordering of events violates an invariant or leaves a client unserved',
  async (t) => {
    // The other state spaces are in state-spaces.long.test.ts.
    const { settings, scope } = stateSpaces[0]
    const { isCut, faults } = explore(settings, scope, (states) => states > 2_000)
    t.strictSame(faults, [])
    t.notOk(isCut, 'the search was exhaustive')
  },
)

t.test('random walks: no invariant is violated in larger configurations', async (t) => {
  for (let seed = 1; seed <= 2 * runCount; seed++) t.strictSame(walk(seed, 250), [], `seed ${seed}`)
})

t.test('a random walk ends although its stop begins with an overdue tick', async (t) => {
  t.strictSame(walk(1_963_502_363, 1_000), [])
})

t.test('fault injection: a simulated server keeps its guarantees', async (t) => {
  let clients = 0
  for (let seed = 1; seed <= runCount; seed++) {
    const plan = randomPlan(seed, 200)
    const { faults, connections } = runSimulation(plan, { isThorough: true })
    clients += connections
    t.strictSame(faults.slice(0, 3), [], `seed ${seed}, with ${plan.faults.join(', ')}`)
  }
  t.ok(clients > 100 * runCount, `${clients} clients came`)
})

t.test('simulation: the same seed gives the same trace', async (t) => {
  const traceOf = (seed: number) => runSimulation(randomPlan(seed, 200), { isTraced: true }).trace
  t.strictSame(traceOf(1), traceOf(1))
  t.notSame(traceOf(1), traceOf(2))
})
