/** One HTTP/2 connection of a kid: which streams it has, when it needs a slot, and how its client hears that it ends. */

import type { IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import { type Slot, slotOf } from '../../kid/kernel/contract.js'
import type { Kid } from '../../kid/kernel/handler/handler.js'
import { kidOfSocket } from '../../kid/kernel/handler/shared-names.js'
import { LINGER_TIME } from '../handlers/sockets/lingering.js'
import { afterReading } from './after-reading.js'
import { type HttpLimits, keptForProxies } from './limits/limits.js'
import { Http2Request } from './stream.js'

/** A GOAWAY with this number refuses no stream that the client has begun (RFC 9113, 6.8). */
const lastPossibleStream = 2 ** 31 - 1
const noError = 0
/** The client has this long, in milliseconds, to answer that it has heard the GOAWAY. */
const heardWithin = 1_000

/*
 * Each stream needs a slot, as each request of HTTP/1 does. The connection is parked while it has none.
 */
export class Http2Connection {
  readonly socket: Socket
  readonly #kid: Kid
  readonly #session: ServerHttp2Session
  readonly #slot: Slot | undefined
  readonly #limits: HttpLimits
  readonly #requests = new Set<Http2Request>()
  /** Also those whose client has gone while the app still works for them. */
  readonly #served = new Set<Http2Request>()
  /** When the connection was last without a request. */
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

  /** Since when the connection is idle; undefined if it is not. */
  get idleSince(): number | undefined {
    return this.#requests.size === 0 && !this.#saysGoodbye ? this.#since : undefined
  }

  /** A client of HTTP/2 has always sent something: without that there is no session. */
  isSilentAt(): boolean {
    return false
  }

  /** A request has come. `give` gives it to the app, now or once there is a slot. */
  take(
    stream: ServerHttp2Stream & { [kidOfSocket]?: Kid },
    headers: IncomingHttpHeaders,
    give: () => void,
  ): void {
    // The `socket` of a request shows what its stream has, once the session has ended.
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

  /** A client that was told already need not be waited for: without a request, Node.js reads no more after a GOAWAY. */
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
      // A client need not close its side when the session is over.
      if (age >= LINGER_TIME) this.socket.destroy()
    } else if (this.#session.closed) {
      // The session is not over while the client does not take the rest.
      if (age >= sendTimeout) this.drop()
    } else if (age >= keepAliveTimeout) {
      // A proxy near by is to end the connection itself.
      const isKept = age < keptForProxies && isUsual && this.#slot?.isNear === true
      if (!isKept) this.#sayGoodbye()
    }
  }

  forgive(by: number): void {
    this.#since += by
    for (const request of this.#requests) request.forgive(by)
  }

  /**
   * Tells the client to send new requests by another connection. Some may be on their way, and are served: the first GOAWAY
   * refuses none, and what came before the answer to a ping was sent before the client had heard it. The second one, by
   * `close`, ends the connection after its last stream.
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
