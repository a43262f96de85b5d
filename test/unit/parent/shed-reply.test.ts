/** Tests the reply to a shed connection, depending on its first bytes. */

import { test } from 'tap'
import { chooseShedReply, maxFirstBytes } from '../../../src/parent/loop/shed-reply.js'

const httpReply =
  'HTTP/1.1 503 Service Unavailable\r\nRetry-After: 1\r\nContent-Length: 0\r\nConnection: close\r\n\r\n'
const scgiReply = 'Status: 503 Service Unavailable\r\nRetry-After: 1\r\nContent-Length: 0\r\n\r\n'

const firstBytes: readonly (readonly [what: string, sent: string, reply: string])[] = [
  ['GET', 'GET /a?b=c HTTP/1.1\r\n', httpReply],
  ['HTTP/1.0 with a bare LF', 'HEAD / HTTP/1.0\n', httpReply],
  ['a method with a hyphen', 'M-SEARCH * HTTP/1.1\r\n', httpReply],
  ['a long URL', `GET /${'x'.repeat(1_019)}`, httpReply],
  ['SCGI', '70:CONTENT_LENGTH\0', scgiReply],
  ['another netstring', '5:h', ''],
  ['TLS', '\x16', ''],
  ['HTTP/2', 'PRI * HTTP/2.0\r\n', ''],
  ['SMTP', 'EHLO localhost\r\n', ''],
  ['Redis', '*', ''],
]
const proxyHeaders = {
  'no PROXY header': '',
  'PROXY version 1': 'PROXY TCP4 127.0.0.1 127.0.0.1 1 2\r\n',
  'PROXY version 2': `\r\n\r\n\0\r\nQUIT\n\x21\x11\x01\x02${'\n'.repeat(258)}`,
}

void test("overloadReply 'http': the reply is chosen as soon as enough bytes have arrived, and no sooner", async (t) => {
  for (const [name, header] of Object.entries(proxyHeaders)) {
    for (const [what, sent, reply] of firstBytes) {
      const fullText = header + sent
      const firstReplyIndex = [...fullText].findIndex(
        (_, at) => chooseShedReply('http', fullText.slice(0, at)) !== undefined,
      )
      t.strictSame(
        [
          firstReplyIndex,
          chooseShedReply('http', fullText),
          chooseShedReply('http', `${fullText}more\r\n`),
        ],
        [-1, reply, reply],
        `${what}, ${name}`,
      )
    }
  }
})

void test("overloadReply 'http': a client that never completes a request line gets no reply", async (t) => {
  for (const start of ['', 'PROXY ', '\r\n\r\n\0\r\nQUIT\n\x21\x11\xff\xff']) {
    t.equal(chooseShedReply('http', start + 'A'.repeat(maxFirstBytes)), '', JSON.stringify(start))
  }
})

void test('overloadReply: any other text is sent immediately, whatever the protocol', async (t) => {
  t.strictSame(
    [chooseShedReply('busy\n', ''), chooseShedReply('busy\n', '\x16')],
    ['busy\n', 'busy\n'],
  )
})

void test("overloadReply 'http': gives up at exactly maxFirstBytes, and a long word is not HTTP", async (t) => {
  t.equal(chooseShedReply('http', 'A'.repeat(maxFirstBytes - 1)), undefined)
  t.equal(chooseShedReply('http', 'A'.repeat(maxFirstBytes)), '')
})
