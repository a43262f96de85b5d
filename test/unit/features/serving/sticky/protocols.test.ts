/** How sessions are recognized in requests and responses. */

import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { brotliCompressSync, deflateSync, gzipSync } from 'node:zlib'
import { test } from 'tap'
import type { RequestHead } from '../../../../../src/features/serving/http/response-kind.js'
import {
  findSessions,
  isLongPollOrStream,
  isSessionless,
  mayOpenSession,
} from '../../../../../src/features/serving/sticky/kid/protocols.js'
import { watchResponse } from '../../../../../src/features/serving/sticky/kid/response-watch.js'
import { stickyOptionDefinitions } from '../../../../../src/options/definitions/sticky.js'

test('findSessions: finds the ids of each protocol, and no others', async (t) => {
  const rows: [url: string, headers: RequestHead['headers'], sessions: string[]][] = [
    ['/', {}, []],
    ['/?EIO=4&transport=polling', {}, []],
    ['/x/?EIO=4&transport=polling&sid=a-_1&t=2', {}, ['Socket.IO a-_1']],
    ['/?sid=a%2Fb&EIO=3', {}, ['Socket.IO a/b']],
    ['/?EIO=4&sid=%zz', {}, ['Socket.IO %zz']],
    ['/?sid=a', {}, []],
    ['/?EIO=4&xsid=a&sid=', {}, []],
    ['/messages?sessionId=a', {}, ['MCP over SSE a']],
    ['/', { 'mcp-session-id': 'a' }, ['MCP a']],
    ['/', { 'mcp-session-id': '' }, []],
    ['/', { cookie: 'xconnect.sid=a; connect.sid=s%3Ab=; connect.sid=c' }, ['cookie s%3Ab=']],
    ['/', { cookie: 'Connect.sid=a; connect.sid' }, []],
    ['/?EIO=4&sid=a', { cookie: 'connect.sid=b' }, ['Socket.IO a', 'cookie b']],
  ]
  for (const [url, headers, expected] of rows) {
    const sessions = findSessions({ url, headers }, 'connect.sid')
    const found = sessions.map(({ protocol, id }) => `${protocol} ${id}`)
    t.strictSame(found, expected, `${url} ${JSON.stringify(headers)}`)
  }
  t.strictSame(findSessions({ url: '/', headers: { cookie: 'connect.sid=a' } }, undefined), [])
})

test('isSessionless: is true only for requests that the full rules would leave alone', async (t) => {
  const urls = [
    '/',
    '/sse',
    '/?a=1',
    '/?EIO=4',
    '/?EIO=4&sid=a',
    '/messages?sessionId=a',
    '/?a=1&EIO=4',
    '/?a=1&sessionId=a',
  ]
  const headerLists = [
    [],
    ['ACCEPT', 'text/event-stream'],
    ['Mcp-Session-Id', 'a'],
    ['accept', 'text/event-stream'],
    ['Accept', '*/*'],
    ['Cookie', 'text/event-stream'],
  ]
  const sessionless: string[] = []
  for (const method of ['GET', 'POST', 'DELETE'])
    for (const url of urls)
      for (const rawHeaders of headerLists) {
        const [name = '', value] = rawHeaders
        const request = { method, url, rawHeaders, headers: { [name.toLowerCase()]: value } }
        if (!isSessionless(request as IncomingMessage)) continue
        const title = `${method} ${url} ${rawHeaders}`.trim()
        sessionless.push(title)
        t.strictSame(
          [findSessions(request, undefined), mayOpenSession(request)],
          [[], false],
          title,
        )
      }
  t.strictSame(
    sessionless,
    ['GET /', 'GET /?a=1', 'DELETE /', 'DELETE /?a=1'].flatMap((line) => [
      line,
      `${line} Accept,*/*`,
      `${line} Cookie,text/event-stream`,
    ]),
  )
})

test('watchResponse: finds a new session however the app writes it', async (t) => {
  const post = { method: 'POST', url: '/', headers: {} }
  const get = { method: 'GET', url: '/', headers: {} }
  const handshake = { ...get, url: '/?EIO=4&transport=polling' }
  const listening = { ...get, headers: { accept: 'text/event-stream' } }
  const open = '0{"sid":"a","upgrades":[]}'
  const endpoint = 'event: endpoint\ndata: /m?x=1&sessionId=a\n\n'
  const eventStream = { 'Content-Type': 'text/event-stream; charset=utf-8' }
  const encoded = (name: string, bytes: Buffer) => (response: ServerResponse) => {
    response.writeHead(200, { 'Content-Encoding': name }).write(bytes.subarray(0, 12))
    response.end(bytes.subarray(12))
  }
  const rows: [string, RequestHead, (response: ServerResponse) => unknown, string[]][] = [
    ['setHeader', post, (r) => r.setHeader('MCP-Session-Id', 'a').end(), ['MCP a']],
    ['an object', post, (r) => r.writeHead(200, 'OK', { 'Mcp-Session-Id': 7 }), ['MCP 7']],
    ['a flat list', post, (r) => r.writeHead(200, ['A', 'b', 'mcp-session-id', 'a']), ['MCP a']],
    ['pairs', post, (r) => r.writeHead(200, [['mcp-session-id', 'a']]), ['MCP a']],
    ['no header', post, (r) => r.writeHead(200, 'OK').end(open), []],
    ['Engine.IO', handshake, (r) => r.end(open), ['Socket.IO a']],
    ['JSONP', handshake, (r) => r.end(`___eio[0](${JSON.stringify(open)});`), ['Socket.IO a']],
    ['gzip', handshake, encoded('gzip', gzipSync(open)), ['Socket.IO a']],
    ['deflate', handshake, encoded('deflate', deflateSync(open)), ['Socket.IO a']],
    ['br', handshake, encoded('br', brotliCompressSync(open)), ['Socket.IO a']],
    ['broken gzip', handshake, encoded('gzip', Buffer.alloc(30, 1)), []],
    ['a refused handshake', handshake, (r) => r.end('{"code":4}'), []],
    ['the same body elsewhere', get, (r) => r.end(open), []],
    [
      'SSE',
      { ...get, url: '/sse' },
      (r) => r.writeHead(200, eventStream).write(endpoint),
      ['MCP over SSE a'],
    ],
    [
      'SSE in parts',
      listening,
      (r) => [':\n\n', endpoint.slice(0, -3), 'ab\n\n'].map((part) => r.write(part)),
      ['MCP over SSE ab'],
    ],
    ['other events', listening, (r) => r.write('data: /m?sessionId=a\n\n'), []],
    [
      'cookies',
      get,
      (r) => r.setHeader('Set-Cookie', ['x=1; id=b', 'id=a; Path=/']).end(),
      ['cookie a'],
    ],
    ['a deleted cookie', get, (r) => r.setHeader('Set-Cookie', 'id=; Max-Age=0').end(), []],
  ]
  for (const [name, head, respond, expected] of rows) {
    const response = new ServerResponse(new IncomingMessage(new Socket()))
    const found: string[] = []
    watchResponse(
      response,
      head,
      'id',
      {
        onSession: (_, __, { protocol, id }) => found.push(`${protocol} ${id}`),
        onEventStream() {},
      },
      undefined,
    )
    respond(response)
    t.strictSame(found, expected, name)
    t.ok(response.headersSent, `${name}: the app's call went through`)
  }
})

test('sticky option: accepts auto, off and cookie:NAME, and lists them in the error otherwise', async (t) => {
  const read = (input: unknown) => stickyOptionDefinitions.sticky.kind.parse(input, 'sticky')
  t.strictSame(['AUTO', 'off', false, 'Cookie:Connect.sid'].map(read), [
    'auto',
    'off',
    'off',
    'cookie:Connect.sid',
  ])
  for (const input of ['cookie', 'cookie:', 'cookie:a b', 'ip', 1])
    t.throws(() => read(input), /^sticky must be auto, off or cookie:NAME/, `${input}`)
})

test('watchResponse: searches the first 8 chunks and 2 KiB, and reports a session once', async (t) => {
  const open = '0{"sid":"a"'
  const countSessions = (...chunks: string[]) => {
    let count = 0
    const response = new ServerResponse(new IncomingMessage(new Socket()))
    const observer = { onSession: () => count++, onEventStream() {} }
    watchResponse(response, { method: 'GET', url: '/?EIO=4', headers: {} }, undefined, observer, 0)
    for (const chunk of chunks) response.write(chunk)
    response.end()
    return count
  }
  t.equal(countSessions(open, open), 1)
  t.equal(countSessions(), 0)
  t.strictSame(
    [7, 8].map((n) => countSessions(...' '.repeat(n), open)),
    [1, 0],
  )
  t.strictSame(
    [2_048, 2_049].map((n) => countSessions(' '.repeat(n - open.length), open)),
    [1, 0],
  )
})

test("watchResponse: keeps a middleware's own methods, and sees what they send", async (t) => {
  const response = new ServerResponse(new IncomingMessage(new Socket()))
  const events: string[] = []
  response.writeHead = () => {
    events.push('middleware')
    return response
  }
  const observer = { onSession: () => events.push('session'), onEventStream() {} }
  watchResponse(response, { method: 'POST', headers: {} }, undefined, observer, 0)
  response.writeHead(200, { 'mcp-session-id': 'a' })
  response.writeHead(200, 'OK', { 'mcp-session-id': 'a' })
  t.strictSame(events, ['session', 'middleware', 'session', 'middleware'])
})

test('sticky protocols: detects requests that may open a session, and those that wait for events', async (t) => {
  const events = { accept: 'text/event-stream' }
  const rows: [method: string, url: string, headers: object, mayOpen: boolean, waits: boolean][] = [
    ['GET', '/', {}, false, false],
    ['POST', '/', events, true, false],
    ['GET', '/sse', {}, true, false],
    ['PUT', '/sse', events, false, false],
    ['GET', '/', events, true, true],
    ['GET', '/?EIO=4', {}, true, false],
    ['PUT', '/?EIO=4', {}, false, false],
    ['GET', '/?EIO=4&sid=a', {}, false, true],
    ['GET', '/a&EIO=4', {}, false, false],
  ]
  for (const [method, url, headers, ...expected] of rows) {
    const head = { method, url, headers } as RequestHead
    t.strictSame([mayOpenSession(head), isLongPollOrStream(head)], expected, `${method} ${url}`)
  }
})
