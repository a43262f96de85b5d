/** Each kid's failures within the last 10 samples. */

import { test } from 'tap'
import { RecentFailures } from '../../../../../src/features/monitoring/scoreboard/parent/recent-failures.js'

test('RecentFailures: counts a new kid from zero, and forgets failures after 10 s', async (t) => {
  const failures = new RecentFailures()
  t.equal(failures.countsOf(1), undefined)
  failures.addSample(new Map([[1, { total: 5, failed: 4 }]]))
  for (let i = 0; i < 9; i++) failures.repeatLastSample()
  t.strictSame(failures.countsOf(1), { total: 5, failed: 4 })
  failures.addSample(new Map([[1, { total: 8, failed: 5 }]]))
  t.strictSame(failures.countsOf(1), { total: 3, failed: 1 })
  failures.addSample(new Map())
  t.equal(failures.countsOf(1), undefined, 'a kid that has exited')
})
