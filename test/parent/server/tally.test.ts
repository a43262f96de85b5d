/** Tests that frequent events are counted and reported as one total. */

import t from 'tap'
import { ThrottledCounter } from '../../../src/parent/kids/tally.js'
import { waitUntil } from '../../harness/processes.js'

t.test('Tally: reports a thousand events once, a second after the first', async (t) => {
  const reported: number[] = []
  const tally = new ThrottledCounter((count) => reported.push(count))
  for (let i = 0; i < 1_000; i++) tally.add(2)
  t.strictSame(reported, [])
  // The tally's timer is unref'd, so keep the process alive.
  const keptAlive = setInterval(() => {}, 100)
  await waitUntil(() => reported.length > 0, 'the line')
  clearInterval(keptAlive)
  t.strictSame(reported, [2_000])
  tally.flush()
  t.strictSame(reported, [2_000], 'nothing has happened since')
  tally.add(1)
  tally.flush()
  t.strictSame(reported, [2_000, 1])
})
