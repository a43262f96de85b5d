/** What the headers of a request say about its validity, its body and its Upgrade. */

import type { IncomingMessage } from 'node:http'
import { test } from 'tap'
import {
  isRequestComplete,
  isSafeMethod,
  removeUpgradeHeaders,
  validateRequestHead,
} from '../../../../../src/features/serving/http/request-headers.js'

const requestWith = (rawHeaders: string[], more = {}) =>
  ({ httpVersionMajor: 1, complete: false, rawHeaders, ...more }) as IncomingMessage

test('validateRequestHead: rejects a second Host, and nothing else', async (t) => {
  t.equal(validateRequestHead(requestWith(['Host', 'host', 'From', 'a', 'Date', 'b'])), undefined)
  const twoHosts = requestWith(['Host', 'a', 'hOST', 'a'])
  t.has(validateRequestHead(twoHosts), { code: 'HPE_UNEXPECTED_HEADER', bytesParsed: 0 })
  const ancient = requestWith([], { httpVersionMajor: 0 })
  t.equal(validateRequestHead(ancient), undefined, 'HTTP/0.9')
})

test('isRequestComplete: is false only while a body announced by the headers is incomplete', async (t) => {
  const rows: [rawHeaders: string[], isComplete: boolean][] = [
    [[], true],
    [['Content-Length', '0'], true],
    [['Accept-Charset', 'a', 'If-Modified-Since', 'b'], true],
    [['Host', 'a', 'CONTENT-LENGTH', '1'], false],
    [['Transfer-Encoding', 'chunked'], false],
  ]
  for (const [rawHeaders, isComplete] of rows) {
    t.equal(isRequestComplete(requestWith(rawHeaders)), isComplete, rawHeaders.join())
    t.equal(isRequestComplete(requestWith(rawHeaders, { complete: true })), true)
  }
})

test('isSafeMethod: GET, HEAD and OPTIONS have no side effects', async (t) => {
  const methods = ['GET', 'POST', 'HEAD', 'PUT', 'OPTIONS', 'DELETE', undefined]
  t.strictSame(methods.filter(isSafeMethod), ['GET', 'HEAD', 'OPTIONS'])
})

test('removeUpgradeHeaders: keeps other Connection tokens in headers, rawHeaders and headersDistinct', async (t) => {
  for (const kept of [[], ['close']]) {
    const connection = ['Upgrade', ...kept, 'HTTP2-Settings'].join(', ')
    const headers = { upgrade: 'h2c', 'http2-settings': 'a', connection }
    const entries = Object.entries(headers)
    const headersDistinct = Object.fromEntries(entries.map(([name, value]) => [name, [value]]))
    const request = requestWith(entries.flat(), { headers, headersDistinct })
    removeUpgradeHeaders(request)
    t.strictSame(
      [request.rawHeaders, request.headers, request.headersDistinct],
      kept.length === 0
        ? [[], {}, {}]
        : [['connection', 'close'], { connection: 'close' }, { connection: kept }],
    )
  }
})
