/** What a TLS socket takes over from the accepted socket under it. */

import { once } from 'node:events'
import { createSecureContext, TLSSocket } from 'node:tls'
import { type Test, test } from 'tap'
import { ConnectionSocket } from '../../../../../src/features/serving/sockets/connection-socket.js'
import { adoptTlsSocket } from '../../../../../src/features/serving/sockets/secure-socket.js'
import { acceptConnection } from '../../../system/sockets.js'

async function wrapInTls(t: Test) {
  const socket = new ConnectionSocket((await acceptConnection(t)).fd)
  const secureContext = createSecureContext({ ca: [] })
  const secure = new TLSSocket(socket, { isServer: true, secureContext })
  t.teardown(() => void secure.destroy())
  return { socket, secure }
}

test('adoptTlsSocket: moves the owner and the proxied addresses to the TLS socket', async (t) => {
  const { socket, secure } = await wrapInTls(t)
  const log: unknown[] = []
  socket.owner = {
    onSocketChange: (change) => log.push(change),
    failed: () => {},
    continuesIn: (next) => log.push(next === (secure as unknown)),
  }
  Object.defineProperty(socket, 'remoteAddress', { value: '192.0.2.1' })
  const adopted = adoptTlsSocket(secure, socket)
  const { descriptor, clientHasEnded, expectsNothing, remoteAddress, localAddress } = adopted
  t.strictSame([descriptor, clientHasEnded, expectsNothing], [socket.descriptor, false, false])
  t.strictSame([remoteAddress, localAddress], ['192.0.2.1', '127.0.0.1'])
  t.ok(adopted instanceof TLSSocket)
  t.equal(socket.owner, undefined)
  await once(adopted.destroy(), 'close')
  t.strictSame(log, [true, 'closed'])
})

test("adoptTlsSocket: keeps the half-open mode, unless the app's server sets allowHalfOpen", async (t) => {
  for (const [halfOpen, ofServer, expected] of [
    ['auto', undefined, true],
    ['off', undefined, false],
    ['on', false, false],
  ] as const) {
    const { socket, secure } = await wrapInTls(t)
    socket.halfOpen = halfOpen
    const adopted = adoptTlsSocket(secure, socket, ofServer)
    t.strictSame([adopted.halfOpen, adopted.allowHalfOpen], [halfOpen, expected])
  }
})
