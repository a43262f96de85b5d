/** Tests the log lines for a blocked kid and for a slow request. */

import t from 'tap'
import { slowRequestLine } from '../../src/features/scoreboard/parent/slow-requests.js'
import { blockedLogLine } from '../../src/parent/reporting/log-lines.js'

t.test('log line for a blocked kid: includes its request and its activity', async (t) => {
  const effect = { type: 'blocked', kid: 3, lasted: 30_004 } as const
  const kid = { pid: 7, age: 90_000, wasUp: true, held: 1, label: 'GET /report', was: 'asleep' }
  const text =
    'kid 3 is blocked: its event loop has not run for 30 s, at: GET /report; it was asleep'
  const fields = { kid: 3, kidPid: 7, lasted: 30_004, held: 1, label: 'GET /report' }
  t.strictSame(blockedLogLine(effect, kid), ['warn', fields, text])
  t.match(blockedLogLine(effect, { ...kid, label: '', was: '' })[2], /for 30 s$/)
})

t.test(
  'log line for a slow request: includes its queue time only if that is noticeable',
  async (t) => {
    const request = { kid: 3, text: 'GET /a', lasted: 2_000, hasEnded: false }
    const messageFor = (waited: number) => slowRequestLine({ ...request, waited }, 0, undefined)[2]
    t.equal(messageFor(8), 'kid 3 has served GET /a for 2.0 s; it waits, the event loop is free')
    t.match(messageFor(60), 'for 2.0 s, after it had waited for 0.1 s; it waits')
    const [, , ended] = slowRequestLine({ ...request, waited: 0, hasEnded: true }, 0, undefined)
    t.equal(ended, 'kid 3 has served GET /a for 2.0 s, and has answered it')
  },
)
