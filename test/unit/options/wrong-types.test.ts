/**
 * Tests that every option rejects with UsageError even values that cannot be converted to a string.
 */

import t from 'tap'
import { checkOption } from '../../../src/options/parse.js'
import { optionNames } from '../../../src/options/registry.js'
import { usageErrorOf } from './usage-error.js'

const wrongTypeValues = [
  Object.create(null),
  [Object.create(null)],
  Symbol('x'),
  [Symbol('x')],
  1n,
  null,
]

t.test('options: none throws a TypeError for a value of the wrong type', async (t) => {
  for (const name of optionNames) {
    const errorFor = (value: unknown) => usageErrorOf(() => checkOption(name, value, name))
    t.doesNotThrow(() => wrongTypeValues.map(errorFor), name)
  }
})

t.equal(
  usageErrorOf(() => checkOption('listen', Object.create(null), 'listen')),
  'listen must be an address or a list of addresses, not an object',
)
