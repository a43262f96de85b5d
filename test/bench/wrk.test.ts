/** Tests the parsing of wrk's output. */

import t from 'tap'
import { parseWrkOutput } from './wrk.js'

t.test('benchmarks: wrk output is parsed, and all kinds of failures are summed', async (t) => {
  const total = '  247 requests in 2.00s, 31.12KB read\n'
  const rate = 'Requests/sec:  123.50\n'
  const errors = '  Socket errors: connect 1, read 2, write 3, timeout 4\n'
  const badStatuses = '  Non-2xx or 3xx responses: 5\n'
  t.strictSame(parseWrkOutput(total + errors + badStatuses + rate), {
    requests: 247,
    perSecond: 123.5,
    failed: 15,
  })
  t.strictSame(parseWrkOutput(total + rate), { requests: 247, perSecond: 123.5, failed: 0 })
  t.throws(() => parseWrkOutput('nothing'), /^no /)
})
