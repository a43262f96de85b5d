/**
 * Reads a client's SNI name before the TLS handshake starts. Used when a kid has certificates for
 * different names.
 */

import { peek } from '../../../system/descriptors.js'
import type { ConnectionSocket } from '../../handlers/sockets/connection-socket.js'
import { askedName, mostBytes } from './client-hello.js'

/** Shared by all connections. */
const seen = Buffer.allocUnsafeSlow(mostBytes)

/**
 * Calls `callback` with the SNI name, or with '' if there is none. Leaves all bytes readable for
 * the handshake. Never calls back if the socket closes first.
 */
export function receiveName(socket: ConnectionSocket, then: (name: string) => void): void {
  // The ClientHello has nearly always arrived by now. MSG_PEEK leaves it in the kernel for OpenSSL
  // to read.
  const early = socket.readableLength === 0 ? peek(socket.fd, seen) : 0
  const name = askedName(seen.subarray(0, early))
  if (name !== undefined) {
    then(name)
    return
  }
  let held: Buffer = Buffer.alloc(0)
  const onReadable = () => {
    const chunk = socket.read() as Buffer | null
    if (chunk === null) return
    held = held.length === 0 ? chunk : Buffer.concat([held, chunk])
    const name = askedName(held)
    if (name === undefined) return
    socket.off('readable', onReadable)
    socket.unshift(held)
    // A stream resets its flow state one tick after its `readable` listener is removed.
    process.nextTick(() => {
      socket.off('error', ignore)
      if (!socket.destroyed) then(name)
    })
  }
  // Errors are ignored here, because the caller listens for `close`.
  socket.on('error', ignore).on('readable', onReadable)
}

function ignore(): void {}
