/** Some errnos have two names. An accept error must be classified the same under either. */

import { constants } from 'node:os'
import t from 'tap'
import { classOfAcceptError } from '../../src/core/listeners/accept-errors.js'
import { errnoName, negated } from '../../src/system/errno.js'

for (const name of Object.keys(constants.errno) as (keyof typeof constants.errno)[]) {
  const usual = errnoName(negated(name))
  if (usual === name) continue
  t.test(`accept errors: ${name} is classified like its alias ${usual}`, async (t) => {
    t.equal(classOfAcceptError(usual), classOfAcceptError(name))
  })
}
