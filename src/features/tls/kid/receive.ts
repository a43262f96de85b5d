/** Performs the TLS handshake before the handler runs, for listeners with `?tls`. */

import type { Server, TLSSocket } from 'node:tls'
import { slotOf } from '../../../kid/kernel/contract.js'
import type { Handler } from '../../../kid/kernel/handler/handler.js'
import type { ConnectionSocket } from '../../handlers/sockets/connection-socket.js'
import { continueIn, type SecureSocket } from '../../handlers/sockets/secure-socket.js'
import { receiveName } from './receive-name.js'
import type { TlsServers } from './server.js'

/** When idle connections must close, a new client still gets this long to send its first byte. */
const silentFor = 1_000

/** `reason` is OpenSSL's message without its source locations. */
type HandshakeError = NodeJS.ErrnoException & { readonly reason?: string }
type Outcome = SecureSocket | HandshakeError

/** The state of one handshake. It is `this` in the server's event listeners. */
interface Handshake {
  readonly socket: ConnectionSocket
  readonly settle: (outcome: Outcome) => void
}

/**
 * Wraps a handler so that it gets decrypted sockets, and only after a successful handshake. With
 * `parks`, a connection releases its slot until the handler requests one, so slow handshakes hold
 * none. `timeoutMs` limits the whole handshake.
 */
export function behindTls(
  { all, serverFor }: TlsServers,
  handler: Handler,
  parks: boolean,
  timeout: number,
): Handler {
  const handshakes = new Set<ConnectionSocket>()
  // With a single server, the SNI name is not needed.
  const only = all.length === 1 ? all[0] : undefined
  for (const server of all) {
    server.on('secureConnection', function (this: unknown, secure: TLSSocket) {
      const { socket, settle } = this as Handshake
      settle(continueIn(secure, socket))
    })
    server.on('tlsClientError', function (this: unknown, error: Error, secure: TLSSocket) {
      const refused = secure.authorizationError
      const why = refused ? new Error(`its certificate was rejected: ${refused}`) : error
      ;(this as Handshake).settle(why)
      secure.destroy()
    })
  }
  /** Drops the oldest handshakes. */
  const makeRoom = (excess: number) => {
    for (const socket of [...handshakes].slice(0, excess)) socket.destroy()
  }
  const dropSilent = () => {
    for (const socket of handshakes) if (socket.bytesRead === 0) socket.destroy()
  }
  // Delayed, because a client that has just connected is not idle yet.
  const endSilent = () => void setTimeout(dropSilent, silentFor).unref()
  return async (plain, kid) => {
    const socket = plain as ConnectionSocket
    // Any client can cause this, so log it at debug level only.
    const tell = (why: string) => kid.log.debug(`no TLS with a client: ${why}`)
    if (socket.destroyed) return tell(hasGone)
    const slot = slotOf(kid)
    if (parks) {
      slot?.end()
      slot?.onCrowd(makeRoom)
      slot?.onUnpark(endSilent)
    }
    handshakes.add(socket)
    // A client that half-closes now can never complete the handshake.
    socket.allowHalfOpen = false
    let limit: NodeJS.Timeout | undefined
    const outcome = await new Promise<Outcome>((settle) => {
      // Node's `handshakeTimeout` is not used, because it restarts with every byte.
      limit = setTimeout(() => {
        settle(new Error('the handshake did not finish within handshakeTimeout'))
        slot?.cut()
        socket.destroy()
      }, timeout)
      // Not every Node.js version emits `tlsClientError` for a client that disconnects at once.
      socket.once('close', () => settle(new Error(hasGone)))
      const begin = (server: Server) => {
        // The server emits a connection's events on the object that received it, so use one object
        // per connection.
        const one: Handshake & Server = Object.assign(Object.create(server), { socket, settle })
        one.emit('connection', socket)
      }
      if (only !== undefined) begin(only)
      else receiveName(socket, (name) => begin(serverFor(name)))
    })
    clearTimeout(limit)
    handshakes.delete(socket)
    if (!(outcome instanceof Error)) return handler(outcome, kid)
    const { code = '', message, reason = message } = outcome
    return tell(reasons[code] ?? reason)
  }
}

const hasGone = 'it disconnected'
const reasons: Readonly<Record<string, string>> = {
  ECONNRESET: hasGone,
  ERR_SSL_HTTP_REQUEST: 'it sent plain HTTP',
}
