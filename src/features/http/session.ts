/**
 * One HTTP/2 connection in a kid: tracks its streams, checks its timeouts and closes it gracefully
 * with GOAWAY.
 */

import type { IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { type Slot, slotOf } from '../../kid/kernel/contract.js'
import type { Kid } from '../../kid/kernel/handler/handler.js'
import { kidOfSocket } from '../../kid/kernel/handler/shared-names.js'
import { LINGER_TIME } from '../handlers/sockets/lingering.js'
import { afterReading } from './after-reading.js'
import { type HttpLimits, keptForProxies } from './limits/limits.js'
import { Http2Request } from './stream.js'

/**
 * A GOAWAY with this stream id rejects none of the streams that the client has started (RFC 9113,
 * 6.8).
 */
const lastPossibleStream = 2 ** 31 - 1
const noError = 0
/** How long to wait for the PING ack that confirms the first GOAWAY. */
const heardWithin = 1_000

/* Each stream needs a slot, like an HTTP/1 request. A connection without streams is parked. */
export class Http2Connection {
  readonly socket: Socket
  readonly #kid: Kid
  readonly #session: ServerHttp2Session
  readonly #slot: Slot | undefined
  readonly #limits: HttpLimits
  readonly #requests = new Set<Http2Request>()
  /** Also includes requests that the app is still working on after their stream closed. */
  readonly #served = new Set<Http2Request>()
  /** When the connection last became idle. */
  #since = performance.now()
  #saysGoodbye = false
  #timer: NodeJS.Timeout | undefined

  constructor(session: ServerHttp2Session, socket: Socket, kid: Kid, limits: HttpLimits) {
    this.socket = socket
    this.#kid = kid
    this.#session = session
    this.#limits = limits
    this.#slot = slotOf(kid)
    if (this.#slot !== undefined) {
      this.#slot.isAtWork = undefined
      this.#slot.worksOn = () => this.#served.size > 0
      this.#slot.rests = (isQuiet) => [...this.#served].every((each) => each.rests(isQuiet))
    }
    if (kid.signal.aborted) this.#sayGoodbye()
  }

  /** When the connection became idle; undefined if it is busy or closing. */
  get idleSince(): number | undefined {
    return this.#requests.size === 0 && !this.#saysGoodbye ? this.#since : undefined
  }

  /** Always false: a session exists only after the client has sent something. */
  isSilentAt(): boolean {
    return false
  }

  /** Handles a new stream. `dispatch` passes it to the app, now or when a slot is free. */
  take(
    stream: ServerHttp2Stream & { [kidOfSocket]?: Kid },
    headers: IncomingHttpHeaders,
    give: () => void,
  ): void {
    // After the session has closed, `request.socket` is a proxy for the stream, so tag the stream
    // too.
    stream[kidOfSocket] = this.#kid
    const over = () => this.#served.delete(request)
    const request = new Http2Request(stream, headers, this.#slot, this.#limits, over)
    this.#requests.add(request)
    this.#served.add(request)
    stream.once('close', () => {
      this.#requests.delete(request)
      if (this.#requests.size === 0) this.#since = performance.now()
      request.closed()
    })
    request.take(() => {
      give()
      if (this.#slot?.shouldEnd || this.#slot?.takeRebalance?.()) this.#sayGoodbye()
    })
  }

  kidLeaves(): void {
    afterReading(() => this.#sayGoodbye())
  }

  /**
   * If GOAWAY was already sent, close now: Node.js stops reading after a GOAWAY when there are no
   * streams, so no ack will come.
   */
  endIfIdle(): void {
    afterReading(() => {
      if (this.#requests.size > 0) return
      if (this.#saysGoodbye) this.#close()
      else this.#sayGoodbye()
    })
  }

  drop(): void {
    this.#slot?.cut()
    this.#session.destroy()
    this.socket.destroy()
  }

  look(now: number, beat: number): void {
    for (const request of this.#requests) request.look(now, beat)
    if (this.#requests.size > 0) return
    const age = now - this.#since
    const { keepAliveTimeout, sendTimeout, isUsual } = this.#limits
    if (this.#session.destroyed) {
      // The client may keep its socket open after the session has ended.
      if (age >= LINGER_TIME) this.socket.destroy()
    } else if (this.#session.closed) {
      // The session stays open until the client has read the remaining data.
      if (age >= sendTimeout) this.drop()
    } else if (age >= keepAliveTimeout) {
      // A local proxy should be the one to close the connection.
      const isKept = age < keptForProxies && isUsual && this.#slot?.isNear === true
      if (!isKept) this.#sayGoodbye()
    }
  }

  forgive(by: number): void {
    this.#since += by
    for (const request of this.#requests) request.forgive(by)
  }

  /**
   * Graceful shutdown. The first GOAWAY rejects no streams, so requests in flight are still served.
   * The PING ack proves that all of them have arrived. `close()` then sends the final GOAWAY and
   * ends the connection after its last stream.
   */
  #sayGoodbye(): void {
    const session = this.#session
    if (this.#saysGoodbye || session.closed || session.destroyed) return
    this.#saysGoodbye = true
    this.#timer = setTimeout(this.#close, heardWithin)
    session.goaway(noError, lastPossibleStream)
    session.ping(this.#close)
  }

  readonly #close = (): void => {
    clearTimeout(this.#timer)
    if (this.#session.closed || this.#session.destroyed) return
    this.#since = performance.now()
    this.#session.close()
  }
}
