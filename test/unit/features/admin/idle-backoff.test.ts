/** Tests when the status collector may skip reading the kids. */

import { test } from 'tap'
import { IdleBackoff } from '../../../../src/features/admin/report/idle-backoff.js'
import type { ProcessUsage } from '../../../../src/features/admin/report/processes.js'
import { Scenario } from '../../core/scenario.js'

/** One letter for each sample: `r` if the kids are read, and `-` if not. */
function readings(backoff: IdleBackoff, { state }: Scenario, count: number, cpuLoad = 0): string {
  const processes = { usageOfKid: () => ({ cpuLoad }) as ProcessUsage }
  return Array.from({ length: count }, () =>
    backoff.maySkipReading(state, processes) ? '-' : 'r',
  ).join('')
}

test("IdleBackoff: an idle server's kids are sampled less often, until it has a connection", async (t) => {
  const [backoff, scenario] = [new IdleBackoff(), Scenario.ready({ startKids: 1, maxKids: 1 })]
  t.equal(readings(backoff, scenario, 12), 'rrr---r---r-')
  scenario.arriveAndTurn()
  scenario.answerOrder(1, 1)
  t.equal(readings(backoff, scenario, 8), 'rrrrrrrr')
})

test('IdleBackoff: a kid that uses the CPU without clients is always read', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
  t.equal(readings(new IdleBackoff(), scenario, 8, 0.5), 'rrrrrrrr')
})

test('IdleBackoff: any sign of work in a kid or the counters ends the backoff', async (t) => {
  for (const [sign, change, load] of [
    ['a late ping', { ping: { isLate: true } }, 0],
    ['a kid that drains', { stage: 'leaving' }, 0],
    ['5 % of a CPU', {}, 0.05],
  ] as const) {
    const scenario = Scenario.ready({ startKids: 1, maxKids: 1 })
    Object.assign(scenario.kid(1), change)
    t.equal(readings(new IdleBackoff(), scenario, 5, load), 'rrrrr', sign)
  }
  const [backoff, scenario] = [new IdleBackoff(), Scenario.ready({ startKids: 1, maxKids: 1 })]
  readings(backoff, scenario, 4)
  Object.assign(scenario.counters, { accepted: 1, done: 1 })
  t.equal(readings(backoff, scenario, 6), 'rrrr--', 'a connection between two samples')
})
