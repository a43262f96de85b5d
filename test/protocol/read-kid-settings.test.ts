/** Settings of kids from parents of other releases: files are replaced under a server that runs. */

import { test } from 'tap'
import { parseOptions } from '../../src/options/parse.js'
import type { OwnServes } from '../../src/options/serves.js'
import { ownSettings } from '../../src/parent/kids/spawn/own-settings.js'
import { encodeKidSettings, type KidSettings } from '../../src/protocol/kid-settings.js'
import { decodeKidSettings as decodeWith } from '../../src/protocol/read-kid-settings.js'

const decodeKidSettings = (text: string, env = {}) => decodeWith(text, env)

test('settings are read as they were written, with and without a version', async (t) => {
  const settings = { serves: { kind: 'program', command: 'cat' }, slots: 3, given: [], parent: 7 }
  t.match(decodeKidSettings(encodeKidSettings(settings as unknown as KidSettings)), settings)
  t.match(decodeKidSettings(JSON.stringify(settings)), settings)
})

/** What the first release says to a kid of a handler for HTTP, without any option. */
const ofFirstRelease = {
  ...{ waitReady: 'off', blocking: 'off', slots: 1, lateAfter: 5, stopTimeout: 30_000 },
  ...{ firstByteTimeout: 30_000, headersTimeout: 10_000, requestTimeout: 60_000 },
  ...{ sendTimeout: 60_000, keepAliveTimeout: 5_000, drainGrace: 5_000, maxParked: 10_000 },
  ...{ maxDetached: 1_000, skipGone: 'on', allowHalfOpen: 'auto', proxyProtocol: 'off' },
  ...{ trustedProxies: ['loopback'], tlsClients: 'off', handshakeTimeout: 10_000 },
  ...{ scheduling: 'batch', logLevel: 'info', accessLogFormat: 'combined', messages: 'off' },
  ...{ serves: { kind: 'handler', path: '/h.js', protocol: 'http' }, keepAliveGiven: false },
  ...{ renews: false, undumpable: false, parent: 7 },
}

test('nothing is missing in those of the first release', async (t) => {
  const options = parseOptions({ handler: '/h.js', protocol: 'http' })
  const numbers = { number: 1, index: 0, generation: 1 }
  const kid = { options, listeners: [], numbers, files: [] }
  const today = JSON.parse(encodeKidSettings(ownSettings(kid, options.serves as OwnServes)))
  const read = decodeKidSettings(JSON.stringify(ofFirstRelease))
  t.match(read, ofFirstRelease)
  const missing = Object.keys(today).filter((name) => name !== 'version' && !(name in read))
  t.same(missing, [])
})

const limits = ['headersTimeout', 'requestTimeout', 'sendTimeout']

test('parents that do not say which limits were given mean all of them', async (t) => {
  const given = (settings: object) =>
    decodeKidSettings(JSON.stringify({ serves: { kind: 'handler' }, ...settings })).given
  t.strictSame(given({ keepAliveGiven: false }), limits)
  t.strictSame(given({ keepAliveGiven: true }), [...limits, 'keepAliveTimeout'])
})

test('those of November 2026 are understood', async (t) => {
  const common = { protocol: 'http', slots: 2, maxDetached: 9, undumpable: false, yields: true }
  const decode = (more: object) =>
    decodeKidSettings(JSON.stringify({ ...common, logLevel: 'warn', parent: 7, ...more }))
  t.match(decode({ handler: '/srv/h.js', headersTimeout: 500 }), {
    serves: { kind: 'handler', path: '/srv/h.js', protocol: 'http' },
    slots: 2,
    headersTimeout: 500,
    scheduling: 'batch',
    proxyProtocol: 'off',
    sharesGroup: true,
    // It did not say who had set them, so all of them count.
    ...{ given: limits.concat('keepAliveTimeout'), keepAliveGiven: true, renews: false },
  })
  t.match(decode({ program: ['cat', '-n'], trustedProxies: ['10.0.0.0/8'] }), {
    serves: { kind: 'program', command: ['cat', '-n'] },
    proxyProtocol: 'required',
    trustedProxies: ['10.0.0.0/8'],
  })
})

test('the descriptors of parents that do not name them are found by their order', async (t) => {
  const env = {
    ...{ PREFORKD_STATUS_FD: '5' },
    ...{ PREFORKD_MESSAGES_IN_FD: '9', PREFORKD_MESSAGES_OUT_FD: '10' },
  }
  const read = (settings: object) =>
    decodeKidSettings(JSON.stringify({ serves: { kind: 'handler' }, ...settings }), env)
  const watched = { accessLog: '/a', watch: [] }
  t.match(read(watched), { accessFd: 6, loadedFd: 7, certificatesFd: undefined })
  t.match(read({ watch: [], tlsListeners: [0] }), { loadedFd: 6, certificatesFd: 7 })
  const all = { ...watched, cardFd: 8, messages: 'on', tlsListeners: [0] }
  t.match(read(all), { cardFd: 8, messagesInFd: 9, messagesOutFd: 10, certificatesFd: 11 })
  t.match(read({ ...all, certificatesFd: 20 }), { certificatesFd: 20 }, 'what is named counts')
})

test('those of a later release are refused', async (t) => {
  t.throws(() => decodeKidSettings('{"version":1000}'), {
    name: 'KidError',
    message: /replaced by an earlier release/,
  })
})
