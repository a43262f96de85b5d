/** A sample of the sequences of `npm run suite -- overlaps`. */

import { test } from 'tap'
import { runSequence } from './sequence.js'

test('overlaps: one copy never runs beside another in random changes and kills', async (t) => {
  for (const { steps, problem, copyCount } of await Promise.all([1, 2, 3].map(runSequence))) {
    t.equal(problem, undefined, steps)
    t.ok(copyCount > 1, 'the copy was replaced')
  }
})
