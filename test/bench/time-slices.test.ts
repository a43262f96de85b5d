/** Tests the turns of the throughput benchmark. */

import { test } from 'tap'
import { runInSlices, SlicedLoad } from './time-slices.js'

void test('bench: one load runs at a time, and its pauses do not count', async (t) => {
  const signals: string[] = []
  let now = 0
  t.intercept(performance, 'now', { value: () => now })
  const loads = ['a', 'b'].map((name) => {
    const kill = (signal: string) => {
      signals.push(`${name} ${signal}`)
      if (signal !== 'SIGCONT') now += 250
    }
    const result = Promise.resolve({ requests: 100, perSecond: 1, failed: 2 })
    return new SlicedLoad(() => Object.assign(result, { child: { kill } as never }))
  })
  await runInSlices(loads, 2, 0)
  t.equal(
    signals.join(', '),
    'a SIGCONT, a SIGSTOP, b SIGCONT, b SIGSTOP, b SIGCONT, b SIGINT, a SIGCONT, a SIGINT',
  )
  for (const load of loads)
    t.strictSame(await load.readResult(), { requests: 100, failed: 2, perSecond: 200 })
})
