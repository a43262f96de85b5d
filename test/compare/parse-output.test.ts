/** Tests the parsing of wrk and ab output. */

import t from 'tap'
import { parseAbOutput, parseWrkOutput } from './clients.js'

t.test(
  'benchmarks: wrk and ab output is parsed, and all kinds of failures are summed',
  async (t) => {
    const errors = '  Socket errors: connect 1, read 2, write 3, timeout 4\n'
    const output = `${errors}  Non-2xx or 3xx responses: 5\nRequests/sec:  123.50\n`
    t.strictSame(parseWrkOutput(output), { perSecond: 123.5, failed: 15 })
    t.strictSame(parseWrkOutput('Requests/sec:  7.00\n'), { perSecond: 7, failed: 0 })
    const abOutput = [
      'Failed requests:        3',
      '   (Connect: 0, Receive: 1, Length: 2, Exceptions: 0)',
      'Non-2xx responses:      4',
      'Requests per second:    99.50 [#/sec] (mean)',
    ]
    t.strictSame(parseAbOutput(abOutput.join('\n')), { perSecond: 99.5, failed: 7 })
    t.throws(() => parseWrkOutput('nothing'), /^no /)
  },
)
