/** The format of a kid's notifications: whatever a kid sends is parsed as a valid one or refused. */

import { test } from 'tap'
import {
  formatNotification,
  type KidNotification,
  maxDrainCutLength,
  maxNotificationBytes,
  parseNotification,
} from '../../../src/protocol/notifications.js'
import fc from '../../support/harness/fast-check.js'

const reading = { type: 'heapReading', used: 1, limit: 2, isOnReserve: false } as const
const site = { bytes: 1, frame: 'leak (/app.js:4:1)' }
const profile = {
  type: 'heapProfile',
  reading,
  durationMs: 1,
  heap: 0,
  buffers: 0,
  native: 0,
  sites: [site],
} as const
const file = { type: 'fileLoaded', path: '/a b/%41\n\u{1f600}.js', version: '17.5-3' } as const
const refusals = {
  type: 'connectionsRefused',
  reason: 'allowFrom',
  count: 3,
  client: '::1',
} as const
const valid: KidNotification[] = [
  { type: 'appLoaded' },
  { type: 'appFinished' },
  { type: 'appLongRunning' },
  { type: 'listenersClaimed', listeners: [0, 2] },
  { type: 'drainCut', message: 'a "b" \\ \n' },
  file,
  { ...file, version: '' },
  refusals,
  { ...refusals, client: 'unix' },
  { ...refusals, client: 'fe80::1%eth0' },
  reading,
  profile,
  { ...profile, sites: null },
]

test('notifications: each type round-trips through one line', async (t) => {
  for (const notification of valid) {
    const [line = '', ...rest] = formatNotification(notification).split('\n')
    t.strictSame([parseNotification(line), rest], [notification, ['']])
  }
})

test('parseNotification: refuses unknown types, bad fields, and what is not JSON', async (t) => {
  for (const value of [
    null,
    1,
    [],
    { type: 'toString' },
    { type: 'listenersClaimed', listeners: ['length'] },
    { type: 'drainCut', message: 'x'.repeat(maxDrainCutLength + 1) },
    { ...file, path: 'node:fs' },
    { ...file, path: '/a\0b' },
    { ...file, version: null },
    { ...refusals, reason: 'toString' },
    ...[0, -1, 1.5, 1e10, '1'].map((count) => ({ ...refusals, count })),
    ...['text', '::1 more', `fe80::1%${'x'.repeat(64)}`].map((client) => ({ ...refusals, client })),
    { ...reading, used: -1 },
    { ...reading, limit: '2' },
    { ...profile, reading: null },
    { ...profile, sites: [null] },
    { ...profile, sites: [{ bytes: 1, frame: 7 }] },
    { ...profile, sites: [site, site, site, site] },
  ])
    t.equal(parseNotification(JSON.stringify(value)), 'invalid', JSON.stringify(value).slice(0, 90))
  for (const line of ['', '{', 'loaded']) t.equal(parseNotification(line), 'malformed')
})

test('parseNotification: never throws, whatever a field holds', async (t) => {
  const anyValue = fc.option(fc.jsonValue({ maxDepth: 2 }), { nil: undefined })
  for (const notification of valid) {
    const anyKey = fc.constantFrom(...Object.keys(notification))
    const parse = (key: string, value: unknown) =>
      parseNotification(JSON.stringify({ ...notification, [key]: value })) !== 'malformed'
    t.doesNotThrow(() => fc.assert(fc.property(anyKey, anyValue, parse)), notification.type)
  }
})

test('notifications: the longest cut and heap profile fit into a line', async (t) => {
  const sites = Array(3).fill({ bytes: 1e12, frame: '\x01'.repeat(620) })
  const message = '\x01'.repeat(maxDrainCutLength)
  for (const each of [
    { ...profile, sites },
    { type: 'drainCut', message },
  ] as const)
    t.ok(formatNotification(each).length <= maxNotificationBytes)
})
