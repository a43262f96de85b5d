/** The measurement of whether an overloaded pool lacks slots. */

import { test } from 'tap'
import {
  advanceSlotShortage,
  type SlotShortage,
} from '../../../../../src/features/monitoring/logs/overload/slot-shortage.js'

/** The totals of a pool with one kid, which has just sent a status. */
type Totals = readonly [takenAt: number, busyMs: number, overloadMs?: number]

/** The verdict after each sample. A question mark means that it is provisional. */
function listVerdicts(samples: readonly Totals[], timeScale?: number): string {
  let shortage: SlotShortage | undefined
  const verdicts = [[0, 0] as const, ...samples].map(([takenAt, busyMs, overloadMs = takenAt]) => {
    const kids = new Map([[1, { busyMs, lastStatusAt: takenAt }]])
    shortage = advanceSlotShortage(shortage, { takenAt, overloadMs, kids }, timeScale)
    return `${shortage.areLoopsIdle ? 'idle' : 'busy'}${shortage.isProvisional ? '?' : ''}`
  })
  return verdicts.slice(1).join(' ')
}

// biome-ignore format: a table
const cases: [title: string, samples: Totals[], verdicts: string, timeScale?: number][] = [
  ['idle loops are provisional until the first window ends', [[499, 0], [500, 0], [2_999, 0], [3_000, 0]], 'busy? idle? idle? idle'],
  ['work withdraws a provisional verdict at once', [[1_000, 0], [2_000, 1_000], [3_000, 2_000]], 'idle? busy? busy'],
  ['a later verdict stands for a whole window', [[3_000, 0], [5_000, 2_000], [6_000, 3_000], [9_000, 3_000]], 'idle idle busy idle'],
  ['loops are idle below 30%', [[3_000, 899], [6_000, 1_799]], 'idle busy'],
  ['the pauses between CPU-bound bursts are no idle time', [[3_000, 500, 500]], 'busy'],
  ['bursts that wait for I/O lack slots', [[3_000, 50, 500]], 'idle'],
  ['no slot is missing if nobody has waited', [[3_000, 0, 0]], 'busy'],
  ['the time scale stretches both times', [[4_999, 0], [5_000, 0], [30_000, 0]], 'busy? idle? idle', 10],
]

for (const [title, samples, verdicts, timeScale] of cases) {
  test(`advanceSlotShortage: ${title}`, async (t) => {
    t.equal(listVerdicts(samples, timeScale), verdicts)
  })
}
