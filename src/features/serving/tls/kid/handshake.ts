/** Performs the TLS handshake before the handler runs, for listeners with `?tls`. */

import type { Server, TLSSocket } from 'node:tls'
import { slotOf } from '../../../../kid/runtime/contract.js'
import { setReadTimeout } from '../../../../kid/runtime/handler/after-poll.js'
import { bindToOwnContext } from '../../../../kid/runtime/handler/fresh-context.js'
import type { Handler } from '../../../../kid/runtime/handler/handler.js'
import type { ConnectionSocket } from '../../sockets/connection-socket.js'
import { RefusalNotice } from '../../sockets/refusal-notice.js'
import { adoptTlsSocket, type SecureSocket } from '../../sockets/secure-socket.js'
import type { TlsServers } from './server.js'
import { readServerName } from './sni.js'

/** When idle connections must close, a new client still gets this long to send its first byte. */
const silentClientAfterMs = 1_000

/** `reason` is OpenSSL's message without its source locations. */
type HandshakeError = NodeJS.ErrnoException & { readonly reason?: string }
type HandshakeOutcome = SecureSocket | HandshakeError

/** The state of one handshake. It is `this` in the server's event listeners. */
interface Handshake {
  readonly socket: ConnectionSocket
  readonly settle: (outcome: HandshakeOutcome) => void
}

/**
 * Wraps a handler so that it gets decrypted sockets, and only after a successful handshake. With
 * `parks`, a connection releases its slot until the handler requests one, so slow handshakes hold
 * none. `timeoutMs` limits the whole handshake.
 */
export function withTlsHandshake(
  { allServers, serverForName }: TlsServers,
  handler: Handler,
  parks: boolean,
  timeoutMs: number,
): Handler {
  const handshakes = new Set<ConnectionSocket>()
  const notice = new RefusalNotice()
  // With a single server, the SNI name is not needed.
  const singleServer = allServers.length === 1 ? allServers[0] : undefined
  for (const server of allServers) {
    server.on('secureConnection', function (this: unknown, secure: TLSSocket) {
      const { socket, settle } = this as Handshake
      settle(adoptTlsSocket(secure, socket))
    })
    server.on('tlsClientError', function (this: unknown, error: Error, secure: TLSSocket) {
      const authorizationError = secure.authorizationError
      const reason = authorizationError
        ? new Error(`its certificate was rejected: ${authorizationError}`)
        : error
      ;(this as Handshake).settle(reason)
      secure.destroy()
    })
  }
  /** Drops the oldest handshakes. */
  const dropOldestHandshakes = (excess: number) => {
    for (const socket of [...handshakes].slice(0, excess)) socket.destroy()
  }
  const dropSilentClients = () => {
    for (const socket of handshakes) if (socket.bytesRead === 0) socket.destroy()
  }
  // Delayed, because a client that has just connected is not idle yet.
  const dropSilentLater = () => void setTimeout(dropSilentClients, silentClientAfterMs).unref()
  return async (plain, kid) => {
    const socket = plain as ConnectionSocket
    const logFailure = (reason: string) => {
      const event = 'preforkd.tls.handshake_failed'
      const message = `TLS handshake failed: ${reason}`
      kid.log.debug({ event }, message)
      if (reason !== disconnectedMessage) notice.countRefusal(kid, event, message)
    }
    if (socket.destroyed) return logFailure(disconnectedMessage)
    const slot = slotOf(kid)
    if (parks) {
      slot?.release()
      slot?.parking.onExcess(dropOldestHandshakes)
      slot?.parking.onUnpark(dropSilentLater)
    }
    handshakes.add(socket)
    // A client that half-closes now can never complete the handshake.
    socket.allowHalfOpen = false
    let cancelTimeout = () => {}
    const boundHandler = bindToOwnContext(handler)
    const outcome = await new Promise<HandshakeOutcome>((settle) => {
      // Node's `handshakeTimeout` is not used, because it restarts with every byte.
      cancelTimeout = setReadTimeout(() => {
        settle(new Error('the handshake did not finish within handshakeTimeout'))
        slot?.markCut()
        socket.destroy()
      }, timeoutMs)
      // Not every Node.js version emits `tlsClientError` for a client that disconnects at once.
      // Deferred, because for a rejected certificate that event comes after `close`.
      socket.once('close', () => setImmediate(() => settle(new Error(disconnectedMessage))))
      const beginHandshake = (server: Server) => {
        // The server emits a connection's events on the object that received it, so use one object
        // per connection.
        const serverForSocket: Handshake & Server = Object.assign(Object.create(server), {
          socket,
          settle,
        })
        serverForSocket.emit('connection', socket)
      }
      if (singleServer !== undefined) beginHandshake(singleServer)
      else readServerName(socket, (name) => beginHandshake(serverForName(name)))
    })
    cancelTimeout()
    handshakes.delete(socket)
    if (!(outcome instanceof Error)) {
      notice.hasAccepted = true
      return boundHandler(outcome, kid)
    }
    socket.wasRefused = true
    const { code = '', message, reason = message } = outcome
    return logFailure(messagesByCode[code] ?? reason)
  }
}

const disconnectedMessage = 'it disconnected'
const messagesByCode: Readonly<Record<string, string>> = {
  ECONNRESET: disconnectedMessage,
  ERR_SSL_HTTP_REQUEST: 'it sent plain HTTP',
}
