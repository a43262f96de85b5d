/**
 * An end-to-end test from the clients' side: mixed clients against small pools, while kids are
 * reloaded and killed. `npm run suite -- programs` runs it for ten minutes.
 */

import { test } from 'tap'
import { runSeed } from '../../suites/faults/run-row.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import { pools } from './pools.js'
import { runUserTest } from './run.js'

useRealTimeScale()

/** The total for all pools. */
const totalSeconds = 20

for (const [index, pool] of pools.entries()) {
  test(`user test (${pool.name}): no request is lost or delayed without a reason`, async (t) => {
    const seed = runSeed(index + 1)
    const { problems, sums, reloads, deaths } = await runUserTest(
      pool,
      totalSeconds / pools.length,
      seed,
    )
    t.strictSame(problems, [], `SEED=${seed}`)
    t.equal(sums.open, 0, 'every request has ended')
    t.ok(
      sums.answered > 0 && reloads + deaths > 0,
      'requests were served, and reloads or deaths occurred',
    )
  })
}
