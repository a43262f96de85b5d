/** The SCGI response stream, and whether a failure is attributed to the client. */

import { once } from 'node:events'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import t from 'tap'
import { Response } from '../../../../../src/features/serving/scgi/response.js'
import { withTimeout } from '../../../../support/harness/processes.js'

function createResponse(socket: Socket): Response {
  return new Response(socket, Number.POSITIVE_INFINITY, {} as never, () => {})
}

/** A socket whose writes fail. It emits its own error only after the write callback has run. */
function failingSocket(): Socket {
  const socket = new Duplex({
    read() {},
    write: (_chunk, _encoding, done) => done(new Error('write EPIPE')),
  })
  return socket.on('error', () => {}) as Socket
}

t.test(
  "SCGI response: a failed write gives ERR_SCGI_CLIENT_GONE, even before the socket's error",
  async (t) => {
    for (const isCorked of [false, true]) {
      const response = createResponse(failingSocket())
      const closed = once(response, 'close')
      if (isCorked) response.cork()
      response.write('a')
      response.write('b')
      if (isCorked) response.uncork()
      await withTimeout(
        closed.catch(() => {}),
        'the stream to close',
      )
      t.match(response.errored, {
        code: 'ERR_SCGI_CLIENT_GONE',
        message: 'the connection closed before the response was complete: write EPIPE',
      })
    }
  },
)

t.test('SCGI response: being destroyed by its handler is not a client error', async (t) => {
  const socket = new Duplex({ read() {}, write() {} }) as Socket
  const response = createResponse(socket)
  response.write('a')
  response.destroy()
  await withTimeout(once(socket, 'close'), 'the socket to close')
  t.equal(response.errored, null)
})

t.test('SCGI response: fails immediately on a socket that has already closed', async (t) => {
  const socket = failingSocket()
  socket.destroy()
  await withTimeout(once(socket, 'close'), 'the socket to close')
  const response = createResponse(socket)
  t.ok(response.destroyed)
  t.match(response.errored, { code: 'ERR_SCGI_CLIENT_GONE' })
})
