/** When a kid agrees to `retire`. */

import { test } from 'tap'
import { Retirement } from '../../../../../src/kid/runtime/loop/retirement.js'
import { policiesWith } from '../../../../support/harness/policies.js'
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

for (const [title, settings, graceMs] of [
  ['the default of its parent', { drainGrace: 5_000, stopTimeout: 9_000 }, 5_000],
  ['no value from its parent', { stopTimeout: 30_000 }, 5_000],
  ['no value and a short stopTimeout', { stopTimeout: 4_000 }, 2_000],
  [
    "the user's drainGrace",
    { policies: policiesWith({ drainGrace: '15s' }), drainGrace: 15_000 },
    15_000,
  ],
  ['drainGrace off', { policies: policiesWith({ drainGrace: 'off' }), stopTimeout: 30_000 }, 0],
] as const)
  test(`retire: with ${title}, a kid's connections must be idle for ${graceMs} ms`, async (t) => {
    const { connections } = new TestKid(settings)
    const calls = t.capture(connections, 'areAllIdleKeepAlive', () => false)
    await new Retirement({ connections, service: undefined, announceAndDrain() {} }).onRetire()
    t.strictSame(calls.args(), [[graceMs]])
  })
