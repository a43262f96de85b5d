/** When a drain still waits for a request that may be on the wire. */

import { test } from 'tap'
import { DrainClock } from '../../../../src/kid/lifecycle/drain-clock.js'

const defaults = { serves: { kind: 'app' }, given: [], stopTimeout: 600_000, leaveTimeout: 600_000 }

// biome-ignore format: one row a line
const rows: [when: string, facts: Record<string, unknown>, waits: boolean][] = [
  ['in a reload', {}, true],
  ['after the signal', { isSignalled: true }, false],
  ['when the time is up', { leaveTimeout: 0 }, false],
  ['in a stop', { isStopping: true }, false],
  ['in a --single reload', { reloadStep: 0 }, false],
  ['in a --single reload with drainGrace', { reloadStep: 0, given: ['drainGrace'] }, true],
]
for (const [when, { isSignalled, isStopping, ...settings }, waits] of rows) {
  test(`DrainClock: ${when}, there is ${waits ? 'still' : 'no'} time for a request`, async (t) => {
    const clock = new DrainClock({ ...defaults, ...settings } as never, () => true)
    if (isStopping) clock.applyStopTimeout()
    clock.start()
    t.equal(clock.measureProgress(isSignalled === true).hasNoTimeForRequests, !waits)
  })
}
