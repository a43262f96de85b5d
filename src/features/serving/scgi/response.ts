/**
 * The stream to which an SCGI handler writes its response. It forwards to the socket, and ending it
 * half-closes the socket.
 */

import type { Socket } from 'node:net'
import { Writable } from 'node:stream'
import { firstLineOfError } from '../../../common/errors.js'
import { ScgiClientError } from './client-error.js'

type WriteCallback = (error?: Error | null) => void

/** How much of a response is searched for its status. */
const maxHeaderScanBytes = 4_096

/** Resets the connection, because in SCGI a normal close means that the response is complete. */
function resetConnection(socket: Socket): void {
  // Neither a Unix socket nor a disconnected one can be reset.
  if (socket.destroyed || socket.remoteAddress === undefined) socket.destroy()
  else socket.resetAndDestroy()
}

/**
 * Applies the socket's backpressure. Destroying the stream before it finishes resets the
 * connection. Fails with an ScgiClientError if the client disconnects or reads nothing for
 * `timeoutMs`.
 */
export class Response extends Writable {
  readonly #socket: Socket
  /**
   * The first bytes written, from which the status is parsed; undefined if requests are not
   * observed.
   */
  firstBytes: string | undefined

  /** `onTimeout` is called before the connection is reset for a send timeout. */
  constructor(socket: Socket, timeoutMs: number, onTimeout = () => {}) {
    super()
    this.#socket = socket
    // Ignore errors, so that a disconnect cannot crash a handler that has finished writing.
    this.on('error', () => {})
    socket.on('error', (cause) => this.#onDisconnect(cause))
    socket.on('close', () => this.#onDisconnect())
    if (socket.destroyed) this.#onDisconnect()
    if (!Number.isFinite(timeoutMs)) return
    // Node.js restarts this timeout whenever the client reads any of the buffered data.
    socket.setTimeout(timeoutMs, () => {
      if (socket.writableLength === 0) return
      const message = `the client read nothing for ${timeoutMs} ms`
      onTimeout()
      this.destroy(new ScgiClientError('ERR_SCGI_SEND_TIMEOUT', message))
    })
  }

  /** Whether any part of the response may have been sent. */
  get hasStarted(): boolean {
    return this.#socket.bytesWritten > 0 || this.writableLength > 0
  }

  override _write(chunk: Buffer, _: BufferEncoding, callback: WriteCallback) {
    this.#sendChunk(chunk, this.#withErrorCheck(callback))
  }

  override _writev(chunks: readonly { chunk: Buffer }[], callback: WriteCallback): void {
    this.#socket.cork()
    chunks.forEach(({ chunk }, i) => {
      this.#sendChunk(chunk, i === chunks.length - 1 ? this.#withErrorCheck(callback) : undefined)
    })
    this.#socket.uncork()
  }

  #sendChunk(chunk: Buffer, callback: WriteCallback | undefined): void {
    if (this.firstBytes !== undefined && this.firstBytes.length < maxHeaderScanBytes) {
      this.firstBytes += chunk.toString('latin1', 0, maxHeaderScanBytes - this.firstBytes.length)
    }
    this.#socket.write(chunk, callback)
  }

  override _final(callback: WriteCallback): void {
    this.#socket.end(this.#withErrorCheck(callback))
  }

  override _destroy(error: Error | null, callback: WriteCallback): void {
    if (!this.writableFinished) resetConnection(this.#socket)
    callback(error)
  }

  /** Wraps a write callback, which may get the error before the socket emits it. */
  #withErrorCheck(callback: WriteCallback): WriteCallback {
    return (error) => {
      if (error) this.#onDisconnect(error)
      callback(error)
    }
  }

  #onDisconnect(cause?: Error): void {
    // The response has already finished or been destroyed, so there is nothing to report.
    if (this.writableFinished || this.destroyed) return
    const detail = cause === undefined ? '' : `: ${firstLineOfError(cause)}`
    const message = `the connection closed before the response was complete${detail}`
    this.destroy(new ScgiClientError('ERR_SCGI_CLIENT_GONE', message, { cause }))
  }
}
