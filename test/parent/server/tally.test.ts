/** Tests that frequent events are counted and reported as one total. */

import t from 'tap'
import { ThrottledCounter } from '../../../src/parent/kids/tally.js'
import { waitUntil } from '../../harness/processes.js'

t.test('Tally: reports a thousand events once, a second after the first', async (t) => {
  const reportedCounts: number[] = []
  const counter = new ThrottledCounter((count) => reportedCounts.push(count))
  for (let i = 0; i < 1_000; i++) counter.add(2)
  t.strictSame(reportedCounts, [])
  // The tally's timer is unref'd, so keep the process alive.
  const keptAlive = setInterval(() => {}, 100)
  await waitUntil(() => reportedCounts.length > 0, 'the line')
  clearInterval(keptAlive)
  t.strictSame(reportedCounts, [2_000])
  counter.flush()
  t.strictSame(reportedCounts, [2_000], 'nothing has happened since')
  counter.add(1)
  counter.flush()
  t.strictSame(reportedCounts, [2_000, 1])
})
