/**
 * Tests the analysis behind the soak test: which client failures are explained, and whether memory
 * grows.
 */

import { test } from 'tap'
import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { type ClientFailure, unexplainedFailures } from './match-failures.js'
import { estimateSlope, type Sample } from './slope.js'

const failure = (id: number, begun: number, ended: number, pid?: number): ClientFailure => ({
  id,
  begun,
  ended,
  how: 'rst',
  pid,
})
const ids = (failures: readonly ClientFailure[]) => failures.map(({ id }) => id)

test("unexplainedFailures: a kid's death explains only its own clients, up to the number it lost", async (t) => {
  const deaths = [{ at: 1_000, pid: 7, lost: 2 }]
  const noFailures = unexplainedFailures([failure(1, 900, 1_001, 7), failure(2, 990, 999)], deaths)
  t.strictSame(noFailures, [])
  t.strictSame(
    ids(unexplainedFailures([failure(1, 900, 1_001, 8)], deaths)),
    [1],
    'a different kid served the client',
  )
  t.strictSame(
    ids(unexplainedFailures([failure(1, 1_100, 1_200)], deaths)),
    [1],
    'the client connected after the death',
  )
  t.strictSame(
    ids(unexplainedFailures([failure(1, -9_000, -8_000)], deaths)),
    [1],
    'the client failed long before the death',
  )
  const threeFailures = [
    failure(1, 900, 1_000),
    failure(2, 900, 1_002, 7),
    failure(3, 900, 1_001, 7),
  ]
  t.strictSame(
    ids(unexplainedFailures(threeFailures, deaths)),
    [1],
    'clients known to be in that kid are matched first',
  )
})

/** Half an hour of memory samples that drift randomly around 80,000 KiB. */
function samples(random: () => number, extra: (second: number) => number): Sample[] {
  let drift = 0
  return Array.from({ length: 1_350 }, (_, at) => {
    drift = 0.98 * drift + (random() - 0.5) * 400
    return { at, value: 80_000 + drift + extra(at) }
  })
}

test('memory slope: random drift or a single step is not growth, but a leak is', async (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = () => seededRandom(seed)
    t.notOk(estimateSlope(samples(random(), () => 0)).grows, 'random drift')
    t.notOk(estimateSlope(samples(random(), (at) => (at > 500 ? 3_000 : 0))).grows, 'a step')
    t.notOk(estimateSlope(samples(random(), (at) => -4 * at)).grows, 'shrinking')
    t.ok(estimateSlope(samples(random(), (at) => 4 * at)).grows, '14 MiB in an hour')
  }
  const shortestEstimate = estimateSlope(samples(seededRandom(1), (at) => 4 * at).slice(0, 90))
  t.ok(shortestEstimate.secondHalf.error > 0, 'a two-minute run also has a second half')
  t.throws(() => estimateSlope(samples(seededRandom(1), () => 0).slice(0, 40)), /too few/)
})
