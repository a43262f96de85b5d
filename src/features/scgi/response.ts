/** The stream that the handler writes its response to. It sends straight to the client, and its end ends our side. */

import type { Socket } from 'node:net'
import { Writable } from 'node:stream'
import { reasonOf } from '../../errors.js'
import { ScgiClientError } from './client-error.js'

type Callback = (error?: Error | null) => void

/** How much of a response is searched for a status, in bytes. */
const mostOfHeader = 4_096

/**
 * Ends a connection so that the client can see that the response is incomplete: a normal end would mean a whole response.
 */
function abort(socket: Socket): void {
  // A Unix socket cannot be reset, nor can a connection whose client has already gone.
  if (socket.destroyed || socket.remoteAddress === undefined) socket.destroy()
  else socket.resetAndDestroy()
}

/**
 * Makes the writer wait while the client does not read. If it is destroyed before its end, the connection is reset. Fails
 * with an ScgiClientError if the client has gone, or takes nothing for `timeout` milliseconds.
 */
export class Response extends Writable {
  readonly #socket: Socket
  /** What was written first, for those who note its status; undefined if nobody does. */
  beginning: string | undefined

  /** `onStuck` is called before the connection is ended because the client took nothing. */
  constructor(socket: Socket, timeout: number, onStuck = () => {}) {
    super()
    this.#socket = socket
    // If the handler has nothing left to write, it need not hear that the client has gone.
    this.on('error', () => {})
    socket.on('error', (cause) => this.#gone(cause))
    socket.on('close', () => this.#gone())
    if (socket.destroyed) this.#gone()
    if (!Number.isFinite(timeout)) return
    // Node.js restarts this timeout whenever the client takes any part of the buffered data.
    socket.setTimeout(timeout, () => {
      if (socket.writableLength === 0) return
      const message = `the client read nothing for ${timeout} ms`
      onStuck()
      this.destroy(new ScgiClientError('ERR_SCGI_SEND_TIMEOUT', message))
    })
  }

  /** Whether the client may already have a part of the response. */
  get begun(): boolean {
    return this.#socket.bytesWritten > 0 || this.writableLength > 0
  }

  override _write(chunk: Buffer, _: BufferEncoding, callback: Callback) {
    this.#send(chunk, this.#told(callback))
  }

  override _writev(chunks: readonly { chunk: Buffer }[], callback: Callback): void {
    this.#socket.cork()
    chunks.forEach(({ chunk }, i) => {
      this.#send(chunk, i === chunks.length - 1 ? this.#told(callback) : undefined)
    })
    this.#socket.uncork()
  }

  #send(chunk: Buffer, callback: Callback | undefined): void {
    if (this.beginning !== undefined && this.beginning.length < mostOfHeader) {
      this.beginning += chunk.toString('latin1', 0, mostOfHeader - this.beginning.length)
    }
    this.#socket.write(chunk, callback)
  }

  override _final(callback: Callback): void {
    this.#socket.end(this.#told(callback))
  }

  override _destroy(error: Error | null, callback: Callback): void {
    if (!this.writableFinished) abort(this.#socket)
    callback(error)
  }

  /** A write may fail before the socket reports the error. */
  #told(callback: Callback): Callback {
    return (error) => {
      if (error) this.#gone(error)
      callback(error)
    }
  }

  #gone(cause?: Error): void {
    // The response is already destroyed, by this class or by the handler. There is nothing to report.
    if (this.writableFinished || this.destroyed) return
    const why = cause === undefined ? '' : `: ${reasonOf(cause)}`
    const message = `the connection closed before the response was complete${why}`
    this.destroy(new ScgiClientError('ERR_SCGI_CLIENT_GONE', message, { cause }))
  }
}
