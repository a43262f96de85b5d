/**
 * Access log lines: whatever a client sends becomes one line of printable ASCII that fits into an
 * atomic pipe write.
 */

import { test } from 'tap'
import {
  type CompletedRequest,
  formatAccessLine,
} from '../../../../../src/features/monitoring/access-log/access-lines.js'
import { parseCgiStatus } from '../../../../../src/features/serving/scgi/handler.js'
import fc from '../../../../support/harness/fast-check.js'

const timing = { startedAt: 0, durationMs: 1.5 }
const plainRequest: CompletedRequest = {
  address: '192.0.2.1',
  method: 'GET',
  url: '/',
  protocol: 'HTTP/1.1',
  referer: undefined,
  userAgent: 'a',
  status: 200,
  bytesSent: 5,
  kid: 3,
  requestNumber: 2,
  queuedMs: 7,
}

test('access log: any client input yields exactly one printable line', async (t) => {
  const text = fc.oneof(
    fc.string({ unit: 'binary', maxLength: 9_000 }),
    fc.nat(9_000).map((length) => '\xff'.repeat(length)),
  )
  const texts = fc.record({
    method: text,
    url: text,
    referer: text,
    userAgent: text,
    address: text,
  })
  fc.assert(
    fc.property(texts, fc.constantFrom('combined', 'json'), (overrides, format) => {
      const line = formatAccessLine({ ...plainRequest, ...overrides }, timing, format)
      if (format === 'json') JSON.parse(line)
      return /^[ -~]{20,4095}\n$/.test(line)
    }),
    { numRuns: 200 },
  )
  t.pass()
})

test('access log: the JSON format has every field', async (t) => {
  t.strictSame(JSON.parse(formatAccessLine({ ...plainRequest, url: '/é' }, timing, 'json')), {
    time: '1970-01-01T00:00:00.000Z',
    address: '192.0.2.1',
    method: 'GET',
    url: '/é',
    protocol: 'HTTP/1.1',
    userAgent: 'a',
    duration: 1.5,
    waited: 7,
    status: 200,
    bytes: 5,
    kid: 3,
    request: 2,
  })
})

test('access log: the status is parsed from a CGI response', async (t) => {
  for (const [text, status] of [
    ['', 499],
    ['Status: 404 Not Found\r\n\r\nStatus: 200', 404],
    ['Content-Type: text/plain\n\nStatus: 404', 200],
    ['content-type: a/b\r\nstatus:503\r\n\r\n', 503],
    ['HTTP/1.1 201 Created\r\n\r\n', 201],
    ['Location: /\r\n\r\n', 302],
  ] as const) {
    t.equal(parseCgiStatus(text), status, text)
  }
})
