/**
 * Tests how the `env` option shapes a kid's environment. Inheritance is tested in
 * test/process/inheritance.test.ts.
 */

import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../src/options/registry.js'
import { buildKidEnvironment } from '../../../src/parent/kids/spawn/environment.js'
import { pinRelease } from '../../../src/parent/kids/spawn/release.js'
import type { Identity } from '../../../src/system/processes/identity.js'

/** The environment of the kid with index 2. */
function environment(options: PreforkerOptions, identity?: Identity): NodeJS.ProcessEnv {
  const kidNumbers = { number: 7, index: 2, generation: 1 }
  const release = pinRelease(parseOptions(options, 2))
  const kid = { listeners: [], numbers: kidNumbers, files: [], options: release.options, release }
  const part = { env: () => ({ NODE_APP_INSTANCE: '2' }) }
  return buildKidEnvironment(kid, [part], (fd) => fd, identity)
}

test('env option: overrides other variables, and an empty string removes one', async (t) => {
  t.ok(process.env.PATH)
  const app = './server.js'
  t.equal(environment({ app }).NODE_APP_INSTANCE, '2')
  t.equal(environment({ app, env: { NODE_APP_INSTANCE: 'a' } }).NODE_APP_INSTANCE, 'a')
  const env = environment({ app, env: { NODE_APP_INSTANCE: '', PATH: '', PREFIX: '', A: 'b' } })
  for (const name of ['NODE_APP_INSTANCE', 'PATH']) t.notOk(name in env, name)
  t.match(env, { PREFIX: '', A: 'b', PREFORKD_INDEX: '2' })
})

test('kid environment: HOME is replaced only if the kid runs as another user', async (t) => {
  const user = { uid: 7, gid: 7, groups: [], name: 'shop', home: '/srv/shop', shell: '/bin/sh' }
  const homeIf = (changes: boolean) => environment({ app: './s.js' }, { ...user, changes }).HOME
  t.strictSame([homeIf(true), homeIf(false)], [user.home, process.env.HOME])
})
