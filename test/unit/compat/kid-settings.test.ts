/**
 * Tests kid settings from parents of other releases, whose files were replaced while they were
 * running.
 */

import { test } from 'tap'
import { decodeKidSettings as decodeWith } from '../../../src/compat/kid-settings.js'
import { parseOptions } from '../../../src/options/parse.js'
import type { BuiltinKidTarget } from '../../../src/options/serve-target.js'
import { buildKidSettings } from '../../../src/parent/kids/spawn/kid-settings.js'
import {
  encodeKidSettings,
  type KidSettings,
  processTitlePrefix,
} from '../../../src/protocol/kid-settings.js'

const decodeKidSettings = (text: string, env = {}) => decodeWith(text, env)

test('kid settings: round-trip, with and without a version', async (t) => {
  const settings = { serves: { kind: 'program', command: 'cat' }, slots: 3, given: [], parent: 7 }
  t.match(decodeKidSettings(encodeKidSettings(settings as unknown as KidSettings)), settings)
  t.match(decodeKidSettings(JSON.stringify(settings)), settings)
})

/** The settings that the first release sends for an HTTP handler with default options. */
const firstReleaseSettings = {
  waitReady: 'off',
  blocking: 'off',
  slots: 1,
  lateAfter: 5,
  stopTimeout: 30_000,
  firstByteTimeout: 30_000,
  headersTimeout: 10_000,
  requestTimeout: 60_000,
  sendTimeout: 60_000,
  keepAliveTimeout: 5_000,
  drainGrace: 5_000,
  maxParked: 10_000,
  maxDetached: 1_000,
  skipGone: 'on',
  allowHalfOpen: 'auto',
  proxyProtocol: 'off',
  trustedProxies: ['loopback'],
  tlsClients: 'off',
  handshakeTimeout: 10_000,
  scheduling: 'batch',
  logLevel: 'info',
  accessLogFormat: 'combined',
  messages: 'off',
  serves: { kind: 'handler', path: '/h.js', protocol: 'http' },
  keepAliveGiven: false,
  renews: false,
  undumpable: false,
  parent: 7,
}

test('kid settings: those of the first release get a value for every current key', async (t) => {
  const options = parseOptions({ handler: '/h.js', protocol: 'http' })
  const numbers = { number: 1, index: 0, generation: 1 }
  const kid = { options, listeners: [], identifiers: numbers, files: [] }
  const currentSettings = JSON.parse(
    encodeKidSettings(buildKidSettings(kid, options.serves as BuiltinKidTarget)),
  )
  const decodedSettings = decodeKidSettings(JSON.stringify(firstReleaseSettings))
  t.match(decodedSettings, firstReleaseSettings)
  const missingKeys = Object.keys(currentSettings).filter(
    (name) => name !== 'version' && !(name in decodedSettings),
  )
  t.same(missingKeys, [])
})

const timeoutNames = ['headersTimeout', 'requestTimeout', 'sendTimeout']

test('kid settings: if an older parent omits `given`, all request limits count as explicitly set', async (t) => {
  const decodeGiven = (settings: object) =>
    decodeKidSettings(JSON.stringify({ serves: { kind: 'handler' }, ...settings })).given
  t.strictSame(decodeGiven({ keepAliveGiven: false }), timeoutNames)
  t.strictSame(decodeGiven({ keepAliveGiven: true }), [...timeoutNames, 'keepAliveTimeout'])
})

test('kid settings: the legacy format of November 2026 is converted to the current one', async (t) => {
  const commonSettings = {
    protocol: 'http',
    slots: 2,
    maxDetached: 9,
    undumpable: false,
    yields: true,
  }
  const decode = (more: object) =>
    decodeKidSettings(JSON.stringify({ ...commonSettings, logLevel: 'warn', parent: 7, ...more }))
  t.match(decode({ handler: '/srv/h.js', headersTimeout: 500 }), {
    serves: { kind: 'handler', path: '/srv/h.js', protocol: 'http' },
    slots: 2,
    headersTimeout: 500,
    scheduling: 'batch',
    proxyProtocol: 'off',
    sharesGroup: true,
    // That format did not record which limits were set, so all of them count.
    given: timeoutNames.concat('keepAliveTimeout'),
    keepAliveGiven: true,
    renews: false,
  })
  t.match(decode({ program: ['cat', '-n'], trustedProxies: ['10.0.0.0/8'] }), {
    serves: { kind: 'program', command: ['cat', '-n'] },
    proxyProtocol: 'required',
    trustedProxies: ['10.0.0.0/8'],
  })
})

test('kid settings: fds that the parent does not name are inferred from their order', async (t) => {
  const env = {
    PREFORKD_STATUS_FD: '5',
    PREFORKD_MESSAGES_IN_FD: '9',
    PREFORKD_MESSAGES_OUT_FD: '10',
  }
  const readSettings = (settings: object) =>
    decodeKidSettings(JSON.stringify({ serves: { kind: 'handler' }, ...settings }), env)
  const watchSettings = { accessLog: '/a', watch: [] }
  t.match(readSettings(watchSettings), { accessFd: 6, loadedFd: 7, certificatesFd: undefined })
  t.match(readSettings({ watch: [], tlsListeners: [0] }), { loadedFd: 6, certificatesFd: 7 })
  const allSettings = { ...watchSettings, cardFd: 8, messages: 'on', tlsListeners: [0] }
  t.match(readSettings(allSettings), {
    cardFd: 8,
    messagesInFd: 9,
    messagesOutFd: 10,
    certificatesFd: 11,
  })
  t.match(
    readSettings({ ...allSettings, certificatesFd: 20 }),
    { certificatesFd: 20 },
    'an explicit fd takes precedence',
  )
})

test('kid settings: those from a later release are rejected', async (t) => {
  t.throws(() => decodeKidSettings('{"version":1000}'), {
    name: 'KidError',
    message: /replaced by an earlier release/,
  })
})

test('kid settings: keys that an older parent omits default to the behavior of its release', async (t) => {
  const decode = (settings: object) =>
    decodeKidSettings(JSON.stringify(settings), { PREFORKD_STATUS_FD: '5' })
  t.hasStrict(decode(firstReleaseSettings), {
    hasClients: true,
    queueOrder: 'fifo',
    rejectsAbandonedStatus: true,
    leaveTimeout: 30_000,
    accessFd: undefined,
    loadedFd: undefined,
    messagesInFd: undefined,
    certificatesFd: undefined,
  })
  t.equal(decode({ ...firstReleaseSettings, cardFd: 8, tlsListeners: [0] }).certificatesFd, 9)
  t.equal(decode({ handler: '/h.js', yields: false }).scheduling, 'normal')
})

test("processTitlePrefix: includes the server's name, if it has one", async (t) => {
  t.strictSame([undefined, 'api'].map(processTitlePrefix), ['preforkd', 'preforkd api'])
})
