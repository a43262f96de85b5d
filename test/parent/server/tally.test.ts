/** What is too frequent for a line each is counted, and told together. */

import t from 'tap'
import { Tally } from '../../../src/parent/kids/tally.js'
import { until } from '../../harness/processes.js'

t.test('a thousand events are one line, a second after the first', async (t) => {
  const told: number[] = []
  const tally = new Tally((count) => told.push(count))
  for (let i = 0; i < 1_000; i++) tally.add(2)
  t.strictSame(told, [])
  // The timer alone keeps no process alive.
  const keptAlive = setInterval(() => {}, 100)
  await until(() => told.length > 0, 'the line')
  clearInterval(keptAlive)
  t.strictSame(told, [2_000])
  tally.flush()
  t.strictSame(told, [2_000], 'nothing has happened since')
  tally.add(1)
  tally.flush()
  t.strictSame(told, [2_000, 1])
})
