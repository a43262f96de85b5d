/** The defaults of the option `container`. */

import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../src/options/registry.js'

const parse = (options: PreforkerOptions) => {
  const {
    container: _,
    given: __,
    policies: ___,
    ...values
  } = parseOptions({ handler: '/h.js', protocol: 'http', ...options })
  return values
}

test('container: changes four defaults, and explicit options win', async (t) => {
  const defaults = { listen: ':8000', logFile: '-', logSeverity: 'on', stopTimeout: 9_000 } as const
  const { listen } = parse(defaults)
  t.strictSame(parse({ container: 'on' }), { ...parse({}), ...defaults, listen })
  const explicit = {
    listen: '8000',
    logFile: '/dev/stderr',
    logSeverity: 'off',
    stopTimeout: '1m',
  } as const
  t.strictSame(parse({ container: 'on', ...explicit }), parse(explicit))
  t.has(parse({ container: 'on', drainGrace: '20s' }), { drainGrace: 20_000, stopTimeout: 9_000 })
  for (const kidOutput of ['raw', 'inherit'] as const)
    t.equal(parse({ container: 'on', kidOutput }).logFile, undefined)
})

test('container: an app chooses its own addresses, as it does by default', async (t) => {
  for (const container of ['on', 'off'] as const)
    t.strictSame(parseOptions({ app: '/app.js', container }).listen, [], container)
})
