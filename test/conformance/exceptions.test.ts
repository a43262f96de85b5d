/** Tests which differences between plain Node.js and preforkd count as intentional. */

import t from 'tap'
import { explainDifference } from './exceptions.js'
import type { ProbeResponse } from './send.js'

t.test(
  "conformance exceptions: cover preforkd's intentional 400 responses and nothing else",
  async (t) => {
    const served: ProbeResponse = { text: 'HTTP/1.1 200 OK\r\n\r\nserved', end: 'open' }
    const refused: ProbeResponse = { text: 'HTTP/1.1 400 Bad Request\r\n\r\n', end: 'closed' }
    const explained = (text: string, ours = refused) => {
      const probe = { source: 'here', name: 'made up', parts: [Buffer.from(text, 'latin1')] }
      return explainDifference(probe, served, ours)?.name
    }
    t.equal(explained('GET / HTTP/1.1\r\nHost: a\r\nhost: b\r\n\r\n'), 'two Host headers')
    t.equal(explained('GET /\r\n\r\n'), 'HTTP/0.9')
    t.equal(explained('GET / HTTP/0.9\r\n\r\n'), 'HTTP/0.9')
    t.equal(explained('\r\nGET /\r\n\r\n'), 'HTTP/0.9', 'after an empty line')
    t.equal(explained('GET / HTTP/1.1\r\nHost: a\r\n\r\n'), undefined)
    t.equal(
      explained(`${'GET / HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(2)}`),
      undefined,
      'two requests with one Host header each',
    )
    const both = { ...refused, text: served.text + refused.text }
    t.equal(explained('GET /\r\n\r\n', both), 'HTTP/0.9', 'rejected after an earlier response')
    const silent = { ...refused, text: served.text }
    t.equal(
      explained('GET /\r\n\r\n', silent),
      'HTTP/0.9',
      'closed silently after an earlier response',
    )
    t.equal(
      explained('GET /\r\n\r\n', { ...refused, text: '' }),
      undefined,
      'closed without any response',
    )
    t.equal(explained('GET /\r\n\r\n', { ...refused, end: 'open' }), undefined)
    t.equal(explained('GET /\r\n\r\n', { ...refused, text: `else${refused.text}` }), undefined)
    t.equal(explained('GET /\r\n\r\n', { ...refused, text: refused.text + served.text }), undefined)
  },
)
