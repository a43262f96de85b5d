/** When a kid that is recycled between jobs agrees to `retire`. */

import { test } from 'tap'
import { Retirement } from '../../../../../src/kid/runtime/loop/retirement.js'
import { TestKid } from './test-kid.js'

/** Sends `retire` to a kid whose only connection has been unused for `ageMs`. */
async function retireWithUnusedConnection(ageMs: number) {
  const kid = new TestKid()
  const connection = kid.park()
  kid.io.advance(ageMs)
  const retirement = new Retirement({
    connections: kid.connections,
    service: undefined,
    announceAndDrain: () => kid.log.push('drain'),
  })
  retirement.onFinish()
  await retirement.onRetire()
  return { kid, connection }
}

test('recycling: a connection that has had no request for 2 s is no job', async (t) => {
  const { kid } = await retireWithUnusedConnection(2_000)
  t.strictSame(kid.log, ['drain'])
})

test('recycling: a newer unused connection delays the drain until it is 2 s old', async (t) => {
  const { kid } = await retireWithUnusedConnection(1_500)
  kid.io.advance(490)
  t.strictSame(kid.log, [])
  kid.io.advance(20)
  t.strictSame(kid.log, ['drain'])
})

test('recycling: a first request that arrives in time runs without a drain', async (t) => {
  const { kid, connection } = await retireWithUnusedConnection(1_500)
  connection.request('job')
  kid.io.advance(5_000)
  t.strictSame(kid.log, ['job'])
})
