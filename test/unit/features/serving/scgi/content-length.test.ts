/** How many bytes an SCGI response must have to count as complete. */

import { test } from 'tap'
import { promisedCgiBytes } from '../../../../../src/features/serving/scgi/handler.js'

test('promisedCgiBytes: adds the header to the Content-Length, if there must be a body', async (t) => {
  for (const [text, method, status, bytes] of [
    ['Content-Length: 100\r\n\r\nab', 'GET', 200, 123],
    ['A: b\ncontent-length:100\n\nab\n\n', 'GET', 200, 125],
    ['A: b\r\n\r\nContent-Length: 100\r\n\r\n', 'GET', 200, 0],
    ['Content-Length: 100\r\n', 'GET', 200, 0],
    ['Content-Length: 100\r\n\r\n', 'HEAD', 200, 0],
    ['Content-Length: 100\r\n\r\n', 'GET', 304, 0],
    ['X-Sendfile: /file\r\nContent-Length: 100\r\n\r\n', 'GET', 200, 0],
  ] as const)
    t.equal(promisedCgiBytes(text, { method, status }), bytes, JSON.stringify([text, method]))
})
