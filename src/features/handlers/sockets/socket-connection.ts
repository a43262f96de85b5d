/** A connection served by a handler that gets sockets, from the handler's call until nothing of the connection is left. */

import type { Server } from 'node:net'
import { setInterval } from 'node:timers'
import { reasonOf } from '../../../errors.js'
import type { Held, HeldEvents } from '../../../kid/kernel/contract.js'
import type { Handler, Kid } from '../../../kid/kernel/handler/handler.js'
import { isPromise } from '../../../kid/kernel/handler/promise.js'
import { pollEnd } from '../../../system/descriptors.js'
import { placeOf } from '../../../system/sockets/client-name.js'
import { isForRequests } from '../for-requests.js'
import { isOfGone } from '../gone.js'
import { ConnectionSocket, type SocketChange, type SocketOwner } from './connection-socket.js'
import { LINGER_BYTES, lingering } from './lingering.js'
import { socketSettingsOf, tcpKeepAliveOf } from './server-settings.js'

/**
 * What happens when the client ends its side.
 * - `on`: nothing; the handler must end our side.
 * - `off`: as in plain Node.js, our side ends once everything was read.
 * - `auto`: as `on` while the handler's promise is pending, so that it can still answer, and while something is piped to
 *   the client. Otherwise as `off`. Also as `off` if the handler waits for the socket to close, since it could wait for
 *   ever.
 */
export type HalfOpen = 'auto' | 'on' | 'off'

/** How long, in milliseconds, a client may be silent after our end while something still reads the socket. */
export const SILENCE = 30_000
/**
 * How long, in milliseconds, a handler may still work for a client that has gone. After that the handler has forgotten it.
 */
export const FORGOTTEN = 30_000
/** The same if the client had sent nothing. There is no work to do then: health checks connect and leave. */
export const NOTHING_SAID = 1_000

/** Why preforkd ended a connection that nothing else would have ended. */
const reasons = {
  gone: 'the client has gone',
  paused: 'the client has gone, and the handler does not read on',
  returned: 'the client had ended its side, and the handler did not end its own',
  silent: 'the client has said nothing and has ended its side',
  pending:
    'the connection has closed, and what the handler returned has not settled: its slot was released',
} as const

/** Logs a sentence about a connection at level debug. Does nothing at other levels. */
export type Tell = (kid: Kid, what: string) => void

/** Any client can cause these messages, so they are made only at level debug. */
export function tellerOf(logLevel: string): Tell {
  if (logLevel !== 'debug' && logLevel !== 'trace') return () => {}
  return (kid, what) => kid.log.debug(what)
}

/** How a kid serves its connections. */
export interface Handling {
  readonly handler: Handler
  readonly halfOpen: HalfOpen
  readonly tell: Tell
  /** In milliseconds; undefined if the server of the connection decides. */
  readonly tcpKeepAlive?: number | undefined
}

/*
 * A connection is complete when both are true:
 *   1. what the handler returned has settled;
 *   2. the socket has closed; or our side has ended, the kernel has everything, and nothing reads the socket.
 *
 * In the second case, what the client still sends is dropped, and the socket closes soon (lingering.ts). Only the kid's own
 * end waits for that. So a client that goes on sending, or never closes, does not keep a slot.
 */
export class SocketConnection implements Held, SocketOwner {
  socket: ConnectionSocket
  readonly #handler: Handler
  readonly #kid: Kid
  readonly #tell: Tell
  #events: HeldEvents | undefined
  #settled = false
  #closed = false
  /** The handler has ended our side. */
  #isAnswered = false
  /** A limit or a stop has ended the connection. The handler need not be blamed. */
  #dropped = false
  /** Listeners for `close` that Node.js has added itself. */
  #ownListeners = 0
  #windsUp = false
  #silence: NodeJS.Timeout | undefined
  /** Since when the handler seems to have forgotten its connection. */
  #forgottenSince: number | undefined

  /** `server`: the one that gets the connection, whose settings its socket has. */
  constructor(fd: number, kid: Kid, handling: Handling, server?: Server) {
    const { handler, halfOpen, tell, tcpKeepAlive } = handling
    this.socket = new ConnectionSocket(fd, server && socketSettingsOf(server))
    this.socket.halfOpen = halfOpen
    this.socket.allowHalfOpen = halfOpen !== 'off'
    this.socket.owner = this
    this.#handler = handler
    this.#kid = kid
    this.#tell = tell
    const silence = tcpKeepAlive ?? (server && tcpKeepAliveOf(server))
    if (silence !== undefined) this.socket.setKeepAlive(true, silence)
  }

  start(events: HeldEvents): void {
    this.#events = events
    // Most handlers return no promise. So make none for them: this runs for every connection.
    try {
      const returned: unknown = this.#handler(this.socket, this.#kid)
      if (returned !== undefined && isPromise(returned)) {
        Promise.resolve(returned).then(
          () => this.#settle(),
          (error: unknown) => {
            this.#fail(error)
            this.#settle()
          },
        )
        return
      }
    } catch (error) {
      this.#fail(error)
    }
    this.#settle()
  }

  get client(): string {
    const { remoteAddress, remotePort } = this.socket
    return remoteAddress === undefined ? '' : placeOf(remoteAddress, remotePort ?? 0)
  }

  destroy(): void {
    this.#dropped = true
    this.socket.destroy()
  }

  look(): void {
    const why = this.#whyForgotten()
    if (why === undefined) {
      this.#forgottenSince = undefined
      return
    }
    const now = performance.now()
    this.#forgottenSince ??= now
    const patience = this.#saidNothing ? NOTHING_SAID : FORGOTTEN
    if (why !== 'gone' && now - this.#forgottenSince < patience) return
    this.#tell(this.#kid, reasons[why])
    if (why === 'gone') this.socket.destroy()
    else if (why === 'pending') this.#events?.closed()
    else {
      this.socket.allowHalfOpen = false
      this.socket.end()
    }
  }

  hear(change: SocketChange): void {
    const { socket } = this
    switch (change) {
      case 'ended':
        // Node.js also ends our side if the client has ended its own. That is no answer.
        if (!socket.readableEnded || socket.allowHalfOpen) this.#isAnswered = true
        break
      case 'clientEnded':
        if (socket.halfOpen !== 'auto') return
        // A pipe into the socket has a listener for `close` too, but it is an answer on its way.
        if (socket.listenerCount('unpipe') > 0) socket.allowHalfOpen = true
        // An iterator that has ended has such a listener too, but removes it in this turn.
        else if (!this.#settled) setImmediate(() => this.#endIfAwaited())
        return
      case 'closed':
        this.#closed = true
        if (!this.#isAnswered || !socket.writableFinished) this.#events?.clientGone()
        lingering.remove(socket)
        clearInterval(this.#silence)
        break
    }
    if (this.#settled) this.#windUp()
  }

  failed(error: Error): void {
    this.#tell(this.#kid, `the connection failed: ${reasonOf(error)}`)
  }

  continuesIn(socket: ConnectionSocket): void {
    this.socket = socket
    this.#ownListeners = socket.listenerCount('close')
  }

  #settle(): void {
    this.#settled = true
    const { socket } = this
    if (socket.halfOpen === 'auto' && !this.#closed) {
      socket.allowHalfOpen = false
      if (socket.readableEnded && !socket.writableEnded) socket.end()
    }
    this.#windUp()
  }

  /** If the handler waits for `close`, ends our side: otherwise the socket would never close. */
  #endIfAwaited(): void {
    const { socket } = this
    if (this.#settled || socket.writableEnded) return
    const pipes = socket.listenerCount('unpipe')
    if (socket.listenerCount('close') > pipes + this.#ownListeners) {
      socket.allowHalfOpen = false
      socket.end()
    }
  }

  /**
   * The handler is done. Once our side has ended too, what the client still sends is dropped, unless something reads it. The
   * connection is complete when the kernel has everything.
   */
  #windUp(): void {
    const { socket } = this
    if (this.#closed) {
      this.#events?.closed()
      return
    }
    if (!socket.writableEnded || socket.destroyed) return
    // If the client has ended its side, Node.js closes the socket.
    if (!this.#windsUp && !socket.readableEnded) {
      if (socket.isRead) this.#boundSilence()
      else {
        socket.dropRest(LINGER_BYTES)
        lingering.add(socket)
      }
    }
    this.#windsUp = true
    if (!socket.writableFinished || this.#silence !== undefined) return
    lingering.add(socket)
    this.#events?.complete()
  }

  #boundSilence(): void {
    const { socket } = this
    let heard = socket.bytesRead
    this.#silence = setInterval(() => {
      if (socket.bytesRead === heard) socket.destroy()
      heard = socket.bytesRead
    }, SILENCE)
  }

  /**
   * Why this connection might never end, or undefined:
   * - `gone`: the client has gone, and nothing reads the socket, or everything was read;
   * - `paused`: the client has gone, and the reader has paused;
   * - `returned`: the client has ended its side. The handler has returned, reads nothing, and has not ended our side. It
   *   may still do so, from a timer or a callback;
   * - `silent`: the client has ended its side and never sent anything, and the handler waits for data;
   * - `pending`: the socket has closed, by the client or by a limit, but what the handler returned has not settled.
   */
  #whyForgotten(): keyof typeof reasons | undefined {
    const { socket } = this
    // The socket is destroyed, so its descriptor may belong to another file by now.
    if (socket.destroyed) {
      // A handler that has answered, or has destroyed the socket itself, knows why it still works.
      const isOurs = !socket.clientHasEnded && !this.#dropped
      return this.#closed && !isOurs && !this.#isAnswered ? 'pending' : undefined
    }
    const end = pollEnd(socket.fd)
    if (end === 'gone' && !socket.writableEnded) {
      this.#events?.clientGone()
      if (!socket.isRead || socket.readableEnded) return 'gone'
      return socket.isPaused() && this.#settled ? 'paused' : undefined
    }
    const clientHasEnded = end === 'ended' || socket.clientHasEnded
    if (!clientHasEnded || socket.writableEnded || socket.halfOpen === 'on') return undefined
    if (socket.writableLength > 0) return undefined
    if (this.#settled) return socket.isRead ? undefined : 'returned'
    return this.#saidNothing && socket.isRead && socket.bytesWritten === 0 ? 'silent' : undefined
  }

  get #saidNothing(): boolean {
    return this.socket.bytesRead === 0
  }

  #fail(error: unknown): void {
    if (isOfGone(error, this.#kid))
      this.#tell(this.#kid, 'the handler has stopped: its client has gone')
    else {
      const why = isForRequests(this.#handler)
        ? 'the handler failed: it expects HTTP requests, which needs --protocol http'
        : 'the handler failed; its connection is closed'
      this.#kid.log.error({ err: error }, why)
    }
    this.socket.destroy()
  }
}
