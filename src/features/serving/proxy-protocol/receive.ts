/** Reads the PROXY header from a socket before the handler runs (option `proxyProtocol`). */

import { Socket } from 'node:net'
import { setReadTimeout } from '../../../kid/runtime/handler/after-poll.js'
import { isTrustedPeer, type TrustedProxies } from '../../../options/trusted-networks.js'
import { type ProxiedAddresses, parseProxyHeader } from './parse.js'

/**
 * How long a proxy may take to send its header. The specification asks for at least 3 s, to allow
 * for a retransmission.
 */
export const headerTimeoutMs = 5_000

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
  trustedProxies: TrustedProxies,
  timeoutMs = headerTimeoutMs,
): Promise<string> {
  const peer = socket.remoteAddress ?? 'a client'
  // Never removed, because the handler adds its own listener only later.
  socket.on('error', () => {})
  return new Promise((resolve) => {
    const settle = (outcome: string) => {
      cancelTimeout()
      socket.off('readable', onReadable).off('end', onEnd).off('close', onEnd)
      // A stream resets its flow state one tick after its `readable` listener is removed.
      process.nextTick(resolve, outcome)
    }
    const reject = (reason: string) => {
      socket.destroy()
      settle(`the connection of ${peer} was closed: ${reason}`)
    }
    const onEnd = () => reject('it closed before sending a complete PROXY header')
    let buffered: Buffer = Buffer.alloc(0)
    const onReadable = () => {
      const chunk = socket.read() as Buffer | null
      if (chunk === null) return
      buffered = buffered.length === 0 ? chunk : Buffer.concat([buffered, chunk])
      const parsed = parseProxyHeader(buffered)
      if (parsed === 'more') return
      if ('error' in parsed) {
        reject(`it did not send a valid PROXY header: ${parsed.error}`)
        return
      }
      if (buffered.length > parsed.headerLength)
        socket.unshift(buffered.subarray(parsed.headerLength))
      applyProxiedAddresses(socket, parsed.addresses)
      shareAddressesWithTlsSockets()
      excludeFromBytesRead(socket, parsed.headerLength)
      settle('ok')
    }
    const cancelTimeout = setReadTimeout(() => {
      reject(`its PROXY header was not complete within ${timeoutMs} ms`)
    }, timeoutMs)
    if (!isTrustedPeer(trustedProxies, socket)) {
      reject('it is not in trustedProxies')
      return
    }
    socket.on('readable', onReadable).on('end', onEnd).on('close', onEnd)
  })
}

/** Overrides a connection's address properties with those from its PROXY header. */
export function applyProxiedAddresses(
  connection: object,
  proxiedAddresses: ProxiedAddresses,
): void {
  if (proxiedAddresses.kind === 'unknown') return
  const { family, source, destination } = proxiedAddresses
  const addresses = {
    remoteFamily: family,
    remoteAddress: source?.address,
    remotePort: source?.port,
    localFamily: family,
    localAddress: destination?.address,
    localPort: destination?.port,
  }
  // Own properties shadow the getters on the prototype.
  for (const [name, value] of Object.entries(addresses)) {
    Object.defineProperty(connection, name, { value, configurable: true })
  }
}

/** Undocumented in Node.js: `_parent` is the socket that a `TLSSocket` wraps. */
type WrappingSocket = Socket & { readonly _parent?: WrappingSocket | null }

const addressMethods = { remote: '_getpeername', local: '_getsockname' } as const
let areAddressMethodsPatched = false

/**
 * A `TLSSocket` that the app creates would ask the kernel, and get the proxy's address. The getters
 * of `net.Socket` are not configurable, so this patches the methods that they call.
 */
function shareAddressesWithTlsSockets(): void {
  if (areAddressMethodsPatched) return
  areAddressMethodsPatched = true
  for (const side of ['remote', 'local'] as const) {
    const original = Reflect.get(Socket.prototype, addressMethods[side]) as () => object
    Reflect.set(Socket.prototype, addressMethods[side], function (this: WrappingSocket): object {
      let wrapped = this._parent
      while (wrapped && !Object.hasOwn(wrapped, `${side}Address`)) wrapped = wrapped._parent
      if (!wrapped) return original.call(this)
      return {
        address: wrapped[`${side}Address`],
        family: wrapped[`${side}Family`],
        port: wrapped[`${side}Port`],
      }
    })
  }
}

/**
 * Subtracts the header from `bytesRead`, so that limits such as firstByteTimeout count only client
 * data.
 */
function excludeFromBytesRead(socket: Socket, length: number): void {
  const getBytesRead = () => (Reflect.get(Socket.prototype, 'bytesRead', socket) as number) - length
  Object.defineProperty(socket, 'bytesRead', { get: getBytesRead, configurable: true })
}
