/** Checks that `createPreforker` accepts no option only to ignore it. */

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { packageFolder } from '../../../../../src/common/package.js'
import { serviceOnlyOptions } from '../../../../../src/features/operations/service/ignored-options.js'
import { getOptionDefinition, optionNames } from '../../../../../src/options/registry.js'

/** The code that runs without a service, apart from the definitions of the options. */
const libraryPattern =
  /^(core|parent|kid|features\/(?!operations\/service\/(?!hooks|kid-shutdown))|options\/(parse|serve-target)).*\.ts$/

test('createPreforker: every option is used by the library, or gets a warning', async (t) => {
  const src = join(packageFolder(), 'src')
  const code = readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter((path) => libraryPattern.test(path))
    .map((path) => readFileSync(join(src, path), 'utf8').replace(/^ *(\/?\*|\/\/).*/gm, ''))
  const words = new Set(code.join('\n').match(/\w+/g))
  // The hooks are looked up by computed names.
  const silentOptions = optionNames.filter(
    (name) => !/^on[A-Z]/.test(name) && !serviceOnlyOptions.has(name),
  )
  t.strictSame(
    silentOptions.filter((name) => !words.has(name)),
    [],
  )
  t.strictSame(
    silentOptions.filter((name) => getOptionDefinition(name).consumers.includes('command')),
    ['name', 'scheduling'],
    'the other options of a service still apply to the kids',
  )
})
