/**
 * The keep-alive of one HTTP/1 connection: detects a reverse proxy, and decides for each response
 * whether it closes the connection.
 */

import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { closeReason } from '../../../kid/runtime/close-reason.js'
import type { Slot } from '../../../kid/runtime/contract.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import type { CloseReason } from '../../../protocol/close-reasons.js'
import type { ConnectionSocket } from '../sockets/connection-socket.js'
import type { ClientProgress } from './limits/client-progress.js'
import type { HttpLimits } from './limits/limits.js'
import { isForwarded, proxyKeepAliveMs } from './limits/proxy-keep-alive.js'
import type { ProxyConnections } from './proxy-connections.js'
import { isRequestComplete, measureRequestLength } from './request-headers.js'
import type { ConnectionResponses, Response } from './responses.js'

/** A request that waited this long closes its connection, even if the client is remote. */
const longWaitMs = 200
/** A body that ends this soon after the response's headers was on its way already. */
const shortUploadMs = 500

/** The keep-alive state that all connections of a server share. */
export interface ServerKeepAlive {
  readonly limits: HttpLimits
  readonly proxies: ProxyConnections
  /** The delay of Node's keep-alive timer, which starts after each response. */
  readonly keepAliveDelayMs: number
  /** Whether Node.js uses this delay for its keep-alive timer, and for no other. */
  isKeepAliveDelay(delayMs: number): boolean
  /** Logs a warning, once, if the app's keepAliveTimeout is too short for common proxies. */
  warnIfKeepAliveIsShort(kid: Kid): void
}

export class KeepAlive {
  readonly #server: ServerKeepAlive
  readonly #slot: Slot
  readonly #progress: ClientProgress
  readonly #socket: Socket & Partial<Pick<ConnectionSocket, 'expectsNothing' | 'ignoresTimeout'>>
  readonly #responses: ConnectionResponses
  /** Whether we turned off the keep-alive that the client requested for the latest response. */
  #isForcedClose = false
  #isCloseCounted = false
  /** True until the first request is dispatched. */
  #isFirstRequest = true
  /** Whether the connection counts toward the kid's limit of idle proxy connections. */
  #hasProxyLimit = false
  /** Whether a close was postponed for a body that then ended at once. */
  #hadShortUpload = false

  constructor(
    server: ServerKeepAlive,
    slot: Slot,
    progress: ClientProgress,
    responses: ConnectionResponses,
  ) {
    this.#server = server
    this.#slot = slot
    this.#progress = progress
    this.#socket = progress.socket
    this.#responses = responses
  }

  /** Whether the latest response has been sent with `Connection: close`. */
  get hasSentClose(): boolean {
    const { latestResponse } = this.#responses
    // The connection closes even if the app sets `Connection: keep-alive` itself.
    return (
      latestResponse?._last === true ||
      (this.#isForcedClose && latestResponse?.headersSent === true)
    )
  }

  /** Call this for a new request, before its response becomes the latest. */
  onRequest(request: IncomingMessage, response: Response, kid: Kid): void {
    const progress = this.#progress
    if (progress.hasProxyKeepAlive === undefined && response.shouldKeepAlive)
      this.#detectProxy(request, kid)
    // Let Node.js write the `Keep-Alive` header. If we set it, the app would see it among its own
    // headers.
    if (progress.hasProxyKeepAlive && response._keepAliveTimeout !== undefined) {
      response._keepAliveTimeout = proxyKeepAliveMs
    }
    // The request is pipelined, so the previous response must not close the connection after all.
    const { latestResponse: previous } = this.#responses
    if (this.#isForcedClose && previous?.headersSent === false) previous.shouldKeepAlive = true
    this.#isForcedClose = false
  }

  /**
   * Turns off keep-alive if the connection should close. Only the latest response may do that, or
   * the pipelined requests behind it would be lost. Call this before the request is dispatched.
   */
  closeAfterIfNeeded(response: Response, now: number): void {
    if (response !== this.#responses.latestResponse) return
    if (!response.shouldKeepAlive) this.#skipLingering(response)
    else {
      const reason = this.#findCloseReason(now)
      if (reason !== undefined) {
        if (isRequestComplete(response.req)) this.#closeAfterResponse(response, reason)
        else this.#closeUnlessUploading(response, reason)
      }
    }
    this.#isFirstRequest = false
  }

  onClose(): void {
    if (this.#hasProxyLimit) this.#server.proxies.delete(this.#progress)
  }

  #findCloseReason(now: number): CloseReason | undefined {
    const { limits, proxies } = this.#server
    const slot = this.#slot
    // Measuring prompts the parent and adapts the proxy limit, so skip it if the result is known.
    const reason = closeReason(slot, limits.keepAliveTimeout === 0)
    if (reason !== undefined) return reason
    if (slot.parking.isPredraining) return 'drain'
    // Keep-alive did not cause the wait of a connection's first request.
    const waitedMs = this.#isFirstRequest ? 0 : slot.measureWaitMs(now)
    if (waitedMs >= longWaitMs) return 'longWait'
    return this.#hasProxyLimit && proxies.exceedsProxyLimit(waitedMs > 0, slot.parking.maxKids, now)
      ? 'proxyLimit'
      : undefined
  }

  #closeAfterResponse(response: Response, reason: CloseReason): void {
    const { parking } = this.#slot
    response.shouldKeepAlive = false
    this.#isForcedClose = true
    if (reason === 'rebalance') parking.onRebalanced()
    if (!this.#isCloseCounted) parking.countClose(reason)
    this.#isCloseCounted = true
  }

  /**
   * An app may answer early and go on reading the body. Node.js discards that body when the
   * connection closes, and many clients stop sending it when they see `Connection: close`. So the
   * decision waits for the response's headers, and a later response or an idle time may close.
   */
  #closeUnlessUploading(response: Response, reason: CloseReason): void {
    const { writeHead, req: request } = response
    const socket = this.#socket
    const isLatest = () => response === this.#responses.latestResponse
    // A short body arrives with its head, but is parsed only after the app has got the request.
    const endOffset = (this.#progress.requestOffset ?? Number.NaN) + measureRequestLength(request)
    const isUploading = () =>
      request.listenerCount('data') + request.listenerCount('readable') > 0 &&
      !(request.complete || socket.bytesRead >= endOffset)
    const decideAndWriteHead = (...args: unknown[]): Response => {
      const mayPostpone = reason !== 'disabled' && !this.#hadShortUpload && isUploading()
      if (mayPostpone) this.#timeUpload(request)
      else if (isLatest() && response.shouldKeepAlive) this.#closeAfterResponse(response, reason)
      return Reflect.apply(writeHead, response, args)
    }
    response.writeHead = decideAndWriteHead
    // The app may also begin to read after its headers. This runs before Node's own listener.
    response.prependOnceListener('finish', () => {
      if (!isLatest() || !this.#isForcedClose || !isUploading() || socket.writableEnded) return
      this.#isForcedClose = false
      response._last = false
      this.#progress.phase = 'busy'
    })
  }

  /** A client that only sends short bodies in chunks would otherwise keep its connection forever. */
  #timeUpload(request: IncomingMessage): void {
    const respondedAt = performance.now()
    request.once('end', () => {
      this.#hadShortUpload = performance.now() - respondedAt < shortUploadMs
    })
  }

  /** Decides at the first keep-alive request whether to treat the client as a reverse proxy. */
  #detectProxy(request: IncomingMessage, kid: Kid): void {
    const { limits, proxies } = this.#server
    const progress = this.#progress
    const { peerKind } = this.#slot
    progress.hasProxyKeepAlive = peerKind !== 'remote' && limits.isDefaultKeepAlive
    // A load balancer that uses the PROXY protocol opens one connection per client, and reopening a
    // TLS connection is expensive.
    this.#hasProxyLimit = peerKind === 'local' && !('encrypted' in this.#socket)
    if (this.#hasProxyLimit) proxies.add(progress)
    if (progress.hasProxyKeepAlive) this.disableNodeTimer()
    // A local client may also be curl or a health check, which is no reason for a warning.
    if (peerKind === 'proxyProtocol' || (peerKind === 'local' && isForwarded(request.headers)))
      this.#server.warnIfKeepAliveIsShort(kid)
  }

  /** Leaves the keep-alive timeout to `ClientProgress` alone, except after a refused upload. */
  disableNodeTimer(): void {
    this.#socket.ignoresTimeout ??= this.#isKeepAliveTimer.bind(this)
  }

  /**
   * Turns Node's timer off once the rest of a refused upload has arrived, and while the client
   * still receives an offloaded refusal. Call it at each tick.
   */
  updateNodeTimer(): void {
    const socket = this.#socket
    if (socket.timeout) {
      if (socket.ignoresTimeout?.(socket.timeout)) socket.setTimeout(0)
    } else if (this.#progress.isOffloaded && this.#hasRefusedUpload) {
      const delayMs = this.#server.keepAliveDelayMs
      if (this.#server.isKeepAliveDelay(delayMs)) socket.setTimeout(delayMs)
    }
  }

  /** Such a connection may never become idle, so only Node's timer would close it soon. */
  get #hasRefusedUpload(): boolean {
    const { latestResponse: response } = this.#responses
    if (response === undefined || response.statusCode < 400) return false
    return response.writableFinished && !response.req.complete && !this.#progress.isDelivering
  }

  /**
   * Whether `socket.setTimeout(timeoutMs)` is Node's keep-alive timer. A proxy was promised more
   * time, and an app's `timeout` listener would close its connection early.
   */
  #isKeepAliveTimer(timeoutMs: number): boolean {
    return (
      this.#server.isKeepAliveDelay(timeoutMs) &&
      this.#progress.phase !== 'upgraded' &&
      this.#responses.latestResponse?.writableFinished !== false &&
      !this.#hasRefusedUpload
    )
  }

  /**
   * The client sent `Connection: close`, so the socket need not linger once the request is
   * complete.
   */
  #skipLingering(response: Response): void {
    const { req: request } = response
    const socket = this.#socket
    socket.expectsNothing = isRequestComplete(request)
    if (socket.expectsNothing) return
    // Runs before Node's own listener, which closes the connection.
    response.prependOnceListener('finish', () => {
      socket.expectsNothing = request.complete
    })
  }
}
