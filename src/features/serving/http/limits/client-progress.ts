/** Tracks the phase of an HTTP/1 client and the timeouts that apply to it. */

import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import { extendTimeoutForBytes } from '../../../../kid/runtime/handler/request-time.js'
import { resetOnClose } from '../../../../system/descriptors.js'
import type { ConnectionSocket } from '../../sockets/connection-socket.js'
import {
  type IdleTimer,
  startIdleTimer,
  trackSocketProgress,
} from '../../sockets/transfer-progress.js'
import type { HttpLimits } from './limits.js'
import { proxyKeepAliveMs } from './proxy-keep-alive.js'

/*
 * Node.js enforces headersTimeout and requestTimeout for servers that listen, and an app that
 * calls `listen()` keeps that behavior. For other apps, Node's versions would do harm. They count
 * from the connect, although load balancers connect in advance. They cut off clients whose data
 * arrived while the event loop was blocked. And they count time in which the app does not read.
 */

/*
 * - idle: no byte of the next request has arrived.
 * - head: part of the request headers has arrived.
 * - busy: one or more requests are being answered, waiting for a slot, or still arriving.
 * - over: `Connection: close` was sent, and further requests are ignored.
 * - upgraded: the connection has switched to another protocol, or is a tunnel.
 */
type HttpPhase = 'idle' | 'head' | 'busy' | 'over' | 'upgraded'

/** A new connection counts as silent if it has sent nothing for this long. */
export const silentClientAfterMs = 1_000

export class ClientProgress {
  phase: HttpPhase
  readonly socket: Socket
  /**
   * Whether `proxyKeepAliveMs` applies, because the client is probably a proxy and should be the
   * one to close the connection. Undefined until that is known.
   */
  hasProxyKeepAlive: boolean | undefined
  /** The value of `bytesRead` at the start of the latest request, if that is known. */
  requestOffset: number | undefined
  /** Whether the send buffer was enlarged. The timeouts then treat its content as unsent. */
  isOffloaded = false
  /** Whether such a buffer may still hold output. */
  isDelivering = false
  readonly #limits: HttpLimits
  /**
   * When the phase, or the latest pipelined request, started. Moved forward as body bytes arrive.
   */
  #phaseStartedAt = performance.now()
  /** `bytesRead` when the connection was last idle, or at the last check of the body. */
  #bytesReadAtRequestEnd: number
  #sendTimer: IdleTimer | undefined

  constructor(socket: Socket, limits: HttpLimits) {
    this.socket = socket
    this.#limits = limits
    this.#bytesReadAtRequestEnd = socket.bytesRead
    // The start of a request may have been read along with the PROXY header.
    this.phase = this.#bytesReadAtRequestEnd === 0 ? 'idle' : 'head'
  }

  /** Whether the client connected a while ago and has sent nothing. */
  isSilentAt(now: number): boolean {
    const { bytesRead, destroyed } = this.socket
    return (
      this.phase === 'idle' &&
      bytesRead === 0 &&
      !destroyed &&
      now - this.#phaseStartedAt >= silentClientAfterMs
    )
  }

  /** When the last response ended; undefined before the first one and during a request. */
  get idleSince(): number | undefined {
    if (this.phase !== 'idle' || this.#bytesReadAtRequestEnd === 0) return undefined
    return this.isDelivering ? performance.now() : this.#phaseStartedAt
  }

  /** Whether the connection is idle and no bytes have arrived since. */
  get isStillIdle(): boolean {
    return this.phase === 'idle' && this.socket.bytesRead === this.#bytesReadAtRequestEnd
  }

  /** Milliseconds since the current phase started. */
  phaseAgeMs(now: number): number {
    return now - this.#phaseStartedAt
  }

  /**
   * The value of `bytesRead` at the end of the current request of `length` bytes. NaN if its start
   * is unknown.
   */
  requestEndOffset(length: number): number {
    return this.phase === 'idle' || this.phase === 'head'
      ? this.#bytesReadAtRequestEnd + length
      : Number.NaN
  }

  /** Enters the phase `busy`. The request's timeout counts from its first byte. */
  markRequestReceived(now: number): void {
    if (this.phase !== 'head') this.#phaseStartedAt = now
    this.requestOffset = this.phase === 'busy' ? undefined : this.#bytesReadAtRequestEnd
    this.phase = 'busy'
  }

  /** Waits for the next request. Pass `head` if part of it has already arrived. */
  waitForNextRequest(phase: 'idle' | 'head', now: number): void {
    this.phase = phase
    this.#phaseStartedAt = now
    this.#bytesReadAtRequestEnd = this.socket.bytesRead
    this.isDelivering = this.isOffloaded
  }

  /** Postpones the keep-alive timeout until offloaded output has arrived. Call it at each tick. */
  pollDelivery(now: number): void {
    if (!this.isOffloaded) return
    if (this.isDelivering && this.phase === 'idle') this.#phaseStartedAt = now
    this.isDelivering = (this.socket as ConnectionSocket).owner?.isOutputHeld === true
  }

  /** Switches to another protocol, which ends the HTTP timeouts. */
  markUpgraded(): void {
    this.phase = 'upgraded'
    this.stopSendTimeout()
  }

  /**
   * Extends the timeouts after the event loop was blocked, because the client's data may be waiting
   * unread. Also leaves out time that the request has spent waiting for a slot.
   */
  extendTimeouts(delayMs: number): void {
    this.#phaseStartedAt += delayMs
  }

  /**
   * Drops `connection` if its client stops reading. Call this at each tick. The timer runs only
   * while output is buffered, so that a slow app is not mistaken for a slow client.
   */
  enforceSendTimeout(connection: { drop(): void }): void {
    const { socket } = this
    const { sendTimeout } = this.#limits
    if (this.phase === 'upgraded' || sendTimeout === Number.POSITIVE_INFINITY) return
    const hasOutput = socket.writableLength > 0 || this.isDelivering
    // A timeout that the app has set overrides ours.
    if (!hasOutput || socket.timeout) this.stopSendTimeout()
    else {
      // `http()` also serves sockets that preforkd did not accept.
      const { descriptor = -1 } = socket as Partial<ConnectionSocket>
      const drop = (): void => {
        // The kernel may finish a whole response, but part of one is not worth its memory.
        const isCut = this.isDelivering && socket.writableLength > 0
        // This fails only if the client has gone.
        if (isCut && !socket.destroyed) resetOnClose(descriptor)
        connection.drop()
      }
      this.#sendTimer ??= startIdleTimer(trackSocketProgress(descriptor, socket), sendTimeout, drop)
    }
  }

  stopSendTimeout(): void {
    this.#sendTimer?.stop()
    this.#sendTimer = undefined
  }

  /** Whether the client has timed out. `request` is its latest request. Called every `tickMs`. */
  hasTimedOut(now: number, tickMs: number, request: IncomingMessage | undefined): boolean {
    if (this.phase === 'idle' && !this.isStillIdle) {
      this.phase = 'head'
      this.#phaseStartedAt = now
    }
    const isReceivingBody = this.phase === 'busy' && request?.complete === false
    if (isReceivingBody) this.#extendTimeoutForBody(request, now, tickMs)
    return now - this.#phaseStartedAt >= this.#timeoutMs(isReceivingBody, tickMs)
  }

  #extendTimeoutForBody(request: IncomingMessage, now: number, tickMs: number): void {
    // The app has left data unread, so the delay is not the client's fault.
    if (request.readableLength > 0) this.#phaseStartedAt += tickMs
    const newBytes = this.socket.bytesRead - this.#bytesReadAtRequestEnd
    this.#bytesReadAtRequestEnd += newBytes
    this.#phaseStartedAt = extendTimeoutForBytes(
      this.#phaseStartedAt,
      newBytes,
      now,
      this.#limits.leastRate,
    )
  }

  /** The timeout of the current phase. */
  #timeoutMs(isReceivingBody: boolean, tickMs: number): number {
    const { headersTimeout, requestTimeout } = this.#limits
    const { keepAliveTimeout, keepAliveBufferMs = tickMs } = this.#limits
    if (this.phase === 'head') return headersTimeout
    if (isReceivingBody) return requestTimeout
    if (this.phase !== 'idle') return Infinity
    if (this.#bytesReadAtRequestEnd > 0 && this.hasProxyKeepAlive) return proxyKeepAliveMs
    // Node.js closes the connection at the same time, unless the app listens for `timeout`.
    if (this.#bytesReadAtRequestEnd > 0) return keepAliveTimeout + keepAliveBufferMs
    // The kid's firstByteTimeout covers a silent client, but not one that has completed a TLS
    // handshake.
    return 'encrypted' in this.socket ? headersTimeout : Infinity
  }
}
