/**
 * Lingering close: after the response, discards what the client still sends until it closes or a
 * limit is reached.
 */

import { performance } from 'node:perf_hooks'
import { ArraySet } from '../../../kid/runtime/handler/array-set.js'
import type { ConnectionSocket } from './connection-socket.js'

/**
 * How long a client may keep sending after the whole response is in the kernel. nginx waits 5 s for
 * the next bytes and 30 s in total (`lingering_timeout`, `lingering_time`); Apache waits 2 s
 * (`MAX_SECS_TO_LINGER` is 30).
 */
export const LINGER_TIMEOUT_MS = 2_000
/**
 * Limit per process, because each lingering socket holds a descriptor. Exceeding it closes the
 * oldest.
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

  /**
   * Starts or restarts the timeout of a socket after `end()`. On expiry the socket is closed. If
   * the response is not fully flushed yet, only reading stops, so that incoming bytes do not count
   * as progress; `finished` then restarts the timeout.
   */
  add(socket: ConnectionSocket): void {
    this.#sockets.delete(socket)
    this.#sockets.add(socket)
    socket.lingersUntil = performance.now() + LINGER_TIMEOUT_MS
    if (this.#sockets.size > MAX_LINGERING_SOCKETS)
      this.#closeExpiredSocket(this.#sockets.first as ConnectionSocket)
    this.#expiryTimer ??= setTimeout(() => this.#closeExpiredSockets(), LINGER_TIMEOUT_MS)
  }

  /** Call this when the socket has closed. */
  remove(socket: ConnectionSocket): void {
    if (!this.#sockets.delete(socket) || this.#sockets.size > 0) return
    clearTimeout(this.#expiryTimer)
    this.#expiryTimer = undefined
  }

  #closeExpiredSockets(): void {
    this.#expiryTimer = undefined
    const now = performance.now()
    for (const socket of this.#sockets) {
      if (socket.lingersUntil > now) {
        this.#expiryTimer = setTimeout(() => this.#closeExpiredSockets(), socket.lingersUntil - now)
        return
      }
      this.#closeExpiredSocket(socket)
    }
  }

  #closeExpiredSocket(socket: ConnectionSocket): void {
    this.#sockets.delete(socket)
    if (socket.writableFinished) socket.destroy()
    else socket.pause()
  }
}

/** The lingering connections of this process. */
export const lingeringSockets = new LingeringSockets()
