/** Some errnos have two names. An accept error must be classified the same under either. */

import { constants } from 'node:os'
import t from 'tap'
import { classifyAcceptError } from '../../../src/core/listeners/accept-errors.js'
import { errnoName, negatedErrno } from '../../../src/system/errno.js'

for (const name of Object.keys(constants.errno) as (keyof typeof constants.errno)[]) {
  const alias = errnoName(negatedErrno(name))
  if (alias === name) continue
  t.test(`accept errors: ${name} is classified like its alias ${alias}`, async (t) => {
    t.equal(classifyAcceptError(alias), classifyAcceptError(name))
  })
}
