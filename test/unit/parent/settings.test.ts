/** Tests the core settings that are derived from the options. */

import t from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import { buildCoreSettings } from '../../../src/parent/loop/settings.js'

t.test('core settings: an app has no start timeout unless readyTimeout is set', async (t) => {
  const readyTimeoutFor = (options: object) =>
    buildCoreSettings(parseOptions(options), []).readyTimeout
  t.equal(readyTimeoutFor({ app: '/a.js' }), Number.POSITIVE_INFINITY)
  t.equal(readyTimeoutFor({ app: '/a.js', readyTimeout: 500 }), 500)
  t.ok(Number.isFinite(readyTimeoutFor({ handler: '/h.js' })), 'a handler has a limit')
})

t.test(
  'core settings: options that are off become Infinity, and others pass through',
  async (t) => {
    const never = Number.POSITIVE_INFINITY
    const cases: [options: object, expected: object][] = [
      [
        { lateAfter: 'never', maxConnections: 0 },
        { lateAfter: never, maxConnections: never },
      ],
      [{}, { connectionTimeout: never, shedAfter: never, retriesStart: false }],
      [
        { lateAfter: 7, maxConnections: 9 },
        { lateAfter: 7, maxConnections: 9 },
      ],
      [{ readyTimeout: 500 }, { readyTimeout: 500, drainsOnReadyTimeout: false }],
      [{ kids: 3 }, { minKids: 3, maxKids: 3 }],
      [{ maxKids: 3 }, { minKids: 0, maxKids: 3 }],
    ]
    for (const [options, expected] of cases) {
      const settings = buildCoreSettings(parseOptions({ handler: '/h.js', ...options }), [])
      t.hasStrict(settings, expected, JSON.stringify(options))
    }
  },
)

t.test(
  'core settings: only the automatic pool of a one-slot handler stops at full cores',
  async (t) => {
    const handler = '/h.js'
    for (const [options, expected] of [
      [{ handler }, true],
      [{ handler, maxKids: 64, shedAfter: 'off' }, true],
      [{ handler, slots: 2 }, false],
      [{ handler, minSpare: 1 }, true],
      [{ handler, kids: 4 }, false],
      [{ handler, overload: 'abrupt' }, false],
      [{ handler, shedAfter: '1s' }, false],
      [{ app: '/a.js', slots: 1 }, false],
    ] as const) {
      const { stopsAtFullCores } = buildCoreSettings(parseOptions(options), [])
      t.equal(stopsAtFullCores, expected, JSON.stringify(options))
    }
  },
)
