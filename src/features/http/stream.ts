/** One request of an HTTP/2 connection: it begins when it has a slot, and its client has limits, as with HTTP/1. */

import { AsyncResource } from 'node:async_hooks'
import type { ServerResponse } from 'node:http'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import type { Slot, Work } from '../../kid/kernel/contract.js'
import { begunAfter } from '../../kid/kernel/handler/request-time.js'
import { retryAfterSeconds } from '../../protocol/retry-after.js'
import { Abandoned, whenOver } from './abandoned.js'
import { isSafeMethod } from './heads.js'
import type { HttpLimits } from './limits/limits.js'
import { SendLimit } from './limits/send-limit.js'
import { clientHasGone, type Notes } from './notes.js'
import { kidOf } from './requests.js'

/** The code for a stream that ends in the middle of its response (RFC 9113, 7). */
const internalError = 2
/** The code by which a client says that it no longer needs a response. */
const cancel = 8

/** The service by which clients of gRPC hear that a server ends. Its answer never does, and they must hear at once. */
const watchesHealth = '/grpc.health.v1.Health/Watch'

/** On a stream: the response by which the app answers, if it does not use the stream itself. */
const responseOfStream = Symbol('preforkd.response')

interface Carrier {
  [responseOfStream]?: ServerResponse
}

/** The app gets a request of HTTP/2 by the events of HTTP/1. */
export function noteResponse(response: ServerResponse, notes: Notes): void {
  const { stream } = response as unknown as { readonly stream: Carrier }
  // Node.js may emit `request` after `checkContinue` for the same request.
  if (stream[responseOfStream] === response) return
  stream[responseOfStream] = response
  const note = notes.begin(response.req, performance.now(), kidOf(response.req))
  if (note !== undefined)
    whenOver(response, () => notes.end(note, response, clientHasGone, performance.now()))
}

export class Http2Request implements Work {
  state: Work['state'] = 'over'
  timer: Work['timer']
  /**
   * Only safe requests are queued in an overload. Node.js destroys a stream whose client closes, so
   * any other could not run later, as it must.
   */
  declare readonly isSafe?: true
  readonly #stream: ServerHttp2Stream & Carrier
  readonly #path: string | undefined
  readonly #slot: Slot | undefined
  readonly #over: () => void
  readonly #limits: HttpLimits
  /** Gives the request to the app; undefined once the app has it. */
  #give: (() => void) | undefined
  #sending: SendLimit | undefined
  /** When the client began to send the request. */
  #since = performance.now()
  /** How many bytes of the body have come since the last look. */
  #came = 0
  #hasExpired = false
  #abandoned: Abandoned | undefined

  /** `over` is called when the request needs no slot any more. */
  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    slot: Slot | undefined,
    limits: HttpLimits,
    over: () => void,
  ) {
    this.#stream = stream
    this.#path = headers[':path']
    if (isSafeMethod(headers[':method'])) this.isSafe = true
    this.#slot = slot
    this.#over = over
    this.#limits = limits
    stream.once('aborted', this.#abandon)
    if (!stream.endAfterHeaders) this.#countBytes()
  }

  /** A stream does not say how much of it has come, and a listener for `data` would begin to read. */
  #countBytes(): void {
    const stream = this.#stream
    const push = stream.push.bind(stream)
    const counted = (chunk: Uint8Array | null, ...rest: []) => {
      this.#came += chunk?.length ?? 0
      return push(chunk, ...rest)
    }
    stream.push = counted
  }

  /** Gives the request to the app by `give`, now or once there is a slot. */
  take(give: () => void): void {
    this.#give = give
    if (this.#slot === undefined) this.begin()
    else this.#slot.ask(this)
    // It will be called when another request ends. It must not see the AsyncLocalStorage of that request.
    if (this.state === 'waits') this.#give = AsyncResource.bind(give)
  }

  /** There is a slot. */
  begin(): void {
    const give = this.#give
    this.#give = undefined
    // The client may have gone while this waited.
    if (this.#stream.writable) give?.()
  }

  /** Whether the client has what there is of its answer. `isQuiet`: nothing has passed on its connection for some time. */
  rests(isQuiet: boolean): boolean {
    const { headersSent, writableLength } = this.#stream
    return headersSent && writableLength === 0 && (isQuiet || this.#path === watchesHealth)
  }

  /** The stream has closed. */
  closed(): void {
    if (this.#abandoned === undefined || this.#abandoned.isOver) this.#end()
  }

  /** The stream closes before the app has ended its response. Nobody has been told of the end yet. */
  readonly #abandon = (): void => {
    const stream = this.#stream
    const isByClient = stream.rstCode === cancel || stream.session?.destroyed !== false
    if (isByClient && !stream.headersSent) this.#slot?.countAbandoned?.(this)
    const response = this.#stream[responseOfStream]
    // The app has not got it, or uses the stream itself.
    if (response === undefined) return
    this.#abandoned = new Abandoned(response, this.#slot?.tellsOfEnd === true, this.#end)
    if (this.#hasExpired) this.#abandoned.expire()
  }

  /** The client has its response, or has gone, and the app does not work for it any more. */
  readonly #end = (): void => {
    this.#slot?.end(this)
    this.#over()
  }

  /** The request has waited for its slot for too long, or has had it for too long. */
  refuse(hasSlot: boolean): boolean {
    this.#hasExpired = hasSlot
    this.#abandoned?.expire()
    this.#answer(503)
    return true
  }

  /** Answers in place of the app. If the app has begun its response, that is cut off. */
  #answer(status: number): void {
    const stream = this.#stream
    if (stream.destroyed || stream.closed) return
    if (stream.headersSent) {
      stream.close(internalError)
      return
    }
    const retry = status === 503 ? { 'retry-after': `${retryAfterSeconds}` } : {}
    stream.respond({ ':status': status, ...retry }, { endStream: true })
    // The client need not send the rest.
    stream.close()
  }

  /** Checks the limits. Called every `beat` milliseconds. */
  look(now: number, beat: number): void {
    const stream = this.#stream
    const { requestTimeout, sendTimeout, leastRate } = this.#limits
    if (stream.writableLength > 0) {
      this.#sending ??= new SendLimit(stream, sendTimeout, () => {
        this.#answer(503)
        stream.destroy()
      })
    }
    this.#sending?.look()
    if (stream.endAfterHeaders) return
    this.#since = begunAfter(this.#since, this.#came, now, leastRate)
    this.#came = 0
    // The app has not read what has already come. So the delay is the app's, not the client's.
    if (stream.readableLength > 0 || this.state === 'waits') this.#since += beat
    else if (now - this.#since >= requestTimeout && stream.state.remoteClose === 0)
      this.#answer(408)
  }

  /** The kid was blocked for `by` milliseconds, so extend the limits. */
  forgive(by: number): void {
    this.#since += by
    this.#sending?.forgive()
  }
}
