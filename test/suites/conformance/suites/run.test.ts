/** Which differences fail a third-party suite. */

import { test } from 'tap'
import { judgeDifference } from './run.js'

test('third-party suites: only a repeated, unlisted failure with preforkd differs', async (t) => {
  const failure = { isReproduced: true, isIntentional: false, passesWithPreforkd: false }
  t.equal(judgeDifference(failure), 'differs')
  t.equal(judgeDifference({ ...failure, isReproduced: false }), 'differed once')
  t.equal(judgeDifference({ ...failure, isIntentional: true }), 'on purpose')
  t.equal(judgeDifference({ ...failure, passesWithPreforkd: true }), 'passes only with preforkd')
})
