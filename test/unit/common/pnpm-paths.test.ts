/** Paths through pnpm's store. */

import { join } from 'node:path'
import { test } from 'tap'
import { withoutPnpmVersion } from '../../../src/common/pnpm-paths.js'

test("withoutPnpmVersion: uses the package's link only if it leads to the same file", async (t) => {
  const stored = () => ({ node_modules: { a: { 'bin.js': '' } } })
  const linkTo = (path: string) => ({ a: t.fixture('symlink', `${path}/node_modules/a`) })
  const root = t.testdir({
    node_modules: {
      '.pnpm': { 'a@1': stored(), 'a@2': stored(), 'a@3': stored() },
      ...linkTo('.pnpm/a@1'),
    },
    web: { node_modules: linkTo('../../node_modules/.pnpm/a@2') },
    global: { '.pnpm': { 'a@4': stored() }, node_modules: linkTo('../.pnpm/a@4') },
  })
  const rows = [
    ['node_modules/.pnpm/a@1/', 'global', ''],
    ['node_modules/.pnpm/a@2/', 'web/src', 'web/'],
    ['node_modules/.pnpm/a@3/', 'web', 'node_modules/.pnpm/a@3/'],
    ['global/.pnpm/a@4/', 'web', 'global/'],
  ] as const
  const bin = (prefix: string) => join(root, `${prefix}node_modules/a/bin.js`)
  for (const [prefix, cwd, expected] of rows) {
    t.equal(withoutPnpmVersion(bin(prefix), join(root, cwd)), bin(expected), prefix)
  }
})
