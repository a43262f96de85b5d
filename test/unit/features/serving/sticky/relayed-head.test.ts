/** The head of a relayed request is parsed twice: by the kid that accepted it, and by the owner. */

import assert from 'node:assert/strict'
import { createServer, type IncomingMessage } from 'node:http'
import { Duplex } from 'node:stream'
import t from 'tap'
import { serializeHead } from '../../../../../src/features/serving/http/request-headers.js'
import fc from '../../../../support/harness/fast-check.js'
import { damaged, fuzzRuns } from '../../../../support/harness/hostile-input.js'

const server = createServer()
server.on('request', (request) => request.socket.emit('parsed', request))
server.on('clientError', (_, socket) => socket.destroy())

/** The first request in the bytes, as Node.js parses it; undefined if there is none. */
function parse(bytes: Buffer): Promise<IncomingMessage | undefined> {
  const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() })
  return new Promise<IncomingMessage | undefined>((resolve) => {
    socket.on('parsed', resolve).on('close', () => resolve(undefined))
    server.emit('connection', socket)
    socket.push(bytes)
    socket.push(null)
  }).finally(() => socket.destroy())
}

t.test('relayed request: hostile bytes cannot forge or change a line of its head', async (t) => {
  const heads = fc.constantFrom(
    'GET /socket.io/?EIO=4&sid=abc HTTP/1.1\r\nHost: a\r\nCookie: id=1; b=2\r\nA:\r\n\r\n',
    'POST /mcp HTTP/1.1\r\nHost: a\r\nMcp-Session-Id: abcdefgh\r\nContent-Length: 0\r\n\r\n',
  )
  const partsOf = (request?: IncomingMessage) => [
    request?.method,
    request?.url,
    request?.rawHeaders,
  ]
  let parsedCount = 0
  await fc.assert(
    fc.asyncProperty(damaged(heads.map((text) => Buffer.from(text))), async (bytes) => {
      const request = await parse(bytes)
      if (request === undefined) return
      parsedCount++
      const relayed = await parse(Buffer.from(serializeHead(request, request.rawHeaders), 'latin1'))
      assert.deepEqual(partsOf(relayed), partsOf(request))
    }),
    { numRuns: fuzzRuns },
  )
  t.ok(parsedCount > fuzzRuns / 10, 'enough of the inputs were requests')
})
