/**
 * Reads a client's SNI name before the TLS handshake starts. Used when a kid has certificates for
 * different names.
 */

import { peek } from '../../../../system/descriptors.js'
import type { ConnectionSocket } from '../../sockets/connection-socket.js'
import { maxClientHelloBytes, parseServerName } from './client-hello.js'

/** Shared by all connections. */
const peekBuffer = Buffer.allocUnsafeSlow(maxClientHelloBytes)

/**
 * Calls `callback` with the SNI name, or with '' if there is none. Leaves all bytes readable for
 * the handshake. Never calls back if the socket closes first.
 */
export function readServerName(socket: ConnectionSocket, callback: (name: string) => void): void {
  // The ClientHello has nearly always arrived by now. MSG_PEEK leaves it in the kernel for OpenSSL
  // to read.
  const peekedBytes = socket.readableLength === 0 ? peek(socket.descriptor, peekBuffer) : 0
  const name = parseServerName(peekBuffer.subarray(0, peekedBytes))
  if (name !== undefined) {
    callback(name)
    return
  }
  let buffered: Buffer = Buffer.alloc(0)
  const onReadable = () => {
    const chunk = socket.read() as Buffer | null
    if (chunk === null) return
    buffered = buffered.length === 0 ? chunk : Buffer.concat([buffered, chunk])
    const name = parseServerName(buffered)
    if (name === undefined) return
    socket.off('readable', onReadable)
    socket.unshift(buffered)
    // A stream resets its flow state one tick after its `readable` listener is removed.
    process.nextTick(() => {
      socket.off('error', ignore)
      if (!socket.destroyed) callback(name)
    })
  }
  // Errors are ignored here, because the caller listens for `close`.
  socket.on('error', ignore).on('readable', onReadable)
}

function ignore(): void {}
