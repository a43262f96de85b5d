/**
 * Responses that an SCGI handler returns: their formatting, their validation, and the cleanup of
 * their streams.
 */

import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { brotliCompressSync, gzipSync } from 'node:zlib'
import {
  type CgiHeaderPairs,
  type CgiLike,
  type CgiResponse,
  produceCgiLike,
  scgi,
} from 'preforkd/scgi'
import t, { type Test } from 'tap'
import { formatCgiHeader } from '../../../../../src/features/serving/scgi/cgi-response.js'
import { request } from '../../../../support/clients/scgi-requests.js'
import { withTimeout } from '../../../../support/harness/processes.js'
import { ScgiTestServer } from './test-server.js'

const status500Line = 'Status: 500 Internal Server Error\r\n'

/** Serves one request with `respond`, and returns the client's text and the log. */
async function serveOnce(t: Test, respond: CgiLike) {
  const testServer = await ScgiTestServer.start(t, scgi(produceCgiLike(respond)))
  const { text } = await testServer.ask(request('body', { REQUEST_URI: '/a' }))
  return { text, log: testServer.log }
}

t.test('formatCgiHeader: formats the status and headers as lines', async (t) => {
  t.equal(formatCgiHeader(200, {}), 'Status: 200 OK\r\n\r\n')
  t.equal(formatCgiHeader(299, {}), 'Status: 299 Unknown\r\n\r\n')
  t.equal(formatCgiHeader('404 Nowhere', {}), 'Status: 404 Nowhere\r\n\r\n')
  t.equal(
    formatCgiHeader(302, {
      Location: '/b',
      'Set-Cookie': ['a=1', 'b=2'],
      'X-Number': 7,
      'X-None': undefined,
      'X-Bytes': 'caf\u00e9\t~',
    }),
    [
      'Status: 302 Found',
      'Location: /b',
      'Set-Cookie: a=1',
      'Set-Cookie: b=2',
      'X-Number: 7',
      'X-Bytes: caf\u00e9\t~',
      '\r\n',
    ].join('\r\n'),
  )
})

t.test('formatCgiHeader: no name, value or status can inject a line', async (t) => {
  // U+010A and U+0100 would become a line feed and a NUL in latin1.
  const invalidChars = ['\n', '\r', '\0', '\x7f', '\x1b', '\u010a', '\u0100', '\ud83d\ude00']
  for (const invalidChar of invalidChars) {
    const value = `a${invalidChar}Set-Cookie: evil=1`
    const quotedValue = JSON.stringify(value)
    t.throws(
      () => formatCgiHeader(200, { A: value }),
      /^invalid value for response header A$/,
      quotedValue,
    )
    t.throws(() => formatCgiHeader(200, { A: ['good', value] }), /^invalid value/, quotedValue)
    t.throws(
      () => formatCgiHeader(200, { [value]: '' }),
      /^invalid response header name/,
      quotedValue,
    )
    t.throws(
      () => formatCgiHeader(`200 ${value}`, {}),
      /^the response status must look like/,
      quotedValue,
    )
  }
  for (const name of ['', ' ', 'A:', 'A B', '(A)', '\u00e9']) {
    t.throws(
      () => formatCgiHeader(200, { [name]: '' }),
      /^invalid response header name/,
      JSON.stringify(name),
    )
  }
  for (const value of [{}, null, Symbol('x'), true, [[]]]) {
    t.throws(() => formatCgiHeader(200, { A: value as never }), TypeError, String(typeof value))
  }
  for (const status of [0, 99, 100, 600, 200.5, Number.NaN, '', 'OK', '2000', null]) {
    t.throws(
      () => formatCgiHeader(status as number, {}),
      /^the response status must/,
      String(status),
    )
  }
  t.throws(() => formatCgiHeader(200, { status: '404' }), /with status, not with a header/)
})

const stream = async function* () {
  yield 'one, '
  yield Buffer.from('two')
}

for (const [title, response, expected] of [
  ['nothing', {}, 'Status: 200 OK\r\n\r\n'],
  ['a redirect', { headers: { location: '/a' } }, 'Status: 302 Found\r\nlocation: /a\r\n\r\n'],
  ['no redirect', { headers: { Location: undefined } }, 'Status: 200 OK\r\n\r\n'],
  [
    'a string',
    { body: 'caf\u00e9' },
    'Status: 200 OK\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 5\r\n\r\ncaf\u00c3\u00a9',
  ],
  [
    'bytes',
    { body: new Uint8Array([65, 66]) },
    'Status: 200 OK\r\nContent-Type: application/octet-stream\r\nContent-Length: 2\r\n\r\nAB',
  ],
  [
    'its own type and length',
    { body: 'AB', headers: { 'content-type': 'text/x', 'CONTENT-LENGTH': '2' } },
    'Status: 200 OK\r\ncontent-type: text/x\r\nCONTENT-LENGTH: 2\r\n\r\nAB',
  ],
  [
    'a generator',
    { status: 201, headers: { 'Content-Type': 'text/x' }, body: stream() },
    'Status: 201 Created\r\nContent-Type: text/x\r\n\r\none, two',
  ],
  [
    'a stream',
    { headers: { 'Content-Type': 'text/x' }, body: Readable.from(['a', 'b']) },
    'Status: 200 OK\r\nContent-Type: text/x\r\n\r\nab',
  ],
  [
    'an empty stream',
    { headers: { 'Content-Type': 'text/x' }, body: Readable.from([]) },
    'Status: 200 OK\r\nContent-Type: text/x\r\n\r\n',
  ],
] as [string, CgiResponse, string][]) {
  t.test(`CGI response: ${title}`, async (t) => {
    const { text, log } = await serveOnce(t, async () => response)
    t.equal(text, expected)
    t.strictSame(log, [])
  })
}

t.test(
  'CGI response: the function gets parameters and body, and may return synchronously',
  async (t) => {
    const { text } = await serveOnce(t, async (env, body, kid) => {
      let content = ''
      for await (const piece of body) content += piece
      return { body: `${kid.number} ${env.REQUEST_URI} ${content}` }
    })
    t.match(text, /\r\n\r\n1 \/a body$/)
    t.match(await serveOnce(t, () => ({ body: 'now' })), { text: /\r\n\r\nnow$/ })
    t.match(await serveOnce(t, (_env, body) => ({ body })), { text: /\r\n\r\nbody$/ })
  },
)

t.test(
  'CGI response: an invalid return value gets a 500 and is logged, before anything is sent',
  async (t) => {
    const openMissingFile = () =>
      createReadStream(fileURLToPath(new URL('./missing', import.meta.url)))
    const cases: [CgiLike, RegExp][] = [
      [() => ({ headers: { A: '\n' }, body: 'x' }), /^invalid value for response header A/],
      [
        () => ({ headers: { A: '\n' }, body: openMissingFile() }),
        /^invalid value for response header A/,
      ],
      [() => ({ body: openMissingFile() }), /ENOENT/],
      [() => ({ body: 7 as never }), /^the response body must be/],
      [() => ({ body: { a: 1 } as never }), /^the response body must be/],
      [() => undefined as never, /undefined/],
      [
        () => {
          throw new Error('broken')
        },
        /^broken$/,
      ],
    ]
    for (const [respond, message] of cases) {
      const { text, log } = await serveOnce(t, respond)
      t.equal(text.slice(0, status500Line.length), status500Line)
      t.match(log, [{ level: 50, err: { message } }])
    }
  },
)

t.test(
  'CGI response: a body stream is destroyed when the client disconnects, even while it is idle',
  async (t) => {
    const silentStream = new Readable({ read() {} })
    silentStream.push('first')
    const testServer = await ScgiTestServer.start(
      t,
      scgi(produceCgiLike(() => ({ body: silentStream }))),
      'tcp',
    )
    const client = testServer.client()
    client.socket.write(request())
    await client.waitForText('first')
    const closed = once(silentStream, 'close')
    client.socket.resetAndDestroy()
    await withTimeout(closed, 'the stream to be destroyed')
    await withTimeout(Promise.all(testServer.complete), 'the connection to be complete')
  },
)

t.test(
  'CGI response: the headers of a fetch() result describe the body that is sent',
  async (t) => {
    const bodies: Record<string, Buffer> = {
      gzip: gzipSync('hello'),
      'GZIP, br': brotliCompressSync(gzipSync('hello')),
      'gzip, unknown': gzipSync('hello'),
      // Only newer versions of Node.js decode it.
      zstd: Buffer.from('28b52ffd200529000068656c6c6f', 'hex'),
    }
    const upstream = createServer(({ headers: { coding } }, response) => {
      if (coding === undefined) response.write('chunked')
      else response.setHeader('Content-Encoding', coding)
      response.end(bodies[String(coding)])
    }).listen(0, '127.0.0.1')
    t.teardown(() => upstream.close().closeAllConnections())
    await once(upstream, 'listening')
    const url = `http://127.0.0.1:${(upstream.address() as AddressInfo).port}`
    for (const [coding, encoded] of Object.entries(bodies)) {
      const { text } = await serveOnce(t, () => fetch(url, { headers: { coding } }))
      const expected = text.endsWith('\r\n\r\nhello')
        ? null
        : [`content-encoding: ${coding}`, `content-length: ${encoded.length}`]
      t.strictSame(text.match(/^content-(encoding|length).*/gm), expected, coding)
    }
    t.notMatch((await serveOnce(t, () => fetch(url))).text, /transfer-encoding/)
    const own = new Response(gzipSync('hello'), { headers: { 'Content-Encoding': 'gzip' } })
    t.match((await serveOnce(t, () => own)).text, /content-encoding: gzip/)
  },
)

t.test('CGI response: the type of its headers can be indexed by name', async (t) => {
  const readType = (response: CgiResponse) => response.headers?.['Content-Type']
  const pairs: CgiHeaderPairs = [['A', 'b']]
  for (const response of [{ headers: pairs }, { headers: [['A', 1]] }] satisfies CgiResponse[])
    t.equal(readType(response), undefined, 'pairs still compile')
  t.equal(readType({ headers: { 'Content-Type': 'a' } }), 'a')
})
