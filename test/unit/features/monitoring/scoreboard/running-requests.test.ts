/** How the log describes what a kid was doing. */

import { test } from 'tap'
import type { ScoreboardEntry } from '../../../../../src/features/monitoring/scoreboard/entry.js'
import { describeRunningRequests } from '../../../../../src/features/monitoring/scoreboard/parent/running-requests.js'

test('describeRunningRequests: lists up to three requests or the one that failed, and counts the rest', async (t) => {
  for (const [count, culpritIndex, label] of [
    [0, -1, ''],
    [3, -1, '/0, /1, /2'],
    [5, -1, '/0, /1, /2 and 2 more'],
    [1, 0, '/0, whose connection raised an error'],
    [5, 4, '/4, whose connection raised an error, and 4 more'],
  ] as const) {
    const runningRequests = Array.from({ length: count }, (_, i) => ({
      startedAt: i,
      queuedMs: 0,
      text: `/${i}`,
    }))
    t.equal(
      describeRunningRequests({
        running: runningRequests,
        culprit: runningRequests[culpritIndex],
      } as ScoreboardEntry).label,
      label,
    )
  }
})
