/** Tests which run of a section counts. */

import { test } from 'tap'
import { maxNoise, repeatOnceIfNoisy } from './noise.js'

void test('bench control: a run over any bound is repeated once, and the repeat counts', async (t) => {
  for (const [excess, lastRun] of [
    [{}, 1],
    [{ otherCpu: 0.06 }, 2],
    [{ steal: 0.06 }, 2],
    [{ lateTimers: 0.03 }, 2],
  ] as const) {
    let runCount = 0
    const noise = { ...maxNoise, ...excess }
    const { run, isRepeat = false } = await repeatOnceIfNoisy(async () => ({
      noise,
      run: ++runCount,
    }))
    t.strictSame([run, runCount, isRepeat], [lastRun, lastRun, lastRun === 2])
  }
})
