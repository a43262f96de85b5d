/** Tests detecting pauses of the parent, and their cause. */

import t from 'tap'
import { createPauseDetector } from '../../../src/parent/loop/pauses.js'

t.test(
  'pause detection: distinguishes a stopped process from a blocked event loop by CPU time',
  async (t) => {
    const detectPause = createPauseDetector(1_000, 1, { now: 0, cpu: 0 })
    t.equal(detectPause({ now: 1_900, cpu: 900 }), undefined, 'a slightly late tick is not a pause')
    t.strictSame(detectPause({ now: 5_900, cpu: 950 }), { durationMs: 3_000, wasUsingCpu: false })
    t.strictSame(detectPause({ now: 9_900, cpu: 4_000 }), { durationMs: 3_000, wasUsingCpu: true })
    t.equal(detectPause({ now: 10_900, cpu: 4_000 }), undefined, 'a pause is reported once')
  },
)

t.test("pause detection: uses this process's clocks by default", async (t) => {
  t.equal(createPauseDetector(0, 1)(), undefined)
})

t.test(
  'pause detection: a gap of 1 s or more is a pause, and counts as blocked above 50 % CPU',
  async (t) => {
    const pauseAt = (now: number, cpu: number) =>
      createPauseDetector(1_000, 1, { now: 0, cpu: 0 })({ now, cpu })
    t.equal(pauseAt(1_999, 0), undefined)
    t.strictSame(pauseAt(2_000, 500), { durationMs: 1_000, wasUsingCpu: false })
    t.strictSame(pauseAt(2_000, 501), { durationMs: 1_000, wasUsingCpu: true })
  },
)
