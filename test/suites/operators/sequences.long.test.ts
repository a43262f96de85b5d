/** Fixed sequences of deploys and commands. `npm run suite -- operators` runs random ones. */

import { test } from 'tap'
import { cliPath } from '../../support/harness/test-process.js'
import { runSequence } from './run-sequence.js'
import { parseSequence } from './sequence.js'

const sequences = [
  'web replace: start, deploy, reload, upgrade, deploy-broken, reload, deploy, canary, promote',
  'worker symlink dirname: start, deploy, start, reload, deploy-broken, upgrade, rollback, crash',
  'flags in-place elsewhere: start, deploy, reload-env web, stop web, start web, stop',
  'npm symlink: start, deploy, reload-env, upgrade',
  'list symlink: start, deploy, reload, deploy, canary web, rollback, deploy-broken web, reload, rollback, rollback',
  'list recreate: start, stop worker, deploy, start, start worker, reload-env, stop, start web',
]

for (const sequence of sequences) {
  test(`operators: ${sequence}`, async (t) => {
    const failure = await runSequence(parseSequence(sequence), cliPath)
    t.equal(failure?.problem, undefined, 'each step does what the manual promises', { ...failure })
  })
}
