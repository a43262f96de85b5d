/**
 * The HTTP connections of one server in a kid. Checks their timeouts, and closes idle ones when
 * there are too many or the kid drains.
 */

import type { Server } from 'node:http'
import type { ServerHttp2Session } from 'node:http2'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { slotOf } from '../../kid/kernel/contract.js'
import { ArraySet } from '../../kid/kernel/handler/array-set.js'
import type { Kid } from '../../kid/kernel/handler/handler.js'
import { kidOfSocket } from '../../kid/kernel/handler/shared-names.js'
import type { ConnectionSocket } from '../handlers/sockets/connection-socket.js'
import { continueIn } from '../handlers/sockets/secure-socket.js'
import { withCause } from './causes.js'
import { connectionOf, connectionOfSocket, HttpConnection, type Shared } from './connection.js'
import { beatOf, type HttpLimits } from './limits/limits.js'
import { silentFor } from './limits/progress.js'
import { type Notes, notesOf } from './notes.js'
import { Proxies } from './proxies.js'
import { arrivalOf } from './server/kinds.js'
import { Http2Connection } from './session.js'

interface Carrier {
  [connectionOfSocket]?: HttpConnection | undefined
  [kidOfSocket]?: Kid
}

type Connection = HttpConnection | Http2Connection

/** `_parent` is Node's undocumented reference to the TCP socket under a TLS socket. */
type Encrypted = TLSSocket & { readonly _parent?: ConnectionSocket }

export class HttpConnections implements Shared {
  readonly limits: HttpLimits
  readonly notes: Notes
  /** Called whenever the last open connection closes. */
  onNone = () => {}
  /** Undefined until the first connection. */
  kid: Kid | undefined
  readonly proxies = new Proxies()
  readonly #server: Server
  readonly #open = new ArraySet<Connection>()
  #timer: NodeJS.Timeout | undefined
  #ending: NodeJS.Timeout | undefined

  constructor(server: Server, limits: HttpLimits) {
    this.#server = server
    this.limits = limits
    this.notes = notesOf(server)
  }

  /** The number of open connections. */
  get count(): number {
    return this.#open.size
  }

  /** Passes an admitted connection, plain or TLS, to the server. */
  begin(socket: Socket, kid: Kid): void {
    // In HTTP, a client that half-closes still expects its response.
    ;(socket as Partial<ConnectionSocket>).halfOpen = 'on'
    withCause(() => {
      const connection = this.#add(socket, kid)
      this.#server.emit(arrivalOf(this.#server, socket), socket)
      connection.begun()
    })
  }

  /** Tracks a connection until its socket closes. */
  #add(socket: Socket, kid: Kid): HttpConnection {
    this.#heed(kid)
    const connection = new HttpConnection(socket, kid, this)
    const carrier = socket as Carrier
    carrier[connectionOfSocket] = connection
    carrier[kidOfSocket] = kid
    this.#open.add(connection)
    socket.once('close', () => {
      connection.closed()
      this.#forget(connection)
    })
    if (this.#timer === undefined) this.#lookLater()
    return connection
  }

  /** Moves a connection from its TCP socket to the TLS socket that now wraps it. */
  encrypt(encrypted: Encrypted): void {
    const { _parent: accepted } = encrypted
    const before = connectionOf(accepted)
    if (accepted === undefined || before === undefined) return
    continueIn(encrypted, accepted, encrypted.allowHalfOpen)
    this.#add(encrypted, before.kid)
    this.#forget(before)
  }

  /** Switches a connection to HTTP/2. Returns undefined if preforkd did not accept its socket. */
  become(session: ServerHttp2Session): Http2Connection | undefined {
    const before = connectionOf(session.socket)
    if (before === undefined) return undefined
    const { socket, kid } = before
    ;(socket as Carrier)[connectionOfSocket] = undefined
    const connection = new Http2Connection(session, socket, kid, this.limits)
    this.#open.add(connection)
    socket.once('close', () => this.#forget(connection))
    this.#forget(before)
    return connection
  }

  #forget(connection: Connection): void {
    const carrier = connection.socket as Carrier
    // Drop the reference, because V8 may retain a closed socket: see `closed` in
    // kid/kernel/loop/connection.ts.
    if (connection.socket.destroyed && carrier[connectionOfSocket] === connection) {
      carrier[connectionOfSocket] = undefined
    }
    if (this.#open.delete(connection) && this.#open.size === 0) this.onNone()
  }

  /**
   * Subscribes to the kid's events. All `kid` objects stand for the same process, but warm-up
   * requests have no slot, so this runs for every connection.
   */
  #heed(kid: Kid): void {
    const slot = slotOf(kid)
    if (!this.limits.given.includes('drainGrace')) slot?.onUnpark(this.#endIdle)
    slot?.onCrowd(this.#makeRoom)
    if (this.kid !== undefined) return
    this.kid = kid
    const begin = () => {
      for (const connection of this.#open) connection.kidLeaves()
      // During the grace period, each client's next response can carry `Connection: close`, so that
      // no request is lost. The timer is unref'd: without connections there is nothing to wait for.
      this.#ending = setTimeout(this.#endIdle, this.limits.drainGrace).unref()
    }
    if (kid.signal.aborted) begin()
    else kid.signal.addEventListener('abort', begin, { once: true })
  }

  /**
   * Repeats until no connection is left, because a client that has just connected does not count as
   * idle yet.
   */
  readonly #endIdle = (): void => {
    clearTimeout(this.#ending)
    for (const connection of this.#open) connection.endIfIdle()
    if (this.#open.size > 0) this.#ending = setTimeout(this.#endIdle, silentFor).unref()
  }

  /**
   * Closes `excess` connections: first those that never sent anything, oldest first, because they
   * lose nothing; then the longest idle.
   */
  readonly #makeRoom = (excess: number): void => {
    const now = performance.now()
    const silent = [...this.#open].filter((connection) => connection.isSilentAt(now))
    for (const connection of silent.slice(0, excess)) connection.drop()
    const rest = excess - silent.length
    if (rest <= 0) return
    const idle = [...this.#open].filter(({ idleSince }) => idleSince !== undefined)
    idle.sort((a, b) => (a.idleSince ?? 0) - (b.idleSince ?? 0))
    for (const connection of idle.slice(0, rest)) connection.endIfIdle()
  }

  #lookLater(): void {
    // Recomputed each time, because the app may change its server's timeouts.
    const beat = beatOf(this.limits)
    const due = performance.now() + beat
    this.#timer = setTimeout(() => this.#look(beat, due), beat).unref()
  }

  #look(beat: number, due: number): void {
    this.#timer = undefined
    const now = performance.now()
    const heldUp = now - due
    for (const connection of this.#open) {
      // The app may have removed all of the socket's listeners, including ours.
      if (connection.socket.destroyed) this.#forget(connection)
      // The event loop was blocked. Data that clients sent meanwhile has not been read yet.
      else if (heldUp > beat) connection.forgive(heldUp)
      else connection.look(now, beat)
    }
    // No timer runs without connections, so an idle kid can sleep.
    if (this.#open.size > 0) this.#lookLater()
  }
}
