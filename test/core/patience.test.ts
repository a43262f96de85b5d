/** Tests how a kid's timeouts depend on its slots, its ping support and the user's options. */

import t from 'tap'
import { type Patience, patienceWith } from '../../src/core/kids/patience.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { settingsWith } from './scene.js'

const never = Number.POSITIVE_INFINITY

/** The expected timeouts of a kid with ping support, and the differences without it. */
const cases: [string, Partial<CoreSettings>, Partial<Patience>, Partial<Patience>?][] = [
  ['one slot', { slots: 1 }, { answer: 1_000, mayBlock: true, hang: 30_000, mayHang: true }],
  ['one slot and hangTimeout', { slots: 1, hangTimeout: 4_000 }, { hang: 4_000, mayHang: false }],
  [
    'several slots',
    { slots: 2 },
    { answer: 1_000, mayBlock: true, hang: 30_000, mayHang: false },
    { answer: 30_000, mayBlock: false },
  ],
  ['several slots and hangTimeout', { slots: 2, hangTimeout: 4_000 }, {}, { answer: 4_000 }],
  ['several slots and a short hangTimeout', { slots: 2, hangTimeout: 9 }, {}, { answer: 1_000 }],
  ['several slots and hangTimeout off', { slots: 2, hangTimeout: never }, { hang: never }],
  ['several slots and acceptTimeout', { slots: 2, acceptTimeout: 500 }, { answer: 500 }, {}],
  ['several slots and lateAfter never', { slots: 2, lateAfter: never }, { answer: 1_000 }, {}],
  [
    'several slots that are served sequentially',
    { slots: 2, inTurn: true },
    { mayBlock: true, mayHang: true },
  ],
]

for (const [who, changes, patience, otherwise = {}] of cases) {
  t.test(`timeouts: a kid with ${who}`, async (t) => {
    const settings = settingsWith(changes)
    t.match(patienceWith(settings, settings.slots, true), patience)
    const mayBlock = false
    t.match(patienceWith(settings, settings.slots, false), { ...patience, mayBlock, ...otherwise })
  })
}

t.test(
  'timeouts: an explicit acceptTimeout, or lateAfter never, also applies to blocked kids',
  async (t) => {
    for (const changes of [{ acceptTimeout: 500 }, { lateAfter: never }]) {
      t.match(patienceWith(settingsWith(changes), 4, true), { mayBlock: false })
    }
  },
)
