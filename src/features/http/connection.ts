/** One HTTP connection of a kid: which requests it has, what the app gets of them, and when it ends. */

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
 * The HTTP connection of a socket; undefined if preforkd did not give the socket to the app. Programs emit events of their
 * servers themselves, even without a socket.
 */
export function connectionOf(
  socket: (Socket & { [connectionOfSocket]?: HttpConnection | undefined }) | undefined,
): HttpConnection | undefined {
  return socket?.[connectionOfSocket]
}

/** A client that closes this soon after an unsafe request never meant to read the response. */
const beaconClosesWithinMs = 200

/** What all connections of a server share. */
export interface Shared {
  readonly limits: HttpLimits
  readonly notes: Notes
  readonly proxies: Proxies
}

/** Node.js does not document these two: the time that the head names, and whether the head has announced the end. */
type Response = ServerResponse & { _keepAliveTimeout?: number; readonly _last?: boolean }

/** What the client is doing is in `Progress`. Requests that were sent without waiting for responses are one piece of work. */
export class HttpConnection extends Progress implements Work {
  declare readonly socket: Socket & { expectsNothing?: boolean; readonly clientHasEnded?: boolean }
  readonly kid: Kid
  state: Work['state'] = 'over'
  timer: NodeJS.Timeout | undefined
  /** Set if the latest requests have to wait for a slot, or had to. */
  wait: RequestWait | undefined
  readonly #shared: Shared
  readonly #cause = causeOfThis()
  readonly #slot: Slot | undefined
  /** These give the app its requests, or a connection that is to speak another protocol, once there is a slot. */
  readonly #waiting: (() => void)[] = []
  /** The response to the latest request, and whether it was told to announce the end though its client would go on. */
  #latest: Response | undefined
  #isTold = false
  /** Those that were not answered at once and have not ended, and those that the app had not ended when their client went. */
  #open: Set<ServerResponse> | undefined
  /** Set once the client has gone. */
  #abandoned: Abandoned[] | undefined
  /** A request behind which others may be lost, and how many bytes will have been read at its end. */
  #isolated: { readonly request: IncomingMessage; readonly end: number } | undefined
  /** Whether the app has had no request yet. */
  #isNew = true
  /** When the latest request came, while it is in the call that it came in. Each look at the clock costs 0.1 us. */
  #now: number | undefined
  #sending: SendLimit | undefined
  /** The status of requests without a response. */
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

  /** Whether all requests that have no response yet are safe. An offer of another protocol is. */
  get isSafe(): boolean {
    return [...(this.#open ?? [])].every(({ req }) => isSafeMethod(req.method))
  }

  get hasResponse(): boolean {
    return this.phase !== 'busy' || this.#latest?.headersSent !== false
  }

  /** Whether the last response was announced. */
  get isOver(): boolean {
    const latest = this.#latest
    // An app may insist on `keep-alive`, in vain.
    const isLast = latest?._last === true || (this.#isTold && latest?.headersSent === true)
    if (this.phase === 'busy' && isLast) this.phase = 'over'
    return this.phase === 'over'
  }

  /**
   * The app gets this request without its offer. Node.js drops what comes in one packet with its end. So unless nothing came behind
   * it, the connection ends after its response, and the client can send the rest again. Returns false, and does nothing, if the
   * request has come whole: it has `length` bytes.
   */
  isolate(request: IncomingMessage, length: number): boolean {
    const end = this.endOf(length)
    if (this.socket.bytesRead >= end) return false
    this.#isolated ??= { request, end }
    return true
  }

  /** Called when the server has the connection. It needs no slot until the client has sent a whole head. */
  begun(): void {
    if (this.phase === 'idle' || this.phase === 'head') this.#slot?.end()
  }

  /** The socket has closed. Call it before the app hears that. */
  closed(): void {
    this.#shared.proxies.delete(this)
    if (this.state === 'waits') return
    const { clientHasEnded = true } = this.socket
    if (clientHasEnded && this.#hasClientGivenUp) this.#slot?.countAbandoned?.(this)
    const isTold = !clientHasEnded || this.#slot?.tellsOfEnd === true
    const left = [...(this.#open ?? [])].filter(({ writableEnded }) => !writableEnded)
    this.#abandoned = left.map((each) => new Abandoned(each, isTold || each.destroyed))
  }

  /** Asked when the client has closed. A beacon closes right after its POST, and expects nothing. */
  get #hasClientGivenUp(): boolean {
    if (this.hasResponse) return false
    return this.isSafe || this.phaseAge(performance.now()) > beaconClosesWithinMs
  }

  /**
   * A request has come. `give` gives it to the app, now or once there is a slot. A request after the response that was announced
   * as the last is ignored. A request that must not be answered is refused.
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
      // Not before: Node.js goes on reading the headers until now.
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
    // The response names the time. The header itself would be among those of the app.
    if (this.isKept && response._keepAliveTimeout !== undefined) {
      response._keepAliveTimeout = keptForProxies
    }
    this.#untell()
    this.#latest = response
    this.#give(() => {
      // The client has gone, or was refused while this waited. The app never gets that, so nobody waits until it stops.
      if (!this.socket.writable) this.#open?.delete(response)
      else {
        this.#tell(response)
        answer(response, give)
      }
    })
    // Most are answered in the call, and need no more than that.
    if (this.phase === 'idle') this.#note(note, response, this.#now)
    else this.#awaitEnd(response, note)
    this.#now = undefined
  }

  /** Gives something to the app, now or once there is a slot. */
  #give(give: () => void): void {
    this.#waiting.push(give)
    if (this.#slot === undefined || this.state === 'runs') this.begin()
    else if (this.state === 'over') this.#slot.ask(this)
    if (this.state !== 'waits') return
    // It will be called when another request ends. It must not see the AsyncLocalStorage of that request.
    this.#waiting[this.#waiting.length - 1] = AsyncResource.bind(give)
    if (this.#waiting.length > 1) return
    this.wait = new RequestWait(this.socket, {
      isComplete: () => this.#latest?.req.complete !== false,
      hasResponse: () => this.hasResponse,
      // If only a part of the first request has come, nothing is left to run.
      runsWithoutClient: () => {
        const [first] = this.#open ?? []
        const isCut = first?.req.complete === false
        return !isCut && this.#slot?.clientClosed?.(this) === true
      },
    })
  }

  /** There is a slot. */
  begin(): void {
    this.wait?.end()
    for (let give = this.#waiting.shift(); give !== undefined; give = this.#waiting.shift()) give()
    const now = performance.now()
    if (this.#now !== undefined) this.#now = now
    this.#settle(now)
  }

  /**
   * The connection speaks another protocol from now on. `begin` starts that and needs a slot. The limits of HTTP no longer
   * apply.
   */
  release(begin: () => void): void {
    this.phase = 'else'
    this.#sending?.stop()
    this.#give(() => {
      if (this.socket.writable) begin()
    })
  }

  /**
   * The offer to speak another protocol was not taken. `again` reads the request again, once the responses before it are
   * out.
   */
  rewind(again: () => void): void {
    const latest = this.#latest
    // A response may be out before Node.js has emitted its `close`. Wait for that.
    if (latest?.destroyed === false) latest.once('close', () => this.rewind(again))
    else if (!this.isOver && !this.socket.destroyed) {
      this.awaitNext('head', performance.now())
      again()
    }
  }

  /**
   * Lets a response announce the end of the connection if it should end. Only the last one may: otherwise the requests behind it
   * would be lost. Called before the app gets the request.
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
    // When the kid leaves, each response should be the last of its connection.
    if (this.kid.signal.aborted || limits.keepAliveTimeout === 0) return true
    if (this.#slot === undefined) return false
    if (this.#slot.takeRebalance?.()) return true
    const now = this.#now ?? performance.now()
    return this.#slot.shouldEnd || proxies.shouldMove(this, this.#slot, this.#isNew, now)
  }

  /** Another request has come behind the latest. */
  #untell(): void {
    if (this.#isTold && this.#latest?.headersSent === false) this.#latest.shouldKeepAlive = true
    this.#isTold = false
  }

  /** The client has said that it sends no request after this one. So nobody needs to wait for its end. */
  #expectNothing(response: Response): void {
    const { req: request } = response
    this.socket.expectsNothing = isWhole(request)
    if (this.socket.expectsNothing) return
    // Before Node.js ends the connection.
    response.prependOnceListener('finish', () => {
      this.socket.expectsNothing = request.complete
    })
  }

  /** Whatever has come behind a request that is isolated is lost when its response begins. */
  #mindTheRest(response: Response, end: number): void {
    const { writeHead } = response
    const mind = (...args: Parameters<typeof writeHead>) => {
      if (end !== this.socket.bytesRead) response.shouldKeepAlive = false
      this.#isolated = undefined
      return Reflect.apply(writeHead, response, args)
    }
    response.writeHead = mind as typeof writeHead
  }

  /** Whether the app works on a response, even if its client has gone. */
  readonly #isAtWork = (): boolean => {
    if (this.state === 'waits') return false
    if (this.#abandoned !== undefined) return this.#abandoned.some(({ isOver }) => !isOver)
    return [...(this.#open ?? [])].some((response) => !response.writableEnded)
  }

  /**
   * Gives the slot back if the kernel has the latest response. It has those before it, too, since Node.js sends them in turn.
   * The rest of the request may still be coming.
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
      // Node.js has already done this, unless the app itself has sent `Connection: keep-alive`.
      else if (response === this.#latest) socket.destroySoon()
    })
  }

  #note(note: Note | undefined, response: ServerResponse, now = performance.now()): void {
    if (note !== undefined) this.#shared.notes.end(note, response, this.#unanswered, now)
  }

  /**
   * Answers with 503, as the parent does with connections that wait in the backlog, if nothing was sent yet. With `hasSlot` the
   * app has had its slot for longer than connectionTimeout; otherwise there was none within shedAfter.
   */
  refuse(hasSlot: boolean): boolean {
    this.#waiting.length = 0
    this.wait?.end()
    const [response] = this.#open ?? []
    // In another protocol only the app can speak. An offer of one has no response.
    const isApps = hasSlot && (this.phase !== 'busy' || response === undefined)
    if (isApps || response?.headersSent || !this.socket.writable) return false
    this.phase = 'over'
    this.#unanswered = 503
    // The app has not got what waited, so nobody waits until it stops.
    if (!hasSlot) this.#open = undefined
    refuseBusy(this.socket)
    return true
  }

  /** The next response announces the end, if there is one in time. */
  kidLeaves(): void {
    if (this.state === 'runs' && this.#latest?.headersSent === false) this.#tell(this.#latest)
  }

  /** Ends the connection if it has no request: it is idle, or its client came some time ago and has sent nothing. */
  endIfIdle(): void {
    if (this.idleSince !== undefined || this.isSilentAt(performance.now())) this.#endIfResting()
  }

  /** Drops the connection, because there are too many, or because its client takes nothing. */
  drop(): void {
    this.#slot?.cut()
    this.socket.destroy()
  }

  /** Checks the limits. Called every `beat` milliseconds. */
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
    // The client is not to blame while its request waits.
    if (this.state === 'waits') super.forgive(beat)
    // The rest of the request may have come after the response.
    this.#settle(now)
    // All that the app has attached to its last request would live as long as the connection.
    if (this.phase === 'idle') this.#latest = undefined
    const latest = this.#latest
    if (!this.isLate(now, beat, latest?.req)) return
    if (this.phase === 'idle') {
      this.#endIfResting()
      return
    }
    // The client is too slow. Unless it has its response, it gets 408 or what a listener for `clientError` does, as in Node.js.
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
   * The client may be sending a request just now. If it has arrived, it is read first, and served. If it arrives later, the
   * connection is closed and no app has seen the request. So the client can send it again, as with any connection that is kept
   * alive.
   */
  #endIfResting(): void {
    afterReading(() => {
      if (!this.isResting) return
      // The client has its last response, so nothing is lost if it sends more and is reset.
      this.socket.expectsNothing = true
      this.#end()
    })
  }

  #end(): void {
    this.phase = 'over'
    this.socket.destroySoon()
  }
}
