/**
 * Lingering close: after the response, discards what the client still sends until it closes or a
 * limit is reached.
 */

import type { Server } from 'node:net'
import { performance } from 'node:perf_hooks'
import { ArraySet } from '../../../kid/runtime/handler/array-set.js'
import { kidTimerMark } from '../../../kid/runtime/loop/kid-io.js'
import type { ConnectionSocket } from './connection-socket.js'

/**
 * How long a client may keep sending after the whole response has reached it. nginx waits 5 s for
 * the next bytes and 30 s in total (`lingering_timeout`, `lingering_time`); Apache waits 2 s
 * (`MAX_SECS_TO_LINGER` is 30).
 */
export const LINGER_TIMEOUT_MS = 2_000
/**
 * Limit per process, because each lingering socket holds a descriptor. Exceeding it closes the
 * oldest one whose output has arrived, or else the oldest of all.
 */
export const MAX_LINGERING_SOCKETS = 256

/*
 * Closing a socket with unread bytes sends an RST, and the client may lose the rest of the
 * response. So input is discarded until the client's FIN arrives, and then Node.js closes the
 * socket.
 *
 * All sockets have the same timeout, so the oldest expires first and one timer is enough.
 */
export class LingeringSockets {
  /** Ordered by deadline. */
  readonly #sockets = new ArraySet<ConnectionSocket>()
  #expiryTimer: NodeJS.Timeout | undefined

  get size(): number {
    return this.#sockets.size
  }

  /**
   * Starts or restarts the timeout of a socket whose output is all in the kernel. On expiry the
   * socket is closed, unless that output is still on its way.
   */
  add(socket: ConnectionSocket): void {
    this.#restartTimeout(socket, performance.now())
    if (this.#sockets.size > MAX_LINGERING_SOCKETS) this.#closeSocket(this.#chooseExcess(socket))
    this.#expiryTimer ??= this.#startTimer(LINGER_TIMEOUT_MS)
  }

  /** Call this when the socket has closed. */
  remove(socket: ConnectionSocket): void {
    if (!this.#sockets.delete(socket) || this.#sockets.size > 0) return
    clearTimeout(this.#expiryTimer)
    this.#expiryTimer = undefined
  }

  /** For each poll of a drain. */
  readonly closeOverdueSockets = (): void => {
    for (const socket of [...this.#sockets])
      if (socket.owner?.isLingerOverdue) this.#closeSocket(socket)
  }

  /** How many sockets of a server plain Node.js would have closed, and so would no longer count. */
  countPostponedCloses(server: Server): number {
    let count = 0
    for (const socket of this.#sockets)
      if (socket.isClosePostponed && (socket as { server?: Server }).server === server) count++
    return count
  }

  /** The newest socket is spared, because its client has had no time to read the response. */
  #chooseExcess(newest: ConnectionSocket): ConnectionSocket {
    for (const socket of this.#sockets)
      if (socket !== newest && !socket.owner?.isOutputHeld) return socket
    return this.#sockets.first as ConnectionSocket
  }

  #startTimer(delayMs: number): NodeJS.Timeout {
    return setTimeout<[symbol]>(() => this.#closeExpiredSockets(), delayMs, kidTimerMark)
  }

  #closeExpiredSockets(): void {
    this.#expiryTimer = undefined
    const now = performance.now()
    for (let socket = this.#sockets.first; socket !== undefined; socket = this.#sockets.first) {
      if (socket.lingersUntil > now) {
        this.#expiryTimer = this.#startTimer(socket.lingersUntil - now)
        return
      }
      if (socket.owner?.isDelivering?.()) this.#restartTimeout(socket, now)
      else this.#closeSocket(socket)
    }
  }

  #restartTimeout(socket: ConnectionSocket, now: number): void {
    this.#sockets.delete(socket)
    this.#sockets.add(socket)
    socket.lingersUntil = now + LINGER_TIMEOUT_MS
  }

  #closeSocket(socket: ConnectionSocket): void {
    this.remove(socket)
    socket.owner?.onLingerEnd?.()
    socket.destroy()
  }
}

/** The lingering connections of this process. */
export const lingeringSockets = new LingeringSockets()
