/** The hash by which a start recognizes a running server, also one of another release. */

import { createHash } from 'node:crypto'
import { test } from 'tap'
import type { Configuration } from '../../../src/cli/configuration.js'
import { computeStartIdentity } from '../../../src/cli/repeated-start.js'
import { optionNames } from '../../../src/options/registry.js'

test('computeStartIdentity hashes the option names in alphabetical order, as the last release does', async (t) => {
  const typedOptions = optionNames.map((name) => [name, 1] as const)
  const configuration = {
    explicitOptions: Object.fromEntries(typedOptions),
    origins: new Map(optionNames.map((name) => [name, 'flag'])),
    options: {},
    env: {},
  } as unknown as Configuration
  typedOptions.sort(([one], [other]) => one.localeCompare(other, 'en'))
  const text = JSON.stringify([null, null, typedOptions, null, null, null, 1])
  t.equal(
    computeStartIdentity(configuration, '/').hash,
    createHash('sha256').update(text).digest('hex'),
  )
})
