/**
 * One HTTP/1 connection in a kid: takes each request from the parser to the app, and closes the
 * connection. Its parts keep the state: `ClientProgress` the phase and the timeouts,
 * `DispatchQueue` the slot, `ConnectionResponses` the app's work, and `KeepAlive` whether another
 * request may follow.
 */

import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { Slot } from '../../../kid/runtime/contract.js'
import { afterNextPollPhase } from '../../../kid/runtime/handler/after-poll.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { clientClosedStatus } from '../../../kid/runtime/requests.js'
import { isReadable } from '../../../system/descriptors.js'
import type { ConnectionSocket } from '../sockets/connection-socket.js'
import { onResponseClose } from './abandoned.js'
import { currentConnectionContext } from './async-context.js'
import { DispatchQueue, type QueueOwner } from './dispatch-queue.js'
import { sendServiceUnavailable, timeoutError } from './error-responses.js'
import { IsolatedRequest } from './isolated-request.js'
import { KeepAlive, type ServerKeepAlive } from './keep-alive.js'
import { ClientProgress } from './limits/client-progress.js'
import { type ObservedHttpRequest, observeRequest } from './observed-request.js'
import { isRequestComplete, validateRequestHead } from './request-headers.js'
import type { Relay, RequestRouter, RequestSource } from './request-router.js'
import { dispatchRequest, type EmitRequest } from './requests.js'
import { ConnectionResponses, isFlushed, type Response } from './responses.js'
import { resetIfTruncated } from './truncated-response.js'

/**
 * A property of the socket, because a WeakMap of sockets costs the garbage collector 20 us a
 * connection.
 */
export const httpConnectionKey = Symbol('preforkd.connection')

/**
 * Returns a socket's HTTP connection, or undefined if preforkd did not accept the socket. Apps
 * may also emit server events themselves, even without a socket.
 */
export function httpConnectionOf(
  socket: (Socket & { [httpConnectionKey]?: HttpConnection | undefined }) | undefined,
): HttpConnection | undefined {
  return socket?.[httpConnectionKey]
}

/**
 * A client that closes this soon after an unsafe request, as a beacon does, never meant to read the
 * response.
 */
const beaconCloseWindowMs = 200

/** State shared by all connections of a server. */
export interface SharedServerState extends ServerKeepAlive {
  readonly router: RequestRouter | undefined
  removeConnection(connection: HttpConnection): void
}

export class HttpConnection implements QueueOwner, RequestSource {
  readonly socket: Socket &
    Partial<
      Pick<
        ConnectionSocket,
        'expectsNothing' | 'clientHasEnded' | 'wasDropped' | 'framing' | 'owner' | 'descriptor'
      >
    >
  readonly kid: Kid
  readonly clientProgress: ClientProgress
  readonly queue: DispatchQueue
  declare hasRelayTimeout?: boolean
  readonly #responses: ConnectionResponses
  readonly #keepAlive: KeepAlive
  readonly #serverState: SharedServerState
  readonly #slot: Slot
  readonly #context = currentConnectionContext()
  /** Whether the router has handed the latest request to another kid. */
  #isRelayed = false
  /** Whether the latest request is a long poll or an event stream of a session. */
  #isStream = false
  #isolatedRequest: IsolatedRequest | undefined
  /**
   * The time of the latest request, cached during its synchronous handling. Reading the clock costs
   * 0.1 us.
   */
  #cachedRequestTime: number | undefined
  /** The status to log for requests that get no response. */
  #fallbackStatus = clientClosedStatus

  constructor(socket: Socket, kid: Kid, slot: Slot, serverState: SharedServerState) {
    this.socket = socket
    this.kid = kid
    this.#slot = slot
    this.#serverState = serverState
    this.clientProgress = new ClientProgress(socket, serverState.limits)
    this.#responses = new ConnectionResponses(this.clientProgress)
    this.queue = new DispatchQueue(this, slot, this.#responses)
    this.#keepAlive = new KeepAlive(serverState, slot, this.clientProgress, this.#responses)
    slot.activity = this.#responses
  }

  /** Whether another kid is serving the latest request. */
  get isRelaying(): boolean {
    return this.#isRelayed && this.#responses.latestResponse?.writableEnded === false
  }

  get hasResponse(): boolean {
    const { latestResponse } = this.#responses
    return (
      this.clientProgress.phase !== 'busy' ||
      this.#isStream ||
      latestResponse?.headersSent !== false
    )
  }

  /** Whether a response with `Connection: close` has been sent. */
  get isClosing(): boolean {
    const { clientProgress } = this
    if (clientProgress.phase === 'busy' && this.#keepAlive.hasSentClose)
      clientProgress.phase = 'over'
    return clientProgress.phase === 'over'
  }

  get idleSince(): number | undefined {
    return this.clientProgress.idleSince
  }

  isSilentAt(now: number): boolean {
    return this.clientProgress.isSilentAt(now)
  }

  /**
   * Called once the server has the connection. It needs no slot until the request headers are
   * complete.
   */
  onAttached(): void {
    const { phase } = this.clientProgress
    if (phase === 'idle' || phase === 'head') this.#slot.release()
  }

  // Requests.

  /**
   * Handles a new request. `emit` passes it to the app, now or when a slot is free. Requests after
   * a `Connection: close` response are ignored, and invalid ones are rejected.
   *
   * Every request runs this, so it creates no closure: V8 would allocate the captured variables
   * even on the paths that do not use it.
   */
  handleRequest(request: IncomingMessage, response: Response, emit: EmitRequest): void {
    // Node.js may emit `request` after `checkContinue` for the same request.
    if (this.#responses.has(response)) {
      dispatchRequest(request, response, emit)
      return
    }
    if (this.isClosing || this.#isolatedRequest?.acceptsRequest(request, response) === false) return
    const now = performance.now()
    if (this.#context !== undefined) this.#context.requestStartedAt = now
    this.#isStream = false
    const error = validateRequestHead(request)
    if (error !== undefined) {
      this.#rejectRequest(response, error, now)
      return
    }
    const relay = this.#serverState.router?.routeRequest(request, response, this)
    const observed = relay === undefined ? observeRequest(response, now, this.kid) : undefined
    this.#cachedRequestTime = now
    this.clientProgress.markRequestReceived(now)
    this.queue.onRequest()
    if (relay === undefined) this.#slot.checkClient(this.queue, now)
    this.#keepAlive.onRequest(request, response, this.kid)
    this.#responses.latestResponse = response
    this.#isRelayed = relay !== undefined
    if (relay !== undefined) this.#startRelay(relay, request, response, emit)
    else {
      this.queue.addRequest(request, response, emit)
      // A response that is already sent needs no listener.
      if (this.clientProgress.phase === 'idle' || (response._last === true && isFlushed(response)))
        observed?.end(this.#fallbackStatus, this.#cachedRequestTime)
      else {
        this.#responses.addOpenResponse(response)
        this.#awaitResponse(response, observed)
      }
    }
    this.#cachedRequestTime = undefined
  }

  #rejectRequest(response: Response, error: Error, now: number): void {
    const observed = observeRequest(response, now, this.kid)
    onResponseClose(response, () => observed?.end(this.#fallbackStatus))
    this.socket.emit('error', error)
  }

  /** Hands a request to another kid, which also records it. The relay may give it back. */
  #startRelay(relay: Relay, request: IncomingMessage, response: Response, emit: EmitRequest): void {
    this.#closeAfterIfNeeded(response)
    this.#awaitResponse(response, undefined)
    relay(() => {
      if (response === this.#responses.latestResponse) this.#isRelayed = false
      const observed = observeRequest(response, performance.now(), this.kid)
      response.once('close', () => observed?.end(this.#fallbackStatus))
      this.#responses.addOpenResponse(response)
      this.queue.addReturnedRequest(request, response, emit)
    })
  }

  markStream(releasesSlot: boolean): void {
    this.#isStream = true
    if (releasesSlot) this.queue.releaseAfterDispatch()
  }

  dispatch(request: IncomingMessage, response: Response, emit: EmitRequest): void {
    // The client disconnected or was rejected during the wait. The app never sees the request, so
    // do not wait for it to end.
    if (!this.socket.writable) this.#responses.deleteOpenResponse(response)
    else {
      this.#closeAfterIfNeeded(response)
      dispatchRequest(request, response, emit)
    }
  }

  #closeAfterIfNeeded(response: Response): void {
    this.#keepAlive.closeAfterIfNeeded(response, this.#cachedRequestTime ?? performance.now())
  }

  onDispatched(): void {
    // The response will end later, so save reading the clock.
    if (this.#responses.latestResponse?.writableEnded !== true) return
    const now = performance.now()
    if (this.#cachedRequestTime !== undefined) this.#cachedRequestTime = now
    this.#releaseSlotIfFlushed(now)
  }

  #awaitResponse(response: Response, observed: ObservedHttpRequest | undefined): void {
    this.socket.framing = this
    if (this.socket.owner?.belongsToApp === false) {
      if (response.writableEnded) this.offloadResponse()
      else response.on('prefinish', onResponseEnd)
    }
    onResponseClose(response, () => {
      const responses = this.#responses
      if (response.writableEnded) responses.deleteOpenResponse(response)
      const now = performance.now()
      observed?.end(this.#fallbackStatus, now)
      // Only relayed requests are left of a pipeline.
      if (this.#isRelayed && responses.oldestOpenResponse === undefined) this.queue.release()
      const { socket } = this
      if (socket.destroyed) {
        if (!response.writableFinished) this.#slot.clientGone()
      } else if (!this.isClosing) this.#releaseSlotIfFlushed(now)
      // Node.js has already done this, unless the app set `Connection: keep-alive` itself.
      else if (response === responses.latestResponse) socket.destroySoon()
    })
  }

  /** Lets the kernel take the rest of a response that has ended. */
  offloadResponse(): void {
    if (!this.socket.owner?.offloadResponse?.()) return
    this.clientProgress.isOffloaded = true
    // It would start long before a slow client has the response.
    this.#keepAlive.disableNodeTimer()
  }

  /**
   * Releases the slot once the latest response is flushed. Node.js sends responses in order, so
   * earlier ones are flushed too. The request body may still be arriving.
   */
  #releaseSlotIfFlushed(now: number): void {
    const { latestResponse } = this.#responses
    if (this.clientProgress.phase !== 'busy' || latestResponse === undefined) return
    if (!isFlushed(latestResponse) || this.isClosing) return
    this.queue.release()
    if (!isRequestComplete(latestResponse.req)) return
    this.clientProgress.waitForNextRequest('idle', now)
    // Otherwise a request of each connection would survive every scavenge, and V8 would grow the
    // young generation for them.
    this.#responses.latestResponse = undefined
  }

  /**
   * Sends a 503 if no response has started, as the parent does for connections in the backlog. With
   * `hasSlot`, the request exceeded connectionTimeout; otherwise it got no slot within shedAfter.
   */
  refuse(hasSlot: boolean): boolean {
    const response = this.#responses.oldestOpenResponse
    // After an Upgrade only the app may write to the socket, and an Upgrade has no response object.
    const isUpgraded = hasSlot && (this.clientProgress.phase !== 'busy' || response === undefined)
    if (isUpgraded || response?.headersSent || !this.socket.writable) return false
    this.clientProgress.phase = 'over'
    this.#fallbackStatus = 503
    // The app never saw the queued requests, so do not wait for them to end.
    if (!hasSlot) this.#responses.clearOpenResponses()
    sendServiceUnavailable(this.socket)
    return true
  }

  // Upgrades.

  /**
   * Switches the connection to another protocol, which ends the HTTP timeouts. `begin` runs once a
   * slot is free, unless `relay` hands the connection to another kid.
   */
  switchProtocol(begin: () => void, relay?: Relay): void {
    this.clientProgress.markUpgraded()
    const serveHere = () =>
      this.queue.runWithSlot(() => {
        if (this.socket.writable) begin()
      }, true)
    if (relay === undefined) serveHere()
    else relay(serveHere)
  }

  /**
   * Prepares to dispatch a request of `length` bytes without its Upgrade header. Does nothing and
   * returns false if the request has already arrived in full.
   */
  isolate(request: IncomingMessage, length: number): boolean {
    const endOffset = this.clientProgress.requestEndOffset(length)
    if (this.socket.bytesRead >= endOffset) return false
    this.#isolatedRequest ??= new IsolatedRequest(request, this.socket, endOffset, () => {
      this.#isolatedRequest = undefined
    })
    return true
  }

  /** Handles a declined Upgrade. Calls `reparse` once all earlier responses have been sent. */
  reparseAfterResponses(reparse: () => void): void {
    const { latestResponse } = this.#responses
    // A response may be fully sent before Node.js emits its `close`, so wait for that event. One
    // that was sent synchronously finishes in the next tick, before the socket flows again.
    if (latestResponse?.destroyed === false)
      latestResponse.once('close', () => this.reparseAfterResponses(reparse))
    else if (!this.isClosing && !this.socket.destroyed) {
      this.clientProgress.waitForNextRequest('head', performance.now())
      reparse()
    }
  }

  // Closing.

  /** Checks the timeouts. Called every `tickMs`. */
  onTick(now: number, tickMs: number): void {
    const { clientProgress } = this
    if (this.#slot.isDetached) {
      clientProgress.stopSendTimeout()
      return
    }
    clientProgress.pollDelivery(now)
    if (!this.hasRelayTimeout) clientProgress.enforceSendTimeout(this)
    if (this.queue.state === 'waits') clientProgress.extendTimeouts(tickMs)
    // The rest of the request body may have arrived after the response.
    this.#releaseSlotIfFlushed(now)
    this.#keepAlive.updateNodeTimer()
    const { latestResponse } = this.#responses
    if (!clientProgress.hasTimedOut(now, tickMs, latestResponse?.req)) return
    if (clientProgress.phase === 'idle') {
      this.#endIfStillIdle()
      return
    }
    // The client timed out. As in Node.js, it gets a 408 or whatever a `clientError` listener
    // sends, unless it already has its response.
    this.#slot.markCut()
    const isAnswered = clientProgress.phase === 'busy' && latestResponse?.writableFinished === true
    if (!isAnswered) this.socket.emit('error', timeoutError())
    this.#end()
  }

  extendTimeouts(delayMs: number): void {
    this.clientProgress.extendTimeouts(delayMs)
  }

  /** Makes the pending response close the connection, unless its headers are already sent. */
  onDrain(): void {
    const { latestResponse } = this.#responses
    if (this.queue.state !== 'waits' && latestResponse?.headersSent === false)
      this.#closeAfterIfNeeded(latestResponse)
  }

  /**
   * Closes the connection if it is idle between requests, or if its client connected a while ago
   * and has sent nothing.
   */
  endIfIdle(): void {
    if (this.idleSince !== undefined || this.isSilentAt(performance.now())) this.#endIfStillIdle()
  }

  /** Destroys an idle connection of a proxy, unless a request has arrived, also in the kernel. */
  evict(): boolean {
    const { socket, clientProgress } = this
    if (!clientProgress.hasProxyKeepAlive || !clientProgress.isStillIdle) return false
    if (socket.destroyed || isReadable(socket.descriptor ?? -1)) return false
    socket.destroy()
    return true
  }

  /** Destroys the connection, because the kid has too many or the client has stopped reading. */
  drop(): void {
    this.#slot.markCut()
    this.socket.wasDropped = true
    this.socket.destroy()
  }

  /** Called just before the socket is destroyed. If an app does that, it closes as under node. */
  onDestroy(): void {
    const { socket } = this
    socket.framing = undefined
    if (socket.owner?.belongsToApp && !socket.wasDropped) return
    const response = this.#responses.oldestOpenResponse ?? this.#responses.latestResponse
    if (response !== undefined) resetIfTruncated(response, socket)
  }

  /** Handles the close of the socket. Call it before the app's listeners run. */
  onClose(): void {
    this.#keepAlive.onClose()
    this.clientProgress.stopSendTimeout()
    if (this.queue.state !== 'waits') this.#abandonResponses()
    this.#serverState.removeConnection(this)
  }

  #abandonResponses(): void {
    const { clientHasEnded = true } = this.socket
    if (clientHasEnded && this.#hasClientGivenUp()) this.#slot.countAbandoned(this.queue)
    this.#responses.markAbandoned(!clientHasEnded || this.#slot.isGoneSignalUsed)
  }

  /**
   * Call it after the client has closed. A beacon closes right after its POST and expects no
   * response.
   */
  #hasClientGivenUp(): boolean {
    if (this.hasResponse || this.#isRelayed) return false
    return (
      this.queue.isSafe || this.clientProgress.phaseAgeMs(performance.now()) > beaconCloseWindowMs
    )
  }

  /*
   * A request may be in flight right now. If it has arrived, it is read first and served. If it
   * arrives later, the app never sees it, so the client can retry as after any keep-alive close.
   */
  #endIfStillIdle(): void {
    afterNextPollPhase(() => {
      if (!this.clientProgress.isStillIdle) return
      // Once the client has its last response, an RST loses nothing.
      this.socket.expectsNothing = true
      this.#end()
    })
  }

  #end(): void {
    this.clientProgress.phase = 'over'
    this.socket.destroySoon()
  }
}

/** All responses share this listener, so a request needs no closure. */
function onResponseEnd(this: Response): void {
  httpConnectionOf(this.socket ?? undefined)?.offloadResponse()
}
