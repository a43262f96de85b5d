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
  /** Since when the handler has not been reading; undefined while it waits for the client. */
  #pausedAt: number | undefined
  #timeoutTimer: NodeJS.Timeout | undefined
  /** An async iterator listens for `readable` even while the body of its loop runs. */
  #isIterated = false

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
    this.on('pause', () => this.#pauseTimeout())
    this.on('newListener', (event) => event === 'readable' && this.#resumeTimeout())
    socket.on('data', this.#onData).on('end', this.#onEarlyEnd).on('close', this.#onEarlyEnd)
    if (socket.destroyed) this.#onEarlyEnd()
  }

  override [Symbol.asyncIterator](): ReturnType<Readable[typeof Symbol.asyncIterator]> {
    this.#isIterated = true
    return super[Symbol.asyncIterator]()
  }

  override iterator(...args: Parameters<Readable['iterator']>): ReturnType<Readable['iterator']> {
    this.#isIterated = true
    return super.iterator(...args)
  }

  /** `_read` would not show whether the handler waits, because the stream also reads ahead. */
  override read(size?: number): Buffer | string | null {
    if (size === 0) return super.read(0)
    this.#pauseTimeout()
    const chunk = super.read(size)
    if (chunk === null || this.#mayWantMore) this.#resumeTimeout()
    return chunk
  }

  override _read(): void {
    if (this.#remainingBytes > 0) this.#socket.resume()
  }

  /** Whether a reader that has just got data may be waiting for the next, without asking again. */
  get #mayWantMore(): boolean {
    if (this.#isIterated || this.readableLength > 0) return false
    return !this.isPaused() || this.listenerCount('readable') > 0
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
    const now = this.#pausedAt ?? performance.now()
    this.#startedAt = extendTimeoutForBytes(
      this.#startedAt,
      part.length,
      now,
      this.#limits.leastRate,
    )
    if (this.#remainingBytes === 0) this.#releaseSocket()
    // The handler's `data` listeners run within `push`.
    this.#pauseTimeout()
    const hasRoom = this.push(part)
    if (this.#remainingBytes === 0) this.push(null)
    else if (!hasRoom) this.#socket.pause()
    if (this.#mayWantMore) this.#resumeTimeout()
  }

  readonly #onEarlyEnd = (): void => {
    const receivedBytes = this.#contentLength - this.#remainingBytes
    const message = `the body ended after ${receivedBytes} of ${this.#contentLength} bytes`
    this.destroy(new ScgiClientError('ERR_SCGI_SHORT_BODY', message))
  }

  #releaseSocket(): void {
    this.#pauseTimeout()
    clearTimeout(this.#timeoutTimer)
    this.#socket.pause()
    this.#socket
      .off('data', this.#onData)
      .off('end', this.#onEarlyEnd)
      .off('close', this.#onEarlyEnd)
  }

  #pauseTimeout(): void {
    this.#pausedAt ??= performance.now()
  }

  #resumeTimeout(): void {
    if (this.#pausedAt === undefined || this.#remainingBytes === 0 || this.destroyed) return
    this.#startedAt += performance.now() - this.#pausedAt
    this.#pausedAt = undefined
    if (this.#timeoutTimer === undefined) this.#startTimer()
  }

  #startTimer(): void {
    const remainingMs = this.#startedAt + this.#limits.requestTimeout - performance.now()
    if (!Number.isFinite(remainingMs)) return
    // If the event loop was blocked, the timer fires before the bytes sent meanwhile are read.
    const checkAfterPoll = () => setImmediate((at) => this.#checkTimeout(at), performance.now())
    this.#timeoutTimer = setTimeout(checkAfterPoll, Math.max(0, remainingMs))
  }

  /**
   * Fails the stream if the timeout has passed. The deadline can move, so the timer may have to
   * start again. All bytes that arrived before the time `readUntil` have been read.
   */
  #checkTimeout(readUntil: number): void {
    this.#timeoutTimer = undefined
    if (this.#pausedAt !== undefined) return
    if (this.#startedAt + this.#limits.requestTimeout > readUntil) {
      this.#startTimer()
      return
    }
    const message = `timed out after receiving ${this.#contentLength - this.#remainingBytes} of ${this.#contentLength} bytes of the body`
    this.destroy(new ScgiClientError('ERR_SCGI_REQUEST_TIMEOUT', message))
  }
}
