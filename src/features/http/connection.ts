/**
 * One HTTP/1 connection in a kid: dispatches its requests to the app as slots allow, and decides
 * when it closes.
 */

import { AsyncResource } from 'node:async_hooks'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { type ResponseKind, type Slot, slotOf, type Work } from '../../kid/runtime/contract.js'
import { afterNextPoll } from '../../kid/runtime/handler/after-poll.js'
import type { Kid } from '../../kid/runtime/handler/handler.js'
import type { ConnectionSocket } from '../handlers/sockets/connection-socket.js'
import { AbandonedRequest, onResponseClose } from './abandoned.js'
import { currentConnectionContext } from './async-context.js'
import { sendServiceUnavailable, timeoutError } from './error-responses.js'
import { ClientProgress } from './limits/client-progress.js'
import type { HttpLimits } from './limits/limits.js'
import { isForwarded, proxyKeepAliveMs } from './limits/proxy-keep-alive.js'
import { SendTimeout } from './limits/send-timeout.js'
import type { ProxyConnections } from './proxy-connections.js'
import {
  isRequestComplete,
  isSafeMethod,
  removeUpgradeHeaders,
  validateRequestHead,
} from './request-headers.js'
import {
  clientClosedStatus,
  type RequestObservers,
  type RequestRecord,
} from './request-observers.js'
import type { Relay, RequestRouter, RequestSource } from './request-router.js'
import { RequestWait } from './request-wait.js'
import { dispatchRequest } from './requests.js'
import { classifyResponse, mostDemanding } from './response-kind.js'

/**
 * A property of the socket, because a WeakMap of sockets costs the garbage collector 20 us a
 * connection.
 */
export const connectionOfSocket = Symbol('preforkd.connection')

/**
 * Returns a socket's HTTP connection, or undefined if preforkd did not accept the socket. Programs
 * may also emit server events themselves, even without a socket.
 */
export function connectionOf(
  socket: (Socket & { [connectionOfSocket]?: HttpConnection | undefined }) | undefined,
): HttpConnection | undefined {
  return socket?.[connectionOfSocket]
}

/**
 * A client that closes this soon after an unsafe request, as a beacon does, never meant to read the
 * response.
 */
const beaconClosesWithinMs = 200

/** State shared by all connections of a server. */
export interface SharedServerState {
  readonly limits: HttpLimits
  readonly notes: RequestObservers
  readonly proxies: ProxyConnections
  readonly router: RequestRouter | undefined
  /** Whether Node.js uses this delay for its keep-alive timer, and for no other. */
  isKeepAliveDelay(delayMs: number): boolean
  /** Logs a warning, once, if the app's keepAliveTimeout is too short for common proxies. */
  warnIfKeepAliveIsShort(kid: Kid): void
}

/**
 * Undocumented Node.js fields: the timeout in the `Keep-Alive` header, and whether `Connection:
 * close` was sent.
 */
type Response = ServerResponse & { _keepAliveTimeout?: number; readonly _last?: boolean }

/**
 * The base class tracks the client's phase and timeouts. Pipelined requests count as one unit of
 * work.
 */
export class HttpConnection extends ClientProgress implements Work, RequestSource {
  declare readonly socket: Socket &
    Partial<Pick<ConnectionSocket, 'expectsNothing' | 'clientHasEnded' | 'ignoresTimeout'>>
  readonly kid: Kid
  state: Work['state'] = 'over'
  timer: NodeJS.Timeout | undefined
  /** Whether all requests of the current unit of work have safe methods. An Upgrade has one. */
  isSafe = true
  /** Set if the latest requests are waiting, or had to wait, for a slot. */
  wait: RequestWait | undefined
  readonly #serverState: SharedServerState
  readonly #context = currentConnectionContext()
  readonly #slot: Slot | undefined
  /** Callbacks that dispatch a request or an Upgrade, queued until a slot is free. */
  readonly #queuedDispatches: (() => void)[] = []
  /**
   * The latest response. `#forcedClose` is true if we turned off the keep-alive that the client
   * requested.
   */
  #latestResponse: Response | undefined
  #forcedClose = false
  /** Whether another kid serves the latest request. Such a response is not in `#openResponses`. */
  #isRelaying = false
  /** Whether the latest request is a long poll or an event stream of a session. */
  #isStream = false
  /** Whether the next request to start gives back its slot at once. */
  #releasesSlot = false
  /**
   * Responses that did not end synchronously and are still open, including those whose client has
   * disconnected.
   */
  #openResponses: Set<ServerResponse> | undefined
  /** Set once the client has disconnected. */
  #abandonedRequests: AbandonedRequest[] | undefined
  /**
   * A request after which pipelined requests may be lost, and the value of `bytesRead` at its end.
   */
  #isolatedRequest: { readonly request: IncomingMessage; readonly end: number } | undefined
  /** True until the first request is dispatched. */
  #isFirstRequest = true
  /**
   * The time of the latest request, cached during its synchronous handling. Reading the clock costs
   * 0.1 us.
   */
  #cachedRequestTime: number | undefined
  #sendTimeout: SendTimeout | undefined
  /** The status to log for requests that get no response. */
  #fallbackStatus = clientClosedStatus

  constructor(socket: Socket, kid: Kid, serverState: SharedServerState) {
    super(socket, serverState.limits)
    this.kid = kid
    this.#serverState = serverState
    this.#slot = slotOf(kid)
    if (this.#slot === undefined) return
    this.#slot.isAtWork = this.#isAppWorking
    this.#slot.worksOn = this.#isAppWorking
    // V8 allocates the function of `object.name = () => ...` in the old generation, where it keeps
    // the connection and its requests alive until the next major GC. So name it first.
    const responseKind = () => mostDemanding([...(this.#openResponses ?? [])].map(kindOf))
    this.#slot.responseKind = responseKind
  }

  /** Whether another kid is serving the latest request. */
  get isRelaying(): boolean {
    return this.#isRelaying && this.#latestResponse?.writableEnded === false
  }

  get hasResponse(): boolean {
    return this.phase !== 'busy' || this.#isStream || this.#latestResponse?.headersSent !== false
  }

  /** Whether a response with `Connection: close` has been sent. */
  get isClosing(): boolean {
    const latestResponse = this.#latestResponse
    // The connection closes even if the app sets `Connection: keep-alive` itself.
    const isLast =
      latestResponse?._last === true || (this.#forcedClose && latestResponse?.headersSent === true)
    if (this.phase === 'busy' && isLast) this.phase = 'over'
    return this.phase === 'over'
  }

  /**
   * Prepares to dispatch a request of `length` bytes without its Upgrade header. Node.js drops any
   * data that arrives in the same packet as its end. So if more data follows, the connection closes
   * after the response and the client can resend the rest. Does nothing and returns false if the
   * request has already arrived in full.
   */
  isolate(request: IncomingMessage, length: number): boolean {
    const end = this.requestEndOffset(length)
    if (this.socket.bytesRead >= end) return false
    this.#isolatedRequest ??= { request, end }
    return true
  }

  /**
   * Called once the server has the connection. It needs no slot until the request headers are
   * complete.
   */
  onAttached(): void {
    if (this.phase === 'idle' || this.phase === 'head') this.#slot?.end()
  }

  /** Handles the close of the socket. Call it before the app's listeners run. */
  onClose(): void {
    this.#serverState.proxies.delete(this)
    if (this.state === 'waits') return
    const { clientHasEnded = true } = this.socket
    if (clientHasEnded && this.#hasClientGivenUp) this.#slot?.countAbandoned?.(this)
    const isNotified = !clientHasEnded || this.#slot?.tellsOfEnd === true
    const unfinishedResponses = [...(this.#openResponses ?? [])].filter(
      ({ writableEnded }) => !writableEnded,
    )
    this.#abandonedRequests = unfinishedResponses.map(
      (each) => new AbandonedRequest(each, isNotified || each.destroyed),
    )
  }

  /**
   * Read after the client has closed. A beacon closes right after its POST and expects no response.
   */
  get #hasClientGivenUp(): boolean {
    if (this.hasResponse || this.#isRelaying) return false
    return this.isSafe || this.phaseAgeMs(performance.now()) > beaconClosesWithinMs
  }

  /**
   * Handles a new request. `dispatch` passes it to the app, now or when a slot is free. Requests
   * after a `Connection: close` response are ignored, and invalid ones are rejected.
   */
  handleRequest(request: IncomingMessage, response: Response, dispatch: () => boolean): void {
    // Node.js may emit `request` after `checkContinue` for the same request.
    if (response === this.#latestResponse || this.#openResponses?.has(response) === true) {
      dispatchRequest(response, dispatch)
      return
    }
    if (this.isClosing) return
    if (this.#isolatedRequest !== undefined) {
      if (this.#isolatedRequest.request !== request) return
      // Not earlier, because Node.js reads the headers until this point.
      removeUpgradeHeaders(request)
      this.#closeIfDataWasDropped(response, this.#isolatedRequest.end)
    }
    const now = performance.now()
    this.#cachedRequestTime = now
    if (this.#context !== undefined) this.#context.requestStartedAt = now
    const { notes, router } = this.#serverState
    const error = validateRequestHead(request)
    this.#isStream = false
    const relay = error === undefined ? router?.routeRequest(request, response, this) : undefined
    const record = relay === undefined ? notes.begin(response, now, this.kid) : undefined
    if (error !== undefined) {
      onResponseClose(response, () => this.#finishRecord(record, response))
      this.socket.emit('error', error)
      return
    }
    this.markRequestReceived(now)
    if (this.state === 'over') this.wait = undefined
    if (relay === undefined) this.#slot?.checkClient?.(this, now)
    if (this.hasProxyKeepAlive === undefined && response.shouldKeepAlive) this.#detectProxy(request)
    // Let Node.js write the `Keep-Alive` header. If we set it, the app would see it among its own
    // headers.
    if (this.hasProxyKeepAlive && response._keepAliveTimeout !== undefined) {
      response._keepAliveTimeout = proxyKeepAliveMs
    }
    this.#restoreKeepAlive()
    this.#latestResponse = response
    this.#isRelaying = relay !== undefined
    if (relay !== undefined) this.#startRelay(relay, response, dispatch)
    else {
      this.#dispatchWithSlot(response, dispatch)
      // Fast path: most requests are answered synchronously.
      if (this.phase === 'idle' || (response._last === true && response.writableFinished))
        this.#finishRecord(record, response, this.#cachedRequestTime)
      else this.#trackResponse(response, record)
    }
    this.#cachedRequestTime = undefined
  }

  /** Hands a request to another kid, which also records it. The relay may give it back. */
  #startRelay(relay: Relay, response: Response, dispatch: () => boolean): void {
    this.#closeAfterIfNeeded(response)
    this.#trackResponse(response, undefined)
    this.#openResponses?.delete(response)
    relay(() => {
      if (response === this.#latestResponse) this.#isRelaying = false
      const record = this.#serverState.notes.begin(response, performance.now(), this.kid)
      response.once('close', () => this.#finishRecord(record, response))
      this.#openResponses?.add(response)
      this.#dispatchWithSlot(response, dispatch)
    })
  }

  markStream(releasesSlot: boolean): void {
    this.#isStream = true
    if (!releasesSlot) return
    if (this.state === 'runs') this.#slot?.end(this)
    else this.#releasesSlot = true
  }

  #dispatchWithSlot(response: Response, dispatch: () => boolean): void {
    this.isSafe = isSafeMethod(response.req.method) && (this.isSafe || this.state === 'over')
    this.#runWithSlot(() => {
      // The client disconnected or was rejected during the wait. The app never sees the request, so
      // do not wait for it to end.
      if (!this.socket.writable) this.#openResponses?.delete(response)
      else {
        this.#closeAfterIfNeeded(response)
        dispatchRequest(response, dispatch)
      }
    })
  }

  /** Decides at the first keep-alive request whether to treat the client as a reverse proxy. */
  #detectProxy(request: IncomingMessage): void {
    const { limits, proxies } = this.#serverState
    const isLocal = this.#slot?.isNear === true
    const usesProxyProtocol = this.#slot?.usesProxyProtocol === true
    this.hasProxyKeepAlive = (isLocal || usesProxyProtocol) && limits.isDefaultKeepAlive
    if (isLocal) proxies.add(this)
    if (this.hasProxyKeepAlive) this.socket.ignoresTimeout = this.#isKeepAliveTimer.bind(this)
    // A local client may also be curl or a health check, which is no reason for a warning.
    if (usesProxyProtocol || (isLocal && isForwarded(request.headers)))
      this.#serverState.warnIfKeepAliveIsShort(this.kid)
  }

  /**
   * Whether `socket.setTimeout(timeoutMs)` is the keep-alive timer that Node.js starts after each
   * response. It does not apply to a proxy, and was 2 % of a hello-world profile.
   */
  #isKeepAliveTimer(timeoutMs: number): boolean {
    if (!this.#serverState.isKeepAliveDelay(timeoutMs)) return false
    return this.phase !== 'else' && this.#latestResponse?.writableFinished === true
  }

  /** Runs a callback now, or when a slot is free. */
  #runWithSlot(dispatch: () => void): void {
    this.#queuedDispatches.push(dispatch)
    if (this.#slot === undefined || this.state === 'runs') this.begin()
    else if (this.state === 'over') this.#slot.ask(this)
    if (this.state !== 'waits') return
    // The callback will run when another request ends, and must not inherit that request's
    // AsyncLocalStorage context.
    this.#queuedDispatches[this.#queuedDispatches.length - 1] = AsyncResource.bind(dispatch)
    if (this.#queuedDispatches.length > 1) return
    this.wait = new RequestWait(this.socket, {
      isComplete: () => this.#latestResponse?.req.complete !== false,
      hasResponse: () => this.hasResponse,
      // A request that arrived only in part cannot run without its client.
      runsWithoutClient: () => {
        const [first] = this.#openResponses ?? []
        const isTruncated = first?.req.complete === false
        return !isTruncated && this.#slot?.clientClosed?.(this) === true
      },
    })
  }

  /** Called when a slot has been assigned. */
  begin(): void {
    this.wait?.end()
    // `pop` is the same as `shift` for a single entry, and much cheaper.
    const queue = this.#queuedDispatches
    while (queue.length > 0) (queue.length === 1 ? queue.pop() : queue.shift())?.()
    const now = performance.now()
    if (this.#cachedRequestTime !== undefined) this.#cachedRequestTime = now
    if (this.#releasesSlot) this.#slot?.end(this)
    this.#releasesSlot = false
    this.#releaseSlotIfFlushed(now)
  }

  /**
   * Switches the connection to another protocol, which ends the HTTP timeouts. `begin` runs once a
   * slot is free, unless `relay` hands the connection to another kid.
   */
  switchProtocol(begin: () => void, relay?: Relay): void {
    this.phase = 'else'
    this.isSafe ||= this.state === 'over'
    this.#sendTimeout?.stop()
    const serveHere = () =>
      this.#runWithSlot(() => {
        if (this.socket.writable) begin()
      })
    if (relay === undefined) serveHere()
    else relay(serveHere)
  }

  /** Handles a declined Upgrade. Calls `reparse` once all earlier responses have been sent. */
  reparseAfterResponses(reparse: () => void): void {
    const latestResponse = this.#latestResponse
    // A response may be fully sent before Node.js emits its `close`, so wait for that event.
    if (latestResponse?.destroyed === false)
      latestResponse.once('close', () => this.reparseAfterResponses(reparse))
    else if (!this.isClosing && !this.socket.destroyed) {
      this.awaitNext('head', performance.now())
      reparse()
    }
  }

  /**
   * Turns off keep-alive if the connection should close. Only the latest response may do that, or
   * the pipelined requests behind it would be lost. Called before the request is dispatched.
   */
  #closeAfterIfNeeded(response: Response): void {
    if (response !== this.#latestResponse) return
    if (!response.shouldKeepAlive) this.#skipLingering(response)
    else if (this.#shouldClose()) {
      response.shouldKeepAlive = false
      this.#forcedClose = true
    }
    this.#isFirstRequest = false
  }

  #shouldClose(): boolean {
    const { limits, proxies } = this.#serverState
    // While the kid drains, every response closes its connection.
    if (this.kid.signal.aborted || limits.keepAliveTimeout === 0) return true
    if (this.#slot === undefined) return false
    if (this.#slot.takeRebalance?.()) return true
    const now = this.#cachedRequestTime ?? performance.now()
    return (
      this.#slot.shouldEnd || proxies.shouldReconnect(this, this.#slot, this.#isFirstRequest, now)
    )
  }

  /**
   * A pipelined request has arrived, so the previous response must not close the connection after
   * all.
   */
  #restoreKeepAlive(): void {
    if (this.#forcedClose && this.#latestResponse?.headersSent === false)
      this.#latestResponse.shouldKeepAlive = true
    this.#forcedClose = false
  }

  /**
   * The client sent `Connection: close`, so the socket need not linger once the request is
   * complete.
   */
  #skipLingering(response: Response): void {
    const { req: request } = response
    this.socket.expectsNothing = isRequestComplete(request)
    if (this.socket.expectsNothing) return
    // Runs before Node's own listener, which closes the connection.
    response.prependOnceListener('finish', () => {
      this.socket.expectsNothing = request.complete
    })
  }

  /**
   * Closes the connection after this response if more data followed the isolated request, because
   * Node.js has dropped that data.
   */
  #closeIfDataWasDropped(response: Response, end: number): void {
    const { writeHead } = response
    const writeHeadWithCheck = (...args: Parameters<typeof writeHead>) => {
      if (end !== this.socket.bytesRead) response.shouldKeepAlive = false
      this.#isolatedRequest = undefined
      return Reflect.apply(writeHead, response, args)
    }
    response.writeHead = writeHeadWithCheck as typeof writeHead
  }

  /** Whether the app is still working on a response, even if the client has disconnected. */
  readonly #isAppWorking = (): boolean => {
    if (this.state === 'waits') return false
    if (this.#abandonedRequests !== undefined)
      return this.#abandonedRequests.some(({ isDone: isClosing }) => !isClosing)
    return [...(this.#openResponses ?? [])].some((response) => !response.writableEnded)
  }

  /**
   * Releases the slot once the latest response is flushed. Node.js sends responses in order, so
   * earlier ones are flushed too. The request body may still be arriving.
   */
  #releaseSlotIfFlushed(now: number): void {
    const latestResponse = this.#latestResponse
    if (this.phase !== 'busy' || latestResponse?.writableFinished !== true || this.isClosing) return
    this.#slot?.end(this)
    if (isRequestComplete(latestResponse.req)) this.awaitNext('idle', now)
  }

  #trackResponse(response: ServerResponse, record: RequestRecord | undefined): void {
    this.#openResponses ??= new Set()
    this.#openResponses.add(response)
    onResponseClose(response, () => {
      if (response.writableEnded) this.#openResponses?.delete(response)
      this.#finishRecord(record, response)
      // Only relayed requests are left of a pipeline.
      if (this.#isRelaying && this.#openResponses?.size === 0) this.#slot?.end(this)
      const { socket } = this
      if (socket.destroyed) {
        if (!response.writableFinished) this.#slot?.clientGone()
      } else if (!this.isClosing) this.#releaseSlotIfFlushed(performance.now())
      // Node.js has already done this, unless the app set `Connection: keep-alive` itself.
      else if (response === this.#latestResponse) socket.destroySoon()
    })
  }

  #finishRecord(
    record: RequestRecord | undefined,
    response: ServerResponse,
    now = performance.now(),
  ): void {
    if (record !== undefined)
      this.#serverState.notes.end(record, response, this.#fallbackStatus, now)
  }

  /**
   * Sends a 503 if no response has started, as the parent does for connections in the backlog. With
   * `hasSlot`, the request exceeded connectionTimeout; otherwise it got no slot within shedAfter.
   */
  refuse(hasSlot: boolean): boolean {
    this.#queuedDispatches.length = 0
    this.wait?.end()
    const [response] = this.#openResponses ?? []
    // After an Upgrade only the app may write to the socket, and an Upgrade has no response object.
    const isUpgraded = hasSlot && (this.phase !== 'busy' || response === undefined)
    if (isUpgraded || response?.headersSent || !this.socket.writable) return false
    this.phase = 'over'
    this.#fallbackStatus = 503
    // The app never saw the queued requests, so do not wait for them to end.
    if (!hasSlot) this.#openResponses = undefined
    sendServiceUnavailable(this.socket)
    return true
  }

  /** Makes the pending response close the connection, unless its headers are already sent. */
  onDrain(): void {
    if (this.state !== 'waits' && this.#latestResponse?.headersSent === false)
      this.#closeAfterIfNeeded(this.#latestResponse)
  }

  /**
   * Closes the connection if it is idle between requests, or if its client connected a while ago
   * and has sent nothing.
   */
  endIfIdle(): void {
    if (this.idleSince !== undefined || this.isSilentAt(performance.now())) this.#endIfStillIdle()
  }

  /** Destroys the connection, because the kid has too many or the client has stopped reading. */
  drop(): void {
    this.#slot?.cut()
    this.socket.destroy()
  }

  /** Checks the timeouts. Called every `tickMs`. */
  onTick(now: number, tickMs: number): void {
    if (this.#slot?.isDetached) {
      this.#sendTimeout?.stop()
      return
    }
    if (this.phase !== 'else') {
      if (this.socket.writableLength > 0) {
        const { sendTimeout } = this.#serverState.limits
        this.#sendTimeout ??= new SendTimeout(this.socket, sendTimeout, () => this.drop())
      }
      this.#sendTimeout?.onTick()
    }
    // Time spent waiting for a slot does not count against the client.
    if (this.state === 'waits') super.extendTimeouts(tickMs)
    // The rest of the request body may have arrived after the response.
    this.#releaseSlotIfFlushed(now)
    // Otherwise everything that the app attached to the last request would live as long as the
    // connection.
    if (this.phase === 'idle') this.#latestResponse = undefined
    const latestResponse = this.#latestResponse
    if (!this.hasTimedOut(now, tickMs, latestResponse?.req)) return
    if (this.phase === 'idle') {
      this.#endIfStillIdle()
      return
    }
    // The client timed out. As in Node.js, it gets a 408 or whatever a `clientError` listener
    // sends, unless it already has its response.
    this.#slot?.cut()
    const isAnswered = this.phase === 'busy' && latestResponse?.writableFinished === true
    if (!isAnswered) this.socket.emit('error', timeoutError())
    this.#end()
  }

  override extendTimeouts(delayMs: number): void {
    super.extendTimeouts(delayMs)
    this.#sendTimeout?.restart()
  }

  /*
   * A request may be in flight right now. If it has arrived, it is read first and served. If it
   * arrives later, the app never sees it, so the client can retry as after any keep-alive close.
   */
  #endIfStillIdle(): void {
    afterNextPoll(() => {
      if (!this.isStillIdle) return
      // The client already has its last response, so an RST loses nothing.
      this.socket.expectsNothing = true
      this.#end()
    })
  }

  #end(): void {
    this.phase = 'over'
    this.socket.destroySoon()
  }
}

/** `getHeader()` does not return what was passed to `writeHead()`, so this reads `_header`. */
function kindOf(response: ServerResponse & { readonly _header?: string | null }): ResponseKind {
  const { _header: header, req, writableEnded } = response
  if (!header || writableEnded) return 'result'
  return classifyResponse(req, /^content-type:.*/im.exec(header)?.[0] ?? '')
}
