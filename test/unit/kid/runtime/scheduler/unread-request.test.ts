/** Which unread input of an abandoned connection is known to hold no write. */

import { test } from 'tap'
import {
  maxPeekBytes,
  mayContainWrite,
} from '../../../../../src/kid/runtime/scheduler/unread-request.js'

const http = (method: string, path = '/') => `${method} ${path} HTTP/1.1\r\nHost: a\r\n\r\n`
const scgi = (method: string) =>
  `99:${['CONTENT_LENGTH', 0, 'SCGI', 1, 'REQUEST_METHOD', method, ''].join('\0')},`
const proxyV1 = 'PROXY TCP4 192.0.2.7 192.0.2.1 40000 80\r\n'
const proxyV2 = `\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c${'\x01'.repeat(12)}`

test('mayContainWrite: only no input, or nothing but reads, is free of writes', async (t) => {
  const table: [string, string, boolean][] = [
    ['a health check that sends nothing', '', false],
    ['pipelined reads', http('GET') + http('HEAD') + http('OPTIONS'), false],
    ['a GET after a PROXY line', proxyV1 + http('GET'), false],
    ['a GET after a binary PROXY header', proxyV2 + http('GET'), false],
    ['an SCGI GET', scgi('GET'), false],
    ['a POST', http('POST'), true],
    ['a rare method', http('MKCOL'), true],
    ['a POST after a PROXY line', proxyV1 + http('POST'), true],
    ['a POST behind a GET', http('GET') + http('POST'), true],
    ['a POST whose body is a GET', http('POST') + http('GET'), true],
    ['more than was looked at', http('GET', '/'.repeat(maxPeekBytes)), true],
    ['an SCGI DELETE', scgi('DELETE'), true],
    ['SCGI without a method', '24:CONTENT_LENGTH\x000\0SCGI\x001\0,', true],
    ['HTTP/2', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', true],
  ]
  for (const [title, input, expected] of table) t.equal(mayContainWrite(input), expected, title)
})
