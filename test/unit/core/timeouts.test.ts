/** Tests how a kid's timeouts depend on its slots, its ping support and the user's options. */

import t from 'tap'
import { type KidTimeouts, kidTimeouts } from '../../../src/core/kids/timeouts.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { settingsWith } from '../../support/harness/core-settings.js'

const never = Number.POSITIVE_INFINITY

/** The expected timeouts of a kid with ping support, and the differences without it. */
const cases: [string, Partial<CoreSettings>, Partial<KidTimeouts>, Partial<KidTimeouts>?][] = [
  [
    'one slot',
    { slots: 1 },
    {
      orderTimeoutMs: 1_000,
      mayMissOrderTimeout: true,
      hangTimeoutMs: 30_000,
      mayExceedHangTimeout: true,
    },
  ],
  [
    'one slot and hangTimeout',
    { slots: 1, hangTimeout: 4_000 },
    { hangTimeoutMs: 4_000, mayExceedHangTimeout: false },
  ],
  [
    'several slots',
    { slots: 2 },
    {
      orderTimeoutMs: 1_000,
      mayMissOrderTimeout: true,
      hangTimeoutMs: 30_000,
      mayExceedHangTimeout: false,
    },
    { orderTimeoutMs: 30_000, mayMissOrderTimeout: false },
  ],
  [
    'several slots and hangTimeout',
    { slots: 2, hangTimeout: 4_000 },
    {},
    { orderTimeoutMs: 4_000 },
  ],
  [
    'several slots and a short hangTimeout',
    { slots: 2, hangTimeout: 9 },
    {},
    { orderTimeoutMs: 1_000 },
  ],
  ['several slots and hangTimeout off', { slots: 2, hangTimeout: never }, { hangTimeoutMs: never }],
  [
    'several slots and acceptTimeout',
    { slots: 2, acceptTimeout: 500 },
    { orderTimeoutMs: 500 },
    {},
  ],
  [
    'several slots and lateAfter never',
    { slots: 2, lateAfter: never },
    { orderTimeoutMs: 1_000 },
    {},
  ],
  [
    'several slots that are served sequentially',
    { slots: 2, isSequential: true },
    { mayMissOrderTimeout: true, mayExceedHangTimeout: true },
  ],
]

for (const [description, changes, expected, withoutPings = {}] of cases) {
  t.test(`kidTimeouts: returns the timeouts for a kid with ${description}`, async (t) => {
    const settings = settingsWith(changes)
    t.match(kidTimeouts(settings, settings.slots, true), expected)
    const mayMissOrderTimeout = false
    t.match(kidTimeouts(settings, settings.slots, false), {
      ...expected,
      mayMissOrderTimeout,
      ...withoutPings,
    })
  })
}

t.test(
  "kidTimeouts: an explicit acceptTimeout, or lateAfter 'never', also applies to blocked kids",
  async (t) => {
    for (const changes of [{ acceptTimeout: 500 }, { lateAfter: never }]) {
      t.match(kidTimeouts(settingsWith(changes), 4, true), { mayMissOrderTimeout: false })
    }
  },
)

t.test('kidTimeouts: a blocked kid with several programs is killed only on request', async (t) => {
  const mayHang = (changes: object) =>
    kidTimeouts(settingsWith({ runsPrograms: true, ...changes }), 8, true).mayExceedHangTimeout
  t.equal(mayHang({}), true)
  t.equal(mayHang({ hangTimeout: 4_000 }), false)
})
