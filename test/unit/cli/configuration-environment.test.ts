/** After a reload, the variables that a configuration file sets are as after a start. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Test, test } from 'tap'
import { withFreshVariables } from '../../../src/cli/configuration-environment.js'

/** Returns a function that loads a file with `code`, and resolves to its value of `name`. */
function createLoader(t: Test, name: string, code: string) {
  const directory = t.testdir({
    'config.mjs': `const { env } = process; ${code}; export default env.${name}`,
    'dotenv.mjs': `process.env.${name} ??= 'imported'`,
  })
  const file = join(directory, 'config.mjs')
  const url = pathToFileURL(file).href
  let count = 0
  const load = async () => (await import(`${url}?${count++}`)).default
  t.teardown(() => void delete process.env[name])
  return { directory, load: () => withFreshVariables({ file, url, timeoutMs: 30_000 }, load) }
}

for (const [name, original, code, expected] of [
  ['APPENDED', 'db', "env.APPENDED += '?ssl=1'", 'db?ssl=1'],
  ['WRAPPED', 'b', "env.WRAPPED = 'a:' + env.WRAPPED + ':c'", 'a:b:c'],
  ['JOINED', undefined, "env.JOINED = [env.JOINED, 'a'].filter(Boolean).join()", 'a'],
  ['IMPORTED', undefined, "await import('./dotenv.mjs'); env.IMPORTED += '!'", 'imported!'],
] as const)
  test(`configuration file: a reload applies ${code} only once`, async (t) => {
    if (original !== undefined) process.env[name] = original
    const { load } = createLoader(t, name, code)
    for (const time of ['start', 'reload', 'second reload'])
      t.strictSame([await load(), process.env[name]], [expected, expected], time)
  })

for (const [name, operator] of [
  ['PASSWORD', '='],
  ['URL_WITH_PASSWORD', '+='],
] as const)
  test(`configuration file: ${name} has the secret of the last run, which revokes the others`, async (t) => {
    process.env[name] = 'db:'
    const code = `const secret = String(Math.random()); env.${name} ${operator} secret
      ;(await import('node:fs')).writeFileSync(new URL('valid', import.meta.url), secret)`
    const { directory, load } = createLoader(t, name, code)
    await load()
    const option = await load()
    const valid = (operator === '=' ? '' : 'db:') + readFileSync(join(directory, 'valid'), 'utf8')
    t.strictSame([option, process.env[name]], [valid, valid])
  })
