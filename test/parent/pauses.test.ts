/** Tests detecting pauses of the parent, and their cause. */

import t from 'tap'
import { createPauseDetector } from '../../src/parent/loop/pauses.js'

t.test(
  'pause detection: distinguishes a stopped process from a blocked event loop by CPU time',
  async (t) => {
    const detect = createPauseDetector(1_000, { now: 0, cpu: 0 })
    t.equal(detect({ now: 1_900, cpu: 900 }), undefined, 'a slightly late tick is not a pause')
    t.strictSame(detect({ now: 5_900, cpu: 950 }), { lasted: 3_000, ran: false })
    t.strictSame(detect({ now: 9_900, cpu: 4_000 }), { lasted: 3_000, ran: true })
    t.equal(detect({ now: 10_900, cpu: 4_000 }), undefined, 'a pause is reported once')
  },
)

t.test("pause detection: uses this process's clocks by default", async (t) => {
  t.equal(createPauseDetector(0)(), undefined)
})
