/** Tests the kid settings for `connectionTimeout`. */

import { test } from 'tap'
import { parseOptions } from '../../../../src/options/parse.js'
import type { BuiltinKidTarget } from '../../../../src/options/serve-target.js'
import {
  buildKidSettings,
  kidEnforcesConnectionTimeout,
} from '../../../../src/parent/kids/spawn/kid-settings.js'

test('kid settings: connectionTimeout is enforced by either the kid or the parent', async (t) => {
  for (const [options, blocking, kidEnds] of [
    [{ handler: '/h.js', slots: 1 }, 'off', false],
    [{ handler: '/h.js', slots: 2 }, 'off', true],
    [{ handler: '/h.js', slots: 2 }, 'on', false],
    [{ program: 'cat', slots: 1 }, 'off', true],
  ] as const) {
    // Set `blocking` directly: only a feature can parse it, and this test also runs without
    // features.
    const parsedOptions = { ...parseOptions({ ...options, connectionTimeout: 400 }), blocking }
    const kidNumbers = { number: 1, index: 0, generation: 1 }
    const kid = { options: parsedOptions, listeners: [], identifiers: kidNumbers, files: [] }
    const { connectionTimeout, killedAfter } = buildKidSettings(
      kid,
      parsedOptions.serves as BuiltinKidTarget,
    )
    const expected = kidEnds ? [400, undefined] : [undefined, 400]
    t.strictSame([connectionTimeout, killedAfter], expected, JSON.stringify([options, blocking]))
  }
})

test('kid settings: a kid in another language never enforces connectionTimeout', async (t) => {
  t.notOk(kidEnforcesConnectionTimeout(parseOptions({ kid: 'kid', slots: 2 })))
})

test("kid settings: lateAfter is passed on, and 'never' becomes 5 ms", async (t) => {
  const reservedMs = (['never', 20] as const).map((lateAfter) => {
    const options = parseOptions({ handler: '/h.js', lateAfter })
    return buildKidSettings({ options }, options.serves as BuiltinKidTarget).lateAfter
  })
  t.strictSame(reservedMs, [5, 20])
})
