/** Speaks TLS with the client of a connection before its handler begins. Used by kids for listeners with `?tls`. */

import type { Server, TLSSocket } from 'node:tls'
import { slotOf } from '../../../kid/kernel/contract.js'
import type { Handler } from '../../../kid/kernel/handler/handler.js'
import type { ConnectionSocket } from '../../handlers/sockets/connection-socket.js'
import { continueIn, type SecureSocket } from '../../handlers/sockets/secure-socket.js'
import { receiveName } from './receive-name.js'
import type { TlsServers } from './server.js'

/** How long, in milliseconds, a client may say nothing after it has come, if idle connections are to end. */
const silentFor = 1_000

/** `reason` is what OpenSSL says, without the places in its source. */
type HandshakeError = NodeJS.ErrnoException & { readonly reason?: string }
type Outcome = SecureSocket | HandshakeError

/** What the server knows of one handshake: it is `this` for the events. */
interface Handshake {
  readonly socket: ConnectionSocket
  readonly settle: (outcome: Outcome) => void
}

/**
 * Makes a handler that gets the sockets that these servers decrypt. It never sees a client that speaks no TLS.
 * - `parks`: a connection gives its slot back until its handler asks for one. So a slow client takes none.
 * - `timeout`: how long a handshake may take altogether, in milliseconds.
 */
export function behindTls(
  { all, serverFor }: TlsServers,
  handler: Handler,
  parks: boolean,
  timeout: number,
): Handler {
  const handshakes = new Set<ConnectionSocket>()
  // There is nothing to choose.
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
  /** Drops the clients that have taken the longest. */
  const makeRoom = (excess: number) => {
    for (const socket of [...handshakes].slice(0, excess)) socket.destroy()
  }
  const dropSilent = () => {
    for (const socket of handshakes) if (socket.bytesRead === 0) socket.destroy()
  }
  // Who has just come is not idle yet.
  const endSilent = () => void setTimeout(dropSilent, silentFor).unref()
  return async (plain, kid) => {
    const socket = plain as ConnectionSocket
    // Any client can cause this, so it must not fill the log.
    const tell = (why: string) => kid.log.debug(`no TLS with a client: ${why}`)
    if (socket.destroyed) return tell(hasGone)
    const slot = slotOf(kid)
    if (parks) {
      slot?.end()
      slot?.onCrowd(makeRoom)
      slot?.onUnpark(endSilent)
    }
    handshakes.add(socket)
    // A client that ends its side now can never be ready.
    socket.allowHalfOpen = false
    let limit: NodeJS.Timeout | undefined
    const outcome = await new Promise<Outcome>((settle) => {
      // Not that of Node.js, which begins again with each byte.
      limit = setTimeout(() => {
        settle(new Error('the handshake did not finish within handshakeTimeout'))
        slot?.cut()
        socket.destroy()
      }, timeout)
      // Not each version of Node.js tells of a client that goes at once.
      socket.once('close', () => settle(new Error(hasGone)))
      const begin = (server: Server) => {
        // The server emits the events of this connection on the object that has got it.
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
