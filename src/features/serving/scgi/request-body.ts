/**
 * The body of an SCGI request: a stream of exactly CONTENT_LENGTH bytes from the socket, with
 * backpressure.
 */

import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { extendTimeoutForBytes } from '../../../kid/runtime/handler/request-time.js'
import { ScgiClientError } from './client-error.js'
import type { ScgiLimits } from './limits.js'

/**
 * Fails with an ScgiClientError if the client disconnects early or exceeds `requestTimeout`.
 * Destroying the stream only pauses the socket.
 */
export class RequestBody extends Readable {
  readonly #socket: Socket
  readonly #contentLength: number
  #remainingBytes: number
  readonly #limits: ScgiLimits
  /** The start of `requestTimeout`, moved forward by received bytes and by pauses. */
  #startedAt: number
  /** When backpressure paused the socket; undefined while the stream is waiting for the client. */
  #pausedAt: number | undefined
  #timeoutTimer: NodeJS.Timeout | undefined

  /**
   * Takes a paused socket, which nothing else may read until this stream has ended or is destroyed.
   */
  constructor(socket: Socket, contentLength: number, startedAt: number, limits: ScgiLimits) {
    super()
    this.#socket = socket
    this.#contentLength = contentLength
    this.#remainingBytes = contentLength
    this.#limits = limits
    this.#startedAt = startedAt
    this.#pausedAt = performance.now()
    // A handler that ignores the body has no `error` listener, and an unhandled error would crash
    // the kid.
    this.on('error', () => {})
    if (contentLength === 0) {
      this.push(null)
      return
    }
    socket.on('data', this.#onData).on('end', this.#onEarlyEnd).on('close', this.#onEarlyEnd)
    if (socket.destroyed) this.#onEarlyEnd()
  }

  override _read(): void {
    if (this.#remainingBytes === 0) return
    this.#socket.resume()
    if (this.#pausedAt === undefined) return
    this.#startedAt += performance.now() - this.#pausedAt
    this.#pausedAt = undefined
    this.#checkTimeout()
  }

  override _destroy(error: Error | null, callback: (error?: Error | null) => void): void {
    if (this.#remainingBytes > 0) this.#releaseSocket()
    callback(error)
  }

  readonly #onData = (chunk: Buffer): void => {
    // Discard any bytes beyond the body.
    const part =
      chunk.length > this.#remainingBytes ? chunk.subarray(0, this.#remainingBytes) : chunk
    this.#remainingBytes -= part.length
    const now = performance.now()
    this.#startedAt = extendTimeoutForBytes(
      this.#startedAt,
      part.length,
      now,
      this.#limits.leastRate,
    )
    if (this.#remainingBytes === 0) this.#releaseSocket()
    const wantsMore = this.push(part)
    if (this.#remainingBytes === 0) {
      this.push(null)
    } else if (!wantsMore) {
      this.#socket.pause()
      this.#pauseTimeout()
    }
  }

  readonly #onEarlyEnd = (): void => {
    const receivedBytes = this.#contentLength - this.#remainingBytes
    const message = `the body ended after ${receivedBytes} of ${this.#contentLength} bytes`
    this.destroy(new ScgiClientError('ERR_SCGI_SHORT_BODY', message))
  }

  #releaseSocket(): void {
    this.#pauseTimeout()
    this.#socket.pause()
    this.#socket
      .off('data', this.#onData)
      .off('end', this.#onEarlyEnd)
      .off('close', this.#onEarlyEnd)
  }

  /**
   * Fails the stream if the timeout has passed. The deadline can move, so the timer checks again
   * when it fires. All bytes that arrived before the time `readUntil` have been read.
   */
  #checkTimeout(readUntil = performance.now()): void {
    const deadline = this.#startedAt + this.#limits.requestTimeout
    if (deadline > readUntil) {
      const remainingMs = Math.max(0, deadline - performance.now())
      if (Number.isFinite(remainingMs))
        this.#timeoutTimer = setTimeout(() => this.#checkTimeoutAfterPoll(), remainingMs)
      return
    }
    const message = `timed out after receiving ${this.#contentLength - this.#remainingBytes} of ${this.#contentLength} bytes of the body`
    this.destroy(new ScgiClientError('ERR_SCGI_REQUEST_TIMEOUT', message))
  }

  /** If the event loop was blocked, the timer fires before the bytes sent meanwhile are read. */
  #checkTimeoutAfterPoll(): void {
    const timer = this.#timeoutTimer
    const firedAt = performance.now()
    setImmediate(() => {
      if (this.#timeoutTimer === timer && this.#pausedAt === undefined) this.#checkTimeout(firedAt)
    })
  }

  #pauseTimeout(): void {
    if (this.#pausedAt !== undefined) return
    clearTimeout(this.#timeoutTimer)
    this.#pausedAt = performance.now()
  }
}
