/**
 * One HTTP/2 connection in a kid: tracks its streams, checks its timeouts and closes it gracefully
 * with GOAWAY.
 */

import type { IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { type Slot, slotOf } from '../../kid/runtime/contract.js'
import { afterNextPoll } from '../../kid/runtime/handler/after-poll.js'
import type { Kid } from '../../kid/runtime/handler/handler.js'
import { kidOfSocket } from '../../kid/runtime/handler/shared-symbols.js'
import { LINGER_MS } from '../handlers/sockets/lingering.js'
import { Http2Request } from './http2-request.js'
import type { HttpLimits } from './limits/limits.js'
import { proxyKeepAliveMs } from './limits/proxy-keep-alive.js'
import type { RequestRouter } from './request-router.js'
import { mostDemanding } from './response-kind.js'

/**
 * A GOAWAY with this stream id rejects none of the streams that the client has started (RFC 9113,
 * 6.8).
 */
const maxStreamId = 2 ** 31 - 1
const noError = 0
/** How long to wait for the PING ack that confirms the first GOAWAY. */
const goawayAckTimeoutMs = 1_000

/* Each stream needs a slot, like an HTTP/1 request. A connection without streams is parked. */
export class Http2Connection {
  readonly socket: Socket
  readonly #kid: Kid
  readonly #session: ServerHttp2Session
  readonly #slot: Slot | undefined
  readonly #limits: HttpLimits
  readonly #router: RequestRouter | undefined
  readonly #requests = new Set<Http2Request>()
  /** Also includes requests that the app is still working on after their stream closed. */
  readonly #inProgress = new Set<Http2Request>()
  /** When the connection last became idle. */
  #idleSince = performance.now()
  #hasSentGoaway = false
  #timer: NodeJS.Timeout | undefined

  constructor(
    session: ServerHttp2Session,
    socket: Socket,
    kid: Kid,
    limits: HttpLimits,
    router?: RequestRouter,
  ) {
    this.socket = socket
    this.#kid = kid
    this.#session = session
    this.#limits = limits
    this.#router = router
    this.#slot = slotOf(kid)
    if (this.#slot !== undefined) {
      this.#slot.isAtWork = undefined
      const worksOn = () => this.#inProgress.size > 0
      const responseKind = () =>
        mostDemanding([...this.#inProgress].map((each) => each.responseKind))
      this.#slot.worksOn = worksOn
      this.#slot.responseKind = responseKind
    }
    if (kid.signal.aborted) this.#sendGoaway()
  }

  /** When the connection became idle; undefined if it is busy or closing. */
  get idleSince(): number | undefined {
    return this.#requests.size === 0 && !this.#hasSentGoaway ? this.#idleSince : undefined
  }

  /** Always false: a session exists only after the client has sent something. */
  isSilentAt(): boolean {
    return false
  }

  /** Handles a new stream. `dispatch` passes it to the app, now or when a slot is free. */
  handleStream(
    stream: ServerHttp2Stream & { [kidOfSocket]?: Kid },
    headers: IncomingHttpHeaders,
    dispatch: () => void,
  ): void {
    // After the session has closed, `request.socket` is a proxy for the stream, so tag the stream
    // too.
    stream[kidOfSocket] = this.#kid
    const onDone = () => this.#inProgress.delete(request)
    const request = new Http2Request(stream, headers, this.#slot, this.#limits, onDone)
    this.#requests.add(request)
    this.#inProgress.add(request)
    stream.once('close', () => {
      this.#requests.delete(request)
      if (this.#requests.size === 0) this.#idleSince = performance.now()
      request.onClose()
    })
    const serveHere = () =>
      request.dispatchWithSlot(() => {
        dispatch()
        if (this.#slot?.shouldEnd || this.#slot?.takeRebalance?.()) this.#sendGoaway()
      })
    const source = { kid: this.#kid, socket: this.socket, markStream: request.markStream }
    const relay = this.#router?.routeStream(stream, headers, source)
    if (relay === undefined) serveHere()
    else relay(serveHere)
  }

  onDrain(): void {
    afterNextPoll(() => this.#sendGoaway())
  }

  /**
   * If GOAWAY was already sent, close now: Node.js stops reading after a GOAWAY when there are no
   * streams, so no ack will come.
   */
  endIfIdle(): void {
    afterNextPoll(() => {
      if (this.#requests.size > 0) return
      if (this.#hasSentGoaway) this.#close()
      else this.#sendGoaway()
    })
  }

  drop(): void {
    this.#slot?.cut()
    this.#session.destroy()
    this.socket.destroy()
  }

  onTick(now: number, tickMs: number): void {
    for (const request of this.#requests) request.onTick(now, tickMs)
    if (this.#requests.size > 0) return
    const idleMs = now - this.#idleSince
    const { keepAliveTimeout, sendTimeout, isDefaultKeepAlive } = this.#limits
    if (this.#session.destroyed) {
      // The client may keep its socket open after the session has ended.
      if (idleMs >= LINGER_MS) this.socket.destroy()
    } else if (this.#session.closed) {
      // The session stays open until the client has read the remaining data.
      if (idleMs >= sendTimeout) this.drop()
    } else if (idleMs >= keepAliveTimeout) {
      // A proxy should be the one to close the connection.
      const keepOpen =
        idleMs < proxyKeepAliveMs &&
        isDefaultKeepAlive &&
        (this.#slot?.usesProxyProtocol || this.#slot?.isNear)
      if (!keepOpen) this.#sendGoaway()
    }
  }

  extendTimeouts(delayMs: number): void {
    this.#idleSince += delayMs
    for (const request of this.#requests) request.extendTimeouts(delayMs)
  }

  /**
   * Graceful shutdown. The first GOAWAY rejects no streams, so requests in flight are still served.
   * The PING ack proves that all of them have arrived. `close()` then sends the final GOAWAY and
   * ends the connection after its last stream.
   */
  #sendGoaway(): void {
    const session = this.#session
    if (this.#hasSentGoaway || session.closed || session.destroyed) return
    this.#hasSentGoaway = true
    this.#timer = setTimeout(this.#close, goawayAckTimeoutMs)
    session.goaway(noError, maxStreamId)
    session.ping(this.#close)
  }

  readonly #close = (): void => {
    clearTimeout(this.#timer)
    if (this.#session.closed || this.#session.destroyed) return
    this.#idleSince = performance.now()
    this.#session.close()
  }
}
