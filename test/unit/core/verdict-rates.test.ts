/** How often the reload check is wrong. docs/dev/reload-check.md has a table from more reloads. */

import { test } from 'tap'
import { countOutcomes } from './verdict-simulation.js'

const sites = [false, true].flatMap((isSingle) =>
  [4, 50].map((requestsPerSecond) => ({ isSingle, requestsPerSecond })),
)

test('reload check: rejects 9 in 10 releases that fail a third of their requests', async (t) => {
  for (const site of sites) {
    const { rejected } = countOutcomes({ ...site, oldFails: 0, newFails: 1 / 3 }, 1_000)
    t.ok(rejected >= 900, `${rejected} at ${JSON.stringify(site)}`)
  }
})

test('reload check: seldom passes a release that fails a third, where the old one fails 5 %', async (t) => {
  for (const site of sites) {
    const outcomes = countOutcomes({ ...site, oldFails: 0.05, newFails: 1 / 3 }, 500)
    const { worse, rejected } = outcomes
    t.ok(worse + rejected >= 430, JSON.stringify([site, outcomes]))
  }
})

test('reload check: random failures or a bot seldom count against an unchanged release', async (t) => {
  for (const site of sites)
    for (const share of [0.05, 0.1, 0.2])
      for (const noise of [
        { oldFails: share, newFails: share },
        { oldFails: 0, newFails: 0, botShare: share },
      ]) {
        const outcomes = countOutcomes({ ...site, ...noise }, 1_000)
        t.ok(
          outcomes.rejected <= 3 && outcomes.worse <= 50,
          JSON.stringify([site, noise, outcomes]),
        )
      }
})
