/** The SCGI response stream, and whether a failure is attributed to the client. */

import { once } from 'node:events'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import t from 'tap'
import { Response } from '../../../src/features/scgi/response.js'
import { withTimeout } from '../../harness/processes.js'

const noTimeout = Number.POSITIVE_INFINITY

/** A socket whose writes fail. It emits its own error only after the write callback has run. */
function failingSocket(): Socket {
  const socket = new Duplex({
    read() {},
    write: (_chunk, _encoding, done) => done(new Error('write EPIPE')),
  })
  return socket.on('error', () => {}) as Socket
}

t.test(
  'SCGI response: a write that fails before the socket does means that the client is gone',
  async (t) => {
    for (const corked of [false, true]) {
      const out = new Response(failingSocket(), noTimeout)
      const closed = once(out, 'close')
      if (corked) out.cork()
      out.write('a')
      out.write('b')
      if (corked) out.uncork()
      await withTimeout(
        closed.catch(() => {}),
        'the stream to close',
      )
      t.match(out.errored, {
        code: 'ERR_SCGI_CLIENT_GONE',
        message: 'the connection closed before the response was complete: write EPIPE',
      })
    }
  },
)

t.test('SCGI response: being destroyed by its handler is not a client error', async (t) => {
  const socket = new Duplex({ read() {}, write() {} }) as Socket
  const out = new Response(socket, noTimeout)
  out.write('a')
  out.destroy()
  await withTimeout(once(socket, 'close'), 'the socket to close')
  t.equal(out.errored, null)
})

t.test('SCGI response: fails immediately on a socket that has already closed', async (t) => {
  const socket = failingSocket()
  socket.destroy()
  await withTimeout(once(socket, 'close'), 'the socket to close')
  const out = new Response(socket, noTimeout)
  t.ok(out.destroyed)
  t.match(out.errored, { code: 'ERR_SCGI_CLIENT_GONE' })
})
