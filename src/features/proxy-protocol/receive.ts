/** Reads the PROXY header from a socket before the handler runs (option `proxyProtocol`). */

import { Socket } from 'node:net'
import type { Proxied } from './header.js'
import { parseProxyHeader } from './parse.js'
import { isTrusted, type Trusted } from './trusted-networks.js'

/**
 * How long a proxy may take to send its header. The specification asks for at least 3 s, to allow
 * for a retransmission.
 */
export const headerTimeout = 5_000

/**
 * Consumes exactly the header of a new connection, and sets the socket's `remoteAddress`,
 * `remotePort`, `remoteFamily` and their `local` counterparts from it. Readers, including the HTTP
 * parser, never see the header, and `bytesRead` excludes it.
 *
 * Resolves with `ok`, or with a log message that explains why the socket was destroyed: an
 * untrusted peer, an invalid header, a timeout or an early close. Never rejects. Leaves an `error`
 * listener on the socket.
 */
export function receiveProxyHeader(
  socket: Socket,
  trusted: Trusted,
  timeout = headerTimeout,
): Promise<string> {
  const peer = socket.remoteAddress ?? 'a client'
  // Never removed, because the handler adds its own listener only later.
  socket.on('error', () => {})
  return new Promise((resolve) => {
    const settle = (outcome: string) => {
      clearTimeout(timer)
      socket.off('readable', onReadable).off('end', onEnd).off('close', onEnd)
      // A stream resets its flow state one tick after its `readable` listener is removed.
      process.nextTick(resolve, outcome)
    }
    const refuse = (why: string) => {
      socket.destroy()
      settle(`the connection of ${peer} was closed: ${why}`)
    }
    const onEnd = () => refuse('it closed before sending a complete PROXY header')
    let held: Buffer = Buffer.alloc(0)
    const onReadable = () => {
      const chunk = socket.read() as Buffer | null
      if (chunk === null) return
      held = held.length === 0 ? chunk : Buffer.concat([held, chunk])
      const parsed = parseProxyHeader(held)
      if (parsed === 'more') return
      if ('error' in parsed) {
        refuse(`it did not send a valid PROXY header: ${parsed.error}`)
        return
      }
      if (held.length > parsed.length) socket.unshift(held.subarray(parsed.length))
      tellAddresses(socket, parsed.proxied)
      hideBytes(socket, parsed.length)
      settle('ok')
    }
    const timer = setTimeout(() => {
      refuse(`its PROXY header was not complete within ${timeout} ms`)
    }, timeout)
    if (!isTrusted(trusted, socket)) {
      refuse('it is not in trustedProxies')
      return
    }
    socket.on('readable', onReadable).on('end', onEnd).on('close', onEnd)
  })
}

/** Overrides a connection's address properties with those from its PROXY header. */
export function tellAddresses(connection: object, proxied: Proxied): void {
  if (proxied.kind === 'unknown') return
  const { family, source, destination } = proxied
  const told = {
    remoteFamily: family,
    remoteAddress: source?.address,
    remotePort: source?.port,
    localFamily: family,
    localAddress: destination?.address,
    localPort: destination?.port,
  }
  // Own properties shadow the getters on the prototype.
  for (const [name, value] of Object.entries(told)) {
    Object.defineProperty(connection, name, { value, configurable: true })
  }
}

/**
 * Subtracts the header from `bytesRead`, so that limits such as firstByteTimeout count only client
 * data.
 */
function hideBytes(socket: Socket, length: number): void {
  const get = () => (Reflect.get(Socket.prototype, 'bytesRead', socket) as number) - length
  Object.defineProperty(socket, 'bytesRead', { get, configurable: true })
}
