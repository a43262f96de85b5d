/** Tests how the parent imports a configuration file. */

import { pathToFileURL } from 'node:url'
import { test } from 'tap'
import { importModule } from '../../../src/common/import-module.js'

test('importModule: gives the default export of ESM, CommonJS and compiled ESM', async (t) => {
  const mark = "Object.defineProperty(exports, '__esModule', { value: true });"
  const files = {
    'a.mjs': 'export default { kids: 1 }',
    'b.cjs': 'module.exports = { kids: 1 }',
    'c.cjs': `${mark} exports.default = { kids: 1 }`,
    'd.cjs': `${mark} exports.kids = 1`,
  }
  const directory = pathToFileURL(t.testdir(files))
  for (const name of Object.keys(files)) {
    const module = (await importModule(`${directory}/${name}`)) as { default: unknown }
    t.strictSame(module.default, { kids: 1 }, name)
  }
})
