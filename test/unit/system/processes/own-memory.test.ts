/** How often free memory is returned to the system. */

import { test } from 'tap'
import { throttleToTimeShare } from '../../../../src/system/processes/own-memory.js'

for (const [durationMs, savedMs, expected] of [
  [0, 0, [0, 1, 2, 3, 4, 5, 6]],
  [5, 0, [0, 3, 6]],
  [100, 0, [0]],
  [5, 4_000, [0, 1, 2, 4, 6]],
  [100, 30_000, [0]],
] as const) {
  test(`throttleToTimeShare: work that takes ${durationMs} ms, with ${savedMs} ms saved, runs only at seconds ${expected}`, async (t) => {
    let now = 0
    const seconds: number[] = []
    const work = () => {
      seconds.push(now / 1_000)
      now += durationMs
    }
    const call = throttleToTimeShare(work, 0.002, savedMs, () => now)
    for (let second = 0; second <= 6; second++) {
      now = second * 1_000
      call()
    }
    t.strictSame(seconds, expected)
  })
}
