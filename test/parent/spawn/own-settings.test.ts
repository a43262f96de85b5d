/** What a kid is told of the limits that its parent keeps. */

import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import type { OwnServes } from '../../../src/options/serves.js'
import { ownSettings } from '../../../src/parent/kids/spawn/own-settings.js'

test('either the kid ends a connection that takes too long, or its parent ends the kid', async (t) => {
  for (const [options, blocking, kidEnds] of [
    [{ handler: '/h.js', slots: 1 }, 'off', false],
    [{ handler: '/h.js', slots: 2 }, 'off', true],
    [{ handler: '/h.js', slots: 2 }, 'on', false],
    [{ program: 'cat', slots: 1 }, 'off', true],
  ] as const) {
    // Only a feature can parse `blocking`, and the kernel is tested without features too.
    const parsed = { ...parseOptions({ ...options, connectionTimeout: 400 }), blocking }
    const numbers = { number: 1, index: 0, generation: 1 }
    const kid = { options: parsed, listeners: [], numbers, files: [] }
    const { connectionTimeout, killedAfter } = ownSettings(kid, parsed.serves as OwnServes)
    const expected = kidEnds ? [400, undefined] : [undefined, 400]
    t.strictSame([connectionTimeout, killedAfter], expected, JSON.stringify([options, blocking]))
  }
})
