/** Tests how a kid's timeouts depend on its slots, its ping support and the user's options. */

import t from 'tap'
import { type KidTimeouts, kidTimeouts } from '../../src/core/kids/timeouts.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { settingsWith } from './scenario.js'

const never = Number.POSITIVE_INFINITY

/** The expected timeouts of a kid with ping support, and the differences without it. */
const cases: [string, Partial<CoreSettings>, Partial<KidTimeouts>, Partial<KidTimeouts>?][] = [
  ['one slot', { slots: 1 }, { answerMs: 1_000, mayBlock: true, hangMs: 30_000, mayHang: true }],
  ['one slot and hangTimeout', { slots: 1, hangTimeout: 4_000 }, { hangMs: 4_000, mayHang: false }],
  [
    'several slots',
    { slots: 2 },
    { answerMs: 1_000, mayBlock: true, hangMs: 30_000, mayHang: false },
    { answerMs: 30_000, mayBlock: false },
  ],
  ['several slots and hangTimeout', { slots: 2, hangTimeout: 4_000 }, {}, { answerMs: 4_000 }],
  ['several slots and a short hangTimeout', { slots: 2, hangTimeout: 9 }, {}, { answerMs: 1_000 }],
  ['several slots and hangTimeout off', { slots: 2, hangTimeout: never }, { hangMs: never }],
  ['several slots and acceptTimeout', { slots: 2, acceptTimeout: 500 }, { answerMs: 500 }, {}],
  ['several slots and lateAfter never', { slots: 2, lateAfter: never }, { answerMs: 1_000 }, {}],
  [
    'several slots that are served sequentially',
    { slots: 2, isSequential: true },
    { mayBlock: true, mayHang: true },
  ],
]

for (const [description, changes, expected, withoutPings = {}] of cases) {
  t.test(`timeouts: a kid with ${description}`, async (t) => {
    const settings = settingsWith(changes)
    t.match(kidTimeouts(settings, settings.slots, true), expected)
    const mayBlock = false
    t.match(kidTimeouts(settings, settings.slots, false), {
      ...expected,
      mayBlock,
      ...withoutPings,
    })
  })
}

t.test(
  'timeouts: an explicit acceptTimeout, or lateAfter never, also applies to blocked kids',
  async (t) => {
    for (const changes of [{ acceptTimeout: 500 }, { lateAfter: never }]) {
      t.match(kidTimeouts(settingsWith(changes), 4, true), { mayBlock: false })
    }
  },
)
