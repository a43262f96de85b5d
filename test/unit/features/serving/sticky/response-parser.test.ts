/** The parser for responses in a tunnel. */

import t from 'tap'
import { ResponseParser } from '../../../../../src/features/serving/sticky/kid/response-parser.js'
import fc from '../../../../support/harness/fast-check.js'
import { damaged, fuzzRuns } from '../../../../support/harness/hostile-input.js'

/** Parses the parts, then EOF, and returns the events as text. */
function parse(parts: readonly string[], isHeadRequest = false): string {
  let events = ''
  const record = (text: string) => {
    events += text
  }
  const parser = new ResponseParser(
    {
      onAck: () => record('<ack>'),
      onInterimResponse: (status) => record(`<${status}>`),
      onHead: ({ status, text, closesConnection }) =>
        record(`<${status}${closesConnection ? ' last' : ''}>${text}|`),
      onBody: (chunk) => record(chunk.toString('latin1')),
      onEnd: () => record('<end>'),
    },
    isHeadRequest,
  )
  for (const part of parts) parser.feed(Buffer.from(part, 'latin1'))
  parser.end()
  return events
}

const ok = 'HTTP/1.1 200 OK\r\n'
const chunked = `${ok}Transfer-Encoding: chunked\r\n\r\n`

t.test('ResponseParser: gives the same events wherever the data is split', async (t) => {
  // `@` stands for the response without the acknowledgement, with `|` after its head.
  const rows: [response: string, events: string, isHeadRequest?: true][] = [
    [`\x06${ok}Content-Length: 2\r\n\r\n\x06\xff`, '<ack><200>@<end>'],
    [`${ok}Content-Length: 0\r\nConnection: keep-alive\r\n\r\n`, '<200>@<end>'],
    [`${ok}Content-Length: 0\r\nConnection: close\r\n\r\n`, '<200 last>@<end>'],
    [`${ok}Content-Length: 9\r\n\r\n`, '<200>@<end>', true],
    [
      'HTTP/1.1 100 Continue\r\n\r\n\x06HTTP/1.1 304 \r\nA: \r\n\r\n',
      '<100><ack><304>HTTP/1.1 304 \r\nA: \r\n\r\n|<end>',
    ],
    [`${chunked}a\r\n0\r\n\r\n56789\r\n1\r\nx\r\n0\r\nA: b\r\n\r\n`, '<200>@<end>'],
    [`${ok}\r\nuntil EOF`, '<200 last>@<end>'],
    [`\x02${ok}\r\n2\r\nab\r\n1\r\nc\r\n0\r\nA: b\r\n\r\n`, `<200 last>${ok}\r\n|abc<end>`],
    [`\x02${ok}\r\n3\r\ncut\r\n`, `<200 last>${ok}\r\n|cut`],
    [`${ok}Content-Length: 9\r\n\r\ncut`, '<200>@'],
    [`${chunked}3\r\ncut\r\n`, '<200>@'],
  ]
  for (const [response, events, isHeadRequest] of rows) {
    const marked = response.slice(response.indexOf('HTTP')).replace('\r\n\r\n', '$&|')
    const expected = events.replace('@', marked)
    const splits = [...response].map((_, at) => [response.slice(0, at), response.slice(at)])
    const results = [...splits, [...response]].map((parts) => parse(parts, isHeadRequest))
    t.strictSame([...new Set(results)], [expected], JSON.stringify(response))
  }
})

t.test('ResponseParser: throws for data that is not a valid HTTP response', async (t) => {
  t.throws(() => parse(['hello\r\n\r\n']), /no status line/)
  t.throws(() => parse([`${ok}hello\r\n\r\n`]), /no name/)
  t.throws(() => parse([`${chunked}xyz\r\n`]), /not a number/)
  t.throws(() => parse([`${ok}Content-Length: 1\r\n\r\nab`]), /data follows/)
  t.throws(() => parse([ok, 'x'.repeat(2_000_000)]), /too long/)
})

t.test('ResponseParser: hostile bytes give the same events or error for any split', async () => {
  const responses = fc.constantFrom(
    `\x06${ok}Content-Length: 2\r\nConnection: close\r\n\r\nab`,
    `HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n\x06${ok}A: b\r\n\r\nuntil EOF`,
    `\x06${chunked}2\r\nab\r\n1;x=y\r\nc\r\n0\r\nA: b\r\n\r\n`,
  )
  const parseOrReject = (parts: string[]) => {
    try {
      return parse(parts)
    } catch (error) {
      // The parser rejects input with a plain Error. Any other class is a bug.
      if ((error as Error).name !== 'Error') throw error
      return (error as Error).message
    }
  }
  fc.assert(
    fc.property(damaged(responses.map((text) => Buffer.from(text))), fc.nat(100), (bytes, at) => {
      const text = bytes.toString('latin1')
      return parseOrReject([text]) === parseOrReject([text.slice(0, at), text.slice(at)])
    }),
    { numRuns: fuzzRuns },
  )
})
