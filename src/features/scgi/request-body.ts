/**
 * The body of an SCGI request: a stream of exactly CONTENT_LENGTH bytes from the socket, with
 * backpressure.
 */

import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { begunAfter } from '../../kid/kernel/handler/request-time.js'
import { ScgiClientError } from './client-error.js'
import type { ScgiLimits } from './limits.js'

/**
 * Fails with an ScgiClientError if the client disconnects early or exceeds `requestTimeout`.
 * Destroying the stream only pauses the socket.
 */
export class RequestBody extends Readable {
  readonly #socket: Socket
  readonly #length: number
  #missing: number
  readonly #limits: ScgiLimits
  /** The start of `requestTimeout`, moved forward by received bytes and by pauses. */
  #since: number
  /** When backpressure paused the socket; undefined while the stream is waiting for the client. */
  #pausedAt: number | undefined
  #timer: NodeJS.Timeout | undefined

  /**
   * Takes a paused socket, which nothing else may read until this stream has ended or is destroyed.
   */
  constructor(socket: Socket, length: number, begun: number, limits: ScgiLimits) {
    super()
    this.#socket = socket
    this.#length = length
    this.#missing = length
    this.#limits = limits
    this.#since = begun
    this.#pausedAt = performance.now()
    // A handler that ignores the body has no `error` listener, and an unhandled error would crash
    // the kid.
    this.on('error', () => {})
    if (length === 0) {
      this.push(null)
      return
    }
    socket.on('data', this.#onData).on('end', this.#onShort).on('close', this.#onShort)
    if (socket.destroyed) this.#onShort()
  }

  override _read(): void {
    if (this.#missing === 0) return
    this.#socket.resume()
    if (this.#pausedAt === undefined) return
    this.#since += performance.now() - this.#pausedAt
    this.#pausedAt = undefined
    this.#look()
  }

  override _destroy(error: Error | null, callback: (error?: Error | null) => void): void {
    if (this.#missing > 0) this.#letGo()
    callback(error)
  }

  readonly #onData = (piece: Buffer): void => {
    // Discard any bytes beyond the body.
    const part = piece.length > this.#missing ? piece.subarray(0, this.#missing) : piece
    this.#missing -= part.length
    const now = performance.now()
    this.#since = begunAfter(this.#since, part.length, now, this.#limits.leastRate)
    if (this.#missing === 0) this.#letGo()
    const wantsMore = this.push(part)
    if (this.#missing === 0) {
      this.push(null)
    } else if (!wantsMore) {
      this.#socket.pause()
      this.#stopWaiting()
    }
  }

  readonly #onShort = (): void => {
    const came = this.#length - this.#missing
    const message = `the body ended after ${came} of ${this.#length} bytes`
    this.destroy(new ScgiClientError('ERR_SCGI_SHORT_BODY', message))
  }

  #letGo(): void {
    this.#stopWaiting()
    this.#socket.pause()
    this.#socket.off('data', this.#onData).off('end', this.#onShort).off('close', this.#onShort)
  }

  /**
   * Fails the stream if the timeout has passed. The deadline can move, so the timer checks again
   * when it fires.
   */
  #look(): void {
    const left = this.#since + this.#limits.requestTimeout - performance.now()
    if (left > 0) {
      if (Number.isFinite(left)) this.#timer = setTimeout(() => this.#look(), left)
      return
    }
    const message = `timed out after receiving ${this.#length - this.#missing} of ${this.#length} bytes of the body`
    this.destroy(new ScgiClientError('ERR_SCGI_REQUEST_TIMEOUT', message))
  }

  #stopWaiting(): void {
    if (this.#pausedAt !== undefined) return
    clearTimeout(this.#timer)
    this.#pausedAt = performance.now()
  }
}
