/** The backoff for a `maxRss` that new kids keep exceeding. */

import { test } from 'tap'
import { ReplacementBackoff } from '../../../../../src/features/monitoring/memory/backoff.js'

/**
 * Runs one pool of kids after another, each of which exceeds the limit from the given age on.
 * Returns the age at which each pool was replaced, in seconds.
 */
function replacementAges(exceedsAtSeconds: readonly number[], kids = 1): number[] {
  const backoff = new ReplacementBackoff()
  let now = 0
  return exceedsAtSeconds.map((seconds) => {
    const upAt = now + 500
    now = upAt + seconds * 1_000
    while (!backoff.doesLimitApply(upAt, now)) now += 1_000
    for (let kid = 0; kid < kids; kid++) backoff.recordReplacement(upAt, now)
    return (now - upAt) / 1_000
  })
}

test('maxRss: after three early replacements, kids get a grace period that doubles', async (t) => {
  t.same(replacementAges([1, 1, 1, 1, 1, 1, 1, 1]), [1, 1, 1, 10, 20, 40, 60, 60])
})

test('maxRss backoff: kids that exceed the limit together count as one early replacement', async (t) => {
  t.same(replacementAges([1, 1, 1, 1], 8), [1, 1, 1, 10])
})

test('maxRss: a kid that stays below the limit for a while ends the backoff', async (t) => {
  t.same(replacementAges([1, 1, 1, 1, 600, 1]), [1, 1, 1, 10, 600, 1])
})

test('maxRss: a slow leak causes no backoff', async (t) => {
  t.same(replacementAges([10, 10, 10, 1, 1]), [10, 10, 10, 1, 1])
})

test('maxRss backoff: a kid that came up before the last replacement does not count again', async (t) => {
  const backoff = new ReplacementBackoff()
  const graces = [0, 100, 101, 201].map((upAt, i) =>
    backoff.recordReplacement(upAt, [100, 150, 200, 300][i] as number),
  )
  t.same(graces, [0, 0, 0, 10_000])
})
