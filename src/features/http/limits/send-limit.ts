/** Enforces `sendTimeout`: how long an HTTP client may go without reading its response. */

/** A socket or an HTTP/2 stream. Node.js documents `timeout` only for sockets. */
interface Sender {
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
export class SendLimit {
  readonly #socket: Sender
  readonly #timeout: number
  readonly #onStuck: () => void
  /** True while we have armed the socket's timeout. */
  #sending = false

  /**
   * `onTimeout` must destroy the socket. Node.js does so too, unless the app listens for `timeout`.
   */
  constructor(socket: Sender, timeout: number, onStuck: () => void) {
    this.#socket = socket
    this.#timeout = timeout
    this.#onStuck = onStuck
  }

  /** Arms or disarms the timeout, depending on whether output is buffered. */
  look(): void {
    const socket = this.#socket
    if (this.#timeout === Number.POSITIVE_INFINITY) return
    if (socket.writableLength === 0) this.stop()
    else if (!this.#sending && !socket.timeout) {
      this.#sending = true
      socket.setTimeout(this.#timeout)
      socket.on('timeout', this.#onStuck)
    }
  }

  /** Restarts the timeout after the event loop was blocked. */
  forgive(): void {
    if (this.#sending) this.#socket.setTimeout(this.#timeout)
  }

  stop(): void {
    if (!this.#sending) return
    this.#sending = false
    this.#socket.off('timeout', this.#onStuck)
    if (this.#socket.timeout === this.#timeout) this.#socket.setTimeout(0)
  }
}
