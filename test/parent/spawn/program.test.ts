/** Tests a kid's command line when the parent cannot keep its files open, as with Yarn PnP. */

import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import { buildKidCommand } from '../../../src/parent/kids/spawn/program.js'
import { pinRelease } from '../../../src/parent/kids/spawn/release.js'

test('kid command line: a handler runs in the kid bundle, and an app runs with it as a preload', async (t) => {
  const kidNumbers = { number: 1, index: 0, generation: 1 }
  for (const [options, end] of [
    [{ handler: '/h.js' }, /\/kid\/main\.js$/],
    [{ app: '/s.js' }, /--import data:\S+%2Fkid%2Fapp\.js\S+ \/s\.js$/],
  ] as const) {
    const release = pinRelease(parseOptions(options))
    const kid = { options: release.options, release, listeners: [], numbers: kidNumbers, files: [] }
    t.match(buildKidCommand(kid, [], undefined).args.join(' '), end)
  }
})
