/** When the parent sends a draining kid its deadline. */

import { test } from 'tap'
import { DrainDeadlineSender } from '../../../src/parent/loop/drain-deadlines.js'
import { monotonicOffsetMs } from '../../../src/system/event-loop.js'
import { Scenario } from '../core/scenario.js'

/** Kid 1 has announced that it drains. `sent` returns the time left and the timeout of new lines. */
function withDrainingKid() {
  const scenario = Scenario.ready({ leaveTimeout: 300_000, stopTimeout: 30_000 })
  const lines: number[][] = []
  const sender = new DrainDeadlineSender(scenario.state, ({ at, timeoutMs }) =>
    lines.push([Math.ceil(at - monotonicOffsetMs - scenario.now), timeoutMs]),
  )
  scenario.receiveLine(1, 'leaving recycle')
  sender.addKid(1)
  const sent = () => {
    sender.sendChanges()
    return lines.splice(0)
  }
  return { scenario, sender, sent }
}

test('drain deadline: is sent once, and again when a stop shortens it', async (t) => {
  const { scenario, sender, sent } = withDrainingKid()
  t.strictSame([sent(), sent()], [[[300_000, 300_000]], []])
  sender.isStopping = true
  scenario.stop()
  t.strictSame([sent(), sent()], [[[30_000, 30_000]], []])
})

test('drain deadline: small postponements are sent together', async (t) => {
  const { scenario, sent } = withDrainingKid()
  sent()
  scenario.kid(1).deadline += 60
  t.strictSame(sent(), [])
  scenario.kid(1).deadline += 60
  t.strictSame(sent(), [[300_120, 300_000]])
})

test('drain deadline: is not sent in a quick stop, or for a kid that is gone', async (t) => {
  const { scenario, sent } = withDrainingKid()
  scenario.stop(false)
  t.strictSame(sent(), [])
  scenario.reap(1)
  t.strictSame(sent(), [])
})
