/** What a kid reads from its environment, and what it hides from its child processes. */

import { type Test, test } from 'tap'
import { takeStartupInfo } from '../../../../../src/kid/runtime/loop/startup-info.js'
import { encodeKidSettings } from '../../../../../src/protocol/kid-settings.js'
import { policiesWith } from '../../../../support/harness/policies.js'
import { openTestListener, openTestPipe, portOf } from '../../../system/sockets.js'

/** The environment of a kid with one listener. */
async function createEnvironment(t: Test, settings = {}, variables: NodeJS.ProcessEnv = {}) {
  const listener = await openTestListener(t)
  const pipe = openTestPipe(t)
  const env: NodeJS.ProcessEnv = {
    PREFORKD_PROTOCOL: '1',
    PREFORKD_FEATURES: 'parking more',
    PREFORKD_KID: '7',
    PREFORKD_INDEX: '2',
    PREFORKD_GENERATION: '3',
    PREFORKD_COMMAND_FD: `${pipe.readFd}`,
    PREFORKD_STATUS_FD: `${pipe.writeFd}`,
    PREFORKD_MESSAGES_IN_FD: '20',
    PREFORKD_MESSAGES_OUT_FD: '21',
    PREFORKD_KID_SETTINGS: encodeKidSettings({
      serves: { kind: 'app' },
      policies: policiesWith({ app: 'a.js' }),
      firstListenerFd: listener.fd,
      ...settings,
    }),
    LISTEN_PID: '1234',
    LISTEN_FDS: '1',
    LISTEN_FDNAMES: '[;;1];80',
    DATABASE_URL: 'kept',
    ...variables,
  }
  return { env, listener, pipe }
}

test('takeStartupInfo: reads the variables of the protocol, and removes them', async (t) => {
  const { env, listener, pipe } = await createEnvironment(t)
  const { settings: _, ...inheritance } = takeStartupInfo(env)
  t.strictSame(inheritance, {
    number: 7,
    index: 2,
    generation: 3,
    commandFd: pipe.readFd,
    statusFd: pipe.writeFd,
    listeners: [
      { number: 0, name: '[::1]:80', fd: listener.fd, address: `127.0.0.1:${portOf(listener)}` },
    ],
    isUnbounded: true,
  })
  t.strictSame(env, { DATABASE_URL: 'kept' })
})

test('takeStartupInfo: a kid refuses the settings of a parent of another version', async (t) => {
  const { env } = await createEnvironment(t)
  const settings = JSON.parse(env.PREFORKD_KID_SETTINGS as string)
  for (const version of [undefined, 1, settings.version - 1, settings.version + 1]) {
    const PREFORKD_KID_SETTINGS = JSON.stringify({ ...settings, version })
    t.throws(() => takeStartupInfo({ ...env, PREFORKD_KID_SETTINGS }), {
      name: 'KidError',
      message: /^the files of preforkd were replaced by another version: stop the server/,
    })
  }
})

test('takeStartupInfo: slots limit concurrency, except for an app with default options', async (t) => {
  for (const options of [
    {},
    { app: 'a.js', slots: 100 },
    { app: 'a.js', overload: 'abrupt' },
  ] as const) {
    const { env } = await createEnvironment(t, { policies: policiesWith(options) })
    t.equal(takeStartupInfo(env).isUnbounded, false, JSON.stringify(options))
  }
})

test('takeStartupInfo: names a missing variable or a foreign protocol version', async (t) => {
  for (const [variables, message] of [
    [{ PREFORKD_PROTOCOL: '2' }, /uses protocol version 1, but its parent uses 2/],
    [{ PREFORKD_PROTOCOL: undefined }, /PREFORKD_PROTOCOL is not set/],
    [{ PREFORKD_STATUS_FD: undefined }, /PREFORKD_STATUS_FD is not set/],
  ] as const) {
    const { env } = await createEnvironment(t, {}, variables)
    t.throws(() => takeStartupInfo(env), message)
  }
})
