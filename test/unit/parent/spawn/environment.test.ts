/**
 * Tests how the `env` option shapes a kid's environment. Inheritance is tested in
 * test/integration/process/inheritance.long.test.ts.
 */

import { test } from 'tap'
import { parseOptions } from '../../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../../src/options/registry.js'
import {
  buildKidEnvironment,
  kidVariables,
  pinVariables,
} from '../../../../src/parent/kids/spawn/environment.js'
import { pinRelease } from '../../../../src/parent/kids/spawn/release.js'
import type { UserIdentity } from '../../../../src/system/processes/identity.js'
import type { Listener } from '../../../../src/system/sockets/listeners.js'
import { replaceProperties } from '../../../support/harness/replace.js'

/** The environment of the kid with index 2. */
function environment(options: PreforkerOptions, identity?: UserIdentity): NodeJS.ProcessEnv {
  const kidNumbers = { number: 7, index: 2, generation: 1 }
  const release = pinRelease(parseOptions(options, 2))
  const kid = {
    listeners: [],
    identifiers: kidNumbers,
    files: [],
    options: release.options,
    release,
  }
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
  const user = {
    uid: 7,
    gid: 7,
    groups: [],
    name: 'shop',
    homeDirectory: '/srv/shop',
    shell: '/bin/sh',
  }
  const homeIf = (differsFromParent: boolean) =>
    environment({ app: './s.js' }, { ...user, differsFromParent }).HOME
  t.strictSame([homeIf(true), homeIf(false)], [user.homeDirectory, process.env.HOME])
})

test("kid environment: never has NOTIFY_SOCKET, and lacks root's session variables for another user", async (t) => {
  const inherited = { KEPT: '1', SSH_AUTH_SOCK: '1', LD_PRELOAD: '1', NOTIFY_SOCKET: '1' }
  replaceProperties(t, process, { env: inherited })
  const user = { uid: 7, gid: 7, groups: [], name: 'shop', homeDirectory: '/', shell: '/bin/sh' }
  const namesIf = (differsFromParent: boolean) => {
    const env = environment({ kid: 'kid' }, { ...user, differsFromParent })
    return Object.keys(inherited).filter((name) => name in env)
  }
  t.strictSame(namesIf(false), ['KEPT', 'SSH_AUTH_SOCK', 'LD_PRELOAD'])
  t.strictSame(namesIf(true), ['KEPT'])
})

const identifiers = { number: 7, index: 2, generation: 3 }

test('kid environment: a pinned variable keeps the value of its release, and others follow the parent', async (t) => {
  replaceProperties(t, process, { env: { PINNED_CHANGED: 'old', LIVE: 'old', PWD: '/elsewhere' } })
  const release = { ...pinRelease(parseOptions({ kid: 'kid' })), cwd: '/srv/1' }
  Object.assign(process.env, { PINNED_CHANGED: 'new', PINNED_ADDED: 'new', LIVE: 'new' })
  pinVariables(['PINNED_CHANGED', 'PINNED_ADDED'])
  const kid = { listeners: [], identifiers, files: [], options: release.options, release }
  const env = buildKidEnvironment(kid, [], (fd) => fd, undefined)
  t.hasStrict(env, { PINNED_CHANGED: 'old', LIVE: 'new', PWD: '/elsewhere' })
  t.notOk('PINNED_ADDED' in env)
})

test('kidVariables: sets LISTEN_FDS unless the command names a listener, and settings for own kids', async (t) => {
  const listeners = [{ name: 'web' }, { name: '[::1]:80' }] as Listener[]
  const variablesFor = (options: PreforkerOptions) => {
    const release = pinRelease(parseOptions(options))
    const kid = { listeners, identifiers, files: [], options: release.options, release }
    return kidVariables(kid, [], (fd) => fd)
  }
  const identity = { PREFORKD_KID: '7', PREFORKD_INDEX: '2', PREFORKD_GENERATION: '3' }
  const withListeners = { ...identity, LISTEN_FDS: '2', LISTEN_FDNAMES: 'web:[;;1];80' }
  t.strictSame(variablesFor({ server: 'serve' }), withListeners)
  t.strictSame(variablesFor({ kid: 'serve $(preforkd.sockets.web)' }), withListeners)
  t.strictSame(variablesFor({ server: 'serve $(preforkd.sockets.web)' }), identity)
  t.ok('PREFORKD_KID_SETTINGS' in variablesFor({ handler: '/h.js' }))
})
