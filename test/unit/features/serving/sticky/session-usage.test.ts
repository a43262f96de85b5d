/** When a kid reports that its sessions are in use. */

import { test } from 'tap'
import { SessionUsageTracker } from '../../../../../src/features/serving/sticky/kid/session-usage.js'
import { letTimePass, waitUntil } from '../../../../support/harness/processes.js'

test('SessionUsageTracker: reports when use begins, and when it has timed out and is no longer held', async (t) => {
  const changes: boolean[] = []
  const recentUse = new SessionUsageTracker((isInUse) => changes.push(isInUse), 5)
  recentUse.recordRequest()
  recentUse.recordRequest()
  t.strictSame(changes, [true])
  await waitUntil(() => changes.length === 2, 'the end of use')
  const release = recentUse.holdInUse()
  await letTimePass(30)
  t.strictSame(changes, [true, false, true])
  release()
  await waitUntil(() => changes.length === 4, 'the end of use')
  t.equal(changes.at(-1), false)
  recentUse.recordNewSession()
  recentUse.recordNewSession()
  t.strictSame(changes.slice(4), [true, true], 'each new session is reported once')
})
