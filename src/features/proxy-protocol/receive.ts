/** Takes the PROXY header off a connection before its handler begins. Used by kids if `trustedProxies` is set. */

import { Socket } from 'node:net'
import type { Proxied } from './header.js'
import { parseProxyHeader } from './parse.js'
import { isTrusted, type Trusted } from './trusted-networks.js'

/**
 * How long a proxy may take to send its header, in milliseconds. The specification asks for at least 3 s, since a packet
 * may have to be sent again.
 */
export const headerTimeout = 5_000

/**
 * Reads exactly the header from a fresh connection. The socket then shows the addresses from the header as its own
 * (`remoteAddress`, `remotePort`, `remoteFamily`, and the same with `local`). The rest of the bytes can be read as if the
 * header had never been there, by an HTTP parser too; `bytesRead` does not count the header.
 *
 * Settles with `ok`, or with a sentence for the log on why the socket was destroyed: the peer is not trusted, its bytes are
 * no header, the header was not complete in time, or the connection has ended. Never rejects. The socket keeps a listener
 * for `error`.
 */
export function receiveProxyHeader(
  socket: Socket,
  trusted: Trusted,
  timeout = headerTimeout,
): Promise<string> {
  const peer = socket.remoteAddress ?? 'a client'
  // Keep this listener: the handler adds its own only a moment later.
  socket.on('error', () => {})
  return new Promise((resolve) => {
    const settle = (outcome: string) => {
      clearTimeout(timer)
      socket.off('readable', onReadable).off('end', onEnd).off('close', onEnd)
      // A stream notices in the next tick that its listeners were removed. After that it is as new.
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

/** Has a connection show the addresses from its header. */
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
  // These properties hide the getters of the class.
  for (const [name, value] of Object.entries(told)) {
    Object.defineProperty(connection, name, { value, configurable: true })
  }
}

/**
 * Makes `bytesRead` count only the client's bytes. A limit on the client's silence, for instance, must not count the
 * header.
 */
function hideBytes(socket: Socket, length: number): void {
  const get = () => (Reflect.get(Socket.prototype, 'bytesRead', socket) as number) - length
  Object.defineProperty(socket, 'bytesRead', { get, configurable: true })
}
