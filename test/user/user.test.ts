/** Only a user: mixed clients at small pools, while kids are replaced and killed. `npm run programs` does this for ten minutes. */

import { test } from 'tap'
import { seedOfRun } from '../faults/run-row.js'
import { pools } from './pools.js'
import { run } from './run.js'

/** For all pools together. */
const seconds = 20

for (const pool of pools) {
  test(`${pool.name}: nobody is lost, and nobody waits without a reason`, async (t) => {
    const seed = seedOfRun()
    const { wrong, sums, reloads, deaths } = await run(pool, seconds / pools.length, seed)
    t.strictSame(wrong, [], `SEED=${seed}`)
    t.equal(sums.open, 0, 'every request has an end')
    t.ok(sums.answered > 0 && reloads + deaths > 0, 'it was served, and troubled')
  })
}
