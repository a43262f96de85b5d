/**
 * One HTTP/1 connection in a kid: dispatches its requests to the app as slots allow, and decides
 * when it closes.
 */

import { AsyncResource } from 'node:async_hooks'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { type Slot, slotOf, type Work } from '../../kid/kernel/contract.js'
import type { Kid } from '../../kid/kernel/handler/handler.js'
import { Abandoned, whenOver } from './abandoned.js'
import { afterReading } from './after-reading.js'
import { causeOfThis } from './causes.js'
import { faultOf, isSafeMethod, isWhole, removeOffer } from './heads.js'
import { type HttpLimits, keptForProxies } from './limits/limits.js'
import { Progress } from './limits/progress.js'
import { SendLimit } from './limits/send-limit.js'
import { clientHasGone, type Note, type Notes } from './notes.js'
import type { Proxies } from './proxies.js'
import { refuseBusy, timeoutError } from './refusals.js'
import { answer } from './requests.js'
import { RequestWait } from './wait.js'

/** A property of the socket, because a WeakMap of sockets costs the garbage collector 20 us a connection. */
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
export interface Shared {
  readonly limits: HttpLimits
  readonly notes: Notes
  readonly proxies: Proxies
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
export class HttpConnection extends Progress implements Work {
  declare readonly socket: Socket & { expectsNothing?: boolean; readonly clientHasEnded?: boolean }
  readonly kid: Kid
  state: Work['state'] = 'over'
  timer: NodeJS.Timeout | undefined
  /** Set if the latest requests are waiting, or had to wait, for a slot. */
  wait: RequestWait | undefined
  readonly #shared: Shared
  readonly #cause = causeOfThis()
  readonly #slot: Slot | undefined
  /** Callbacks that dispatch a request or an Upgrade, queued until a slot is free. */
  readonly #waiting: (() => void)[] = []
  /**
   * The latest response. `#forcedClose` is true if we turned off its keep-alive against the
   * client's wish.
   */
  #latest: Response | undefined
  #isTold = false
  /**
   * Responses that did not end synchronously and are still open, including those whose client has
   * disconnected.
   */
  #open: Set<ServerResponse> | undefined
  /** Set once the client has disconnected. */
  #abandoned: Abandoned[] | undefined
  /**
   * A request after which pipelined requests may be lost, and the value of `bytesRead` at its end.
   */
  #isolated: { readonly request: IncomingMessage; readonly end: number } | undefined
  /** True until the first request is dispatched. */
  #isNew = true
  /**
   * The time of the latest request, cached during its synchronous handling. Reading the clock costs
   * 0.1 us.
   */
  #now: number | undefined
  #sending: SendLimit | undefined
  /** The status to log for requests that get no response. */
  #unanswered = clientHasGone

  constructor(socket: Socket, kid: Kid, shared: Shared) {
    super(socket, shared.limits)
    this.kid = kid
    this.#shared = shared
    this.#slot = slotOf(kid)
    if (this.#slot === undefined) return
    this.#slot.isAtWork = this.#isAtWork
    this.#slot.worksOn = this.#isAtWork
  }

  /** Whether all unanswered requests have safe methods. An Upgrade counts as safe. */
  get isSafe(): boolean {
    return [...(this.#open ?? [])].every(({ req }) => isSafeMethod(req.method))
  }

  get hasResponse(): boolean {
    return this.phase !== 'busy' || this.#latest?.headersSent !== false
  }

  /** Whether a response with `Connection: close` has been sent. */
  get isOver(): boolean {
    const latest = this.#latest
    // The connection closes even if the app sets `Connection: keep-alive` itself.
    const isLast = latest?._last === true || (this.#isTold && latest?.headersSent === true)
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
    const end = this.endOf(length)
    if (this.socket.bytesRead >= end) return false
    this.#isolated ??= { request, end }
    return true
  }

  /**
   * Called once the server has the connection. It needs no slot until the request headers are
   * complete.
   */
  begun(): void {
    if (this.phase === 'idle' || this.phase === 'head') this.#slot?.end()
  }

  /** Handles the close of the socket. Call it before the app's listeners run. */
  closed(): void {
    this.#shared.proxies.delete(this)
    if (this.state === 'waits') return
    const { clientHasEnded = true } = this.socket
    if (clientHasEnded && this.#hasClientGivenUp) this.#slot?.countAbandoned?.(this)
    const isTold = !clientHasEnded || this.#slot?.tellsOfEnd === true
    const left = [...(this.#open ?? [])].filter(({ writableEnded }) => !writableEnded)
    this.#abandoned = left.map((each) => new Abandoned(each, isTold || each.destroyed))
  }

  /**
   * Read after the client has closed. A beacon closes right after its POST and expects no response.
   */
  get #hasClientGivenUp(): boolean {
    if (this.hasResponse) return false
    return this.isSafe || this.phaseAge(performance.now()) > beaconClosesWithinMs
  }

  /**
   * Handles a new request. `dispatch` passes it to the app, now or when a slot is free. Requests
   * after a `Connection: close` response are ignored, and invalid ones are rejected.
   */
  take(request: IncomingMessage, response: Response, give: () => boolean): void {
    // Node.js may emit `request` after `checkContinue` for the same request.
    if (response === this.#latest || this.#open?.has(response) === true) {
      answer(response, give)
      return
    }
    if (this.isOver) return
    if (this.#isolated !== undefined) {
      if (this.#isolated.request !== request) return
      // Not earlier, because Node.js reads the headers until this point.
      removeOffer(request)
      this.#mindTheRest(response, this.#isolated.end)
    }
    const now = performance.now()
    this.#now = now
    if (this.#cause !== undefined) this.#cause.begun = now
    const note = this.#shared.notes.begin(request, now, this.kid)
    const fault = faultOf(request)
    if (fault !== undefined) {
      whenOver(response, () => this.#note(note, response))
      this.socket.emit('error', fault)
      return
    }
    this.hasCome(now)
    if (this.state === 'over') this.wait = undefined
    this.#slot?.checkClient?.(this, now)
    if (this.isKept === undefined && response.shouldKeepAlive) {
      const isNear = this.#slot?.isNear === true
      this.isKept = isNear && this.#shared.limits.isUsual
      if (isNear) this.#shared.proxies.add(this)
    }
    // Let Node.js write the `Keep-Alive` header. If we set it, the app would see it among its own
    // headers.
    if (this.isKept && response._keepAliveTimeout !== undefined) {
      response._keepAliveTimeout = keptForProxies
    }
    this.#untell()
    this.#latest = response
    this.#give(() => {
      // The client disconnected or was rejected during the wait. The app never sees the request, so
      // do not wait for it to end.
      if (!this.socket.writable) this.#open?.delete(response)
      else {
        this.#tell(response)
        answer(response, give)
      }
    })
    // Fast path: most requests are answered synchronously.
    if (this.phase === 'idle') this.#note(note, response, this.#now)
    else this.#awaitEnd(response, note)
    this.#now = undefined
  }

  /** Runs a callback now, or when a slot is free. */
  #give(give: () => void): void {
    this.#waiting.push(give)
    if (this.#slot === undefined || this.state === 'runs') this.begin()
    else if (this.state === 'over') this.#slot.ask(this)
    if (this.state !== 'waits') return
    // The callback will run when another request ends, and must not inherit that request's
    // AsyncLocalStorage context.
    this.#waiting[this.#waiting.length - 1] = AsyncResource.bind(give)
    if (this.#waiting.length > 1) return
    this.wait = new RequestWait(this.socket, {
      isComplete: () => this.#latest?.req.complete !== false,
      hasResponse: () => this.hasResponse,
      // A request that arrived only in part cannot run without its client.
      runsWithoutClient: () => {
        const [first] = this.#open ?? []
        const isCut = first?.req.complete === false
        return !isCut && this.#slot?.clientClosed?.(this) === true
      },
    })
  }

  /** Called when a slot has been assigned. */
  begin(): void {
    this.wait?.end()
    for (let give = this.#waiting.shift(); give !== undefined; give = this.#waiting.shift()) give()
    const now = performance.now()
    if (this.#now !== undefined) this.#now = now
    this.#settle(now)
  }

  /**
   * Switches the connection to another protocol, which ends the HTTP timeouts. `begin` runs once a
   * slot is free.
   */
  release(begin: () => void): void {
    this.phase = 'else'
    this.#sending?.stop()
    this.#give(() => {
      if (this.socket.writable) begin()
    })
  }

  /** Handles a declined Upgrade. Calls `reparse` once all earlier responses have been sent. */
  rewind(again: () => void): void {
    const latest = this.#latest
    // A response may be fully sent before Node.js emits its `close`, so wait for that event.
    if (latest?.destroyed === false) latest.once('close', () => this.rewind(again))
    else if (!this.isOver && !this.socket.destroyed) {
      this.awaitNext('head', performance.now())
      again()
    }
  }

  /**
   * Turns off keep-alive if the connection should close. Only the latest response may do that, or
   * the pipelined requests behind it would be lost. Called before the request is dispatched.
   */
  #tell(response: Response): void {
    if (response !== this.#latest) return
    if (!response.shouldKeepAlive) this.#expectNothing(response)
    else if (this.#shouldEnd()) {
      response.shouldKeepAlive = false
      this.#isTold = true
    }
    this.#isNew = false
  }

  #shouldEnd(): boolean {
    const { limits, proxies } = this.#shared
    // While the kid drains, every response closes its connection.
    if (this.kid.signal.aborted || limits.keepAliveTimeout === 0) return true
    if (this.#slot === undefined) return false
    if (this.#slot.takeRebalance?.()) return true
    const now = this.#now ?? performance.now()
    return this.#slot.shouldEnd || proxies.shouldMove(this, this.#slot, this.#isNew, now)
  }

  /**
   * A pipelined request has arrived, so the previous response must not close the connection after
   * all.
   */
  #untell(): void {
    if (this.#isTold && this.#latest?.headersSent === false) this.#latest.shouldKeepAlive = true
    this.#isTold = false
  }

  /**
   * The client sent `Connection: close`, so the socket need not linger once the request is
   * complete.
   */
  #expectNothing(response: Response): void {
    const { req: request } = response
    this.socket.expectsNothing = isWhole(request)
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
  #mindTheRest(response: Response, end: number): void {
    const { writeHead } = response
    const mind = (...args: Parameters<typeof writeHead>) => {
      if (end !== this.socket.bytesRead) response.shouldKeepAlive = false
      this.#isolated = undefined
      return Reflect.apply(writeHead, response, args)
    }
    response.writeHead = mind as typeof writeHead
  }

  /** Whether the app is still working on a response, even if the client has disconnected. */
  readonly #isAtWork = (): boolean => {
    if (this.state === 'waits') return false
    if (this.#abandoned !== undefined) return this.#abandoned.some(({ isOver }) => !isOver)
    return [...(this.#open ?? [])].some((response) => !response.writableEnded)
  }

  /**
   * Releases the slot once the latest response is flushed. Node.js sends responses in order, so
   * earlier ones are flushed too. The request body may still be arriving.
   */
  #settle(now: number): void {
    const latest = this.#latest
    if (this.phase !== 'busy' || latest?.writableFinished !== true || this.isOver) return
    this.#slot?.end(this)
    if (isWhole(latest.req)) this.awaitNext('idle', now)
  }

  #awaitEnd(response: ServerResponse, note: Note | undefined): void {
    this.#open ??= new Set()
    this.#open.add(response)
    whenOver(response, () => {
      if (response.writableEnded) this.#open?.delete(response)
      this.#note(note, response)
      const { socket } = this
      if (socket.destroyed) {
        if (!response.writableFinished) this.#slot?.clientGone()
      } else if (!this.isOver) this.#settle(performance.now())
      // Node.js has already done this, unless the app set `Connection: keep-alive` itself.
      else if (response === this.#latest) socket.destroySoon()
    })
  }

  #note(note: Note | undefined, response: ServerResponse, now = performance.now()): void {
    if (note !== undefined) this.#shared.notes.end(note, response, this.#unanswered, now)
  }

  /**
   * Sends a 503 if no response has started, as the parent does for connections in the backlog. With
   * `hasSlot`, the request exceeded connectionTimeout; otherwise it got no slot within shedAfter.
   */
  refuse(hasSlot: boolean): boolean {
    this.#waiting.length = 0
    this.wait?.end()
    const [response] = this.#open ?? []
    // After an Upgrade only the app may write to the socket, and an Upgrade has no response object.
    const isApps = hasSlot && (this.phase !== 'busy' || response === undefined)
    if (isApps || response?.headersSent || !this.socket.writable) return false
    this.phase = 'over'
    this.#unanswered = 503
    // The app never saw the queued requests, so do not wait for them to end.
    if (!hasSlot) this.#open = undefined
    refuseBusy(this.socket)
    return true
  }

  /** Makes the pending response close the connection, unless its headers are already sent. */
  kidLeaves(): void {
    if (this.state === 'runs' && this.#latest?.headersSent === false) this.#tell(this.#latest)
  }

  /**
   * Closes the connection if it is idle between requests, or if its client connected a while ago
   * and has sent nothing.
   */
  endIfIdle(): void {
    if (this.idleSince !== undefined || this.isSilentAt(performance.now())) this.#endIfResting()
  }

  /** Destroys the connection, because the kid has too many or the client has stopped reading. */
  drop(): void {
    this.#slot?.cut()
    this.socket.destroy()
  }

  /** Checks the timeouts. Called every `tickMs`. */
  look(now: number, beat: number): void {
    if (this.#slot?.isDetached) {
      this.#sending?.stop()
      return
    }
    if (this.phase !== 'else') {
      if (this.socket.writableLength > 0) {
        const { sendTimeout } = this.#shared.limits
        this.#sending ??= new SendLimit(this.socket, sendTimeout, () => this.drop())
      }
      this.#sending?.look()
    }
    // Time spent waiting for a slot does not count against the client.
    if (this.state === 'waits') super.forgive(beat)
    // The rest of the request body may have arrived after the response.
    this.#settle(now)
    // Otherwise everything that the app attached to the last request would live as long as the
    // connection.
    if (this.phase === 'idle') this.#latest = undefined
    const latest = this.#latest
    if (!this.isLate(now, beat, latest?.req)) return
    if (this.phase === 'idle') {
      this.#endIfResting()
      return
    }
    // The client timed out. As in Node.js, it gets a 408 or whatever a `clientError` listener
    // sends, unless it already has its response.
    this.#slot?.cut()
    const isAnswered = this.phase === 'busy' && latest?.writableFinished === true
    if (!isAnswered) this.socket.emit('error', timeoutError())
    this.#end()
  }

  override forgive(by: number): void {
    super.forgive(by)
    this.#sending?.forgive()
  }

  /*
   * A request may be in flight right now. If it has arrived, it is read first and served. If it
   * arrives later, the app never sees it, so the client can retry as after any keep-alive close.
   */
  #endIfResting(): void {
    afterReading(() => {
      if (!this.isResting) return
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
