/** Enforces `sendTimeout`: how long an HTTP client may go without reading its response. */

/** A socket or an HTTP/2 stream. Node.js documents `timeout` only for sockets. */
interface SocketOrStream {
  readonly writableLength: number
  readonly timeout?: number | undefined
  setTimeout(milliseconds: number): unknown
  on(event: 'timeout', listener: () => void): unknown
  off(event: 'timeout', listener: () => void): unknown
}

/*
 * Only the socket's own timeout notices that a large write is draining slowly. It is armed only
 * while output is buffered, so that a slow app is not mistaken for a slow client. A timeout that
 * the app has set is left alone.
 */
export class SendTimeout {
  readonly #socket: SocketOrStream
  readonly #timeoutMs: number
  readonly #onTimeout: () => void
  /** True while we have armed the socket's timeout. */
  #isArmed = false

  /**
   * `onTimeout` must destroy the socket. Node.js does so too, unless the app listens for `timeout`.
   */
  constructor(socket: SocketOrStream, timeoutMs: number, onTimeout: () => void) {
    this.#socket = socket
    this.#timeoutMs = timeoutMs
    this.#onTimeout = onTimeout
  }

  /** Arms or disarms the timeout, depending on whether output is buffered. */
  onTick(): void {
    const socket = this.#socket
    if (this.#timeoutMs === Number.POSITIVE_INFINITY) return
    if (socket.writableLength === 0) this.stop()
    else if (!this.#isArmed && !socket.timeout) {
      this.#isArmed = true
      socket.setTimeout(this.#timeoutMs)
      socket.on('timeout', this.#onTimeout)
    }
  }

  /** Restarts the timeout after the event loop was blocked. */
  restart(): void {
    if (this.#isArmed) this.#socket.setTimeout(this.#timeoutMs)
  }

  stop(): void {
    if (!this.#isArmed) return
    this.#isArmed = false
    this.#socket.off('timeout', this.#onTimeout)
    if (this.#socket.timeout === this.#timeoutMs) this.#socket.setTimeout(0)
  }
}
