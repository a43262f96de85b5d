/**
 * One HTTP/2 request. As in HTTP/1, it starts when it has a slot and is subject to the client
 * timeouts.
 */

import { AsyncResource } from 'node:async_hooks'
import type { ServerResponse } from 'node:http'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { AbandonedWork, stopGraceMs } from '../../../kid/runtime/abandoned-work.js'
import type { ResponseKind, Slot, Work } from '../../../kid/runtime/contract.js'
import { extendTimeoutForBytes } from '../../../kid/runtime/handler/request-time.js'
import { clientClosedStatus } from '../../../kid/runtime/requests.js'
import { retryAfterSeconds } from '../../../protocol/retry-after.js'
import { AbandonedRequest, onResponseClose } from './abandoned.js'
import { recordHttp2Abort } from './destroyed-by-app.js'
import type { HttpLimits } from './limits/limits.js'
import { SendTimeout } from './limits/send-timeout.js'
import { observeRequest } from './observed-request.js'
import { isSafeMethod } from './request-headers.js'
import { kidOf } from './requests.js'
import { classifyResponse } from './response-kind.js'

/** INTERNAL_ERROR, for a stream that is cut off in mid-response (RFC 9113, 7). */
const internalErrorCode = 2
/** CANCEL: the client no longer needs the response. */
const cancelErrorCode = 8

/** Stores a stream's response object, if the app uses the compatibility API. */
const streamResponseKey = Symbol('preforkd.response')

interface TaggedStream {
  [streamResponseKey]?: ServerResponse
}

/** Records an HTTP/2 request that the app receives through the compatibility API. */
export function recordHttp2Response(response: ServerResponse): void {
  const { stream } = response as unknown as { readonly stream: TaggedStream }
  // Node.js may emit `request` after `checkContinue` for the same request.
  if (stream[streamResponseKey] === response) return
  stream[streamResponseKey] = response
  const observed = observeRequest(response, performance.now(), kidOf(response.req))
  if (observed !== undefined) onResponseClose(response, () => observed.end(clientClosedStatus))
}

export class Http2Request implements Work {
  state: Work['state'] = 'over'
  timer: Work['timer']
  /**
   * Never false, because older kids would then queue the request in an overload. Node.js destroys a
   * stream whose client closes, so it could not run later, as it must.
   */
  declare readonly isSafe?: true
  readonly #stream: ServerHttp2Stream & TaggedStream
  readonly #headers: IncomingHttpHeaders
  readonly #slot: Slot
  readonly #onDone: () => void
  readonly #limits: HttpLimits
  /** Passes the request to the app; undefined once that has happened. */
  #dispatchToApp: (() => void) | undefined
  #sendTimeout: SendTimeout | undefined
  /** The start of `requestTimeout`, moved forward as body bytes arrive. */
  #startedAt = performance.now()
  /** Body bytes received since the last tick. */
  #bytesSinceLastTick = 0
  #hasExpired = false
  /** False for a request that another kid serves. */
  #hasRequestedSlot = false
  /** Whether it is a long poll or an event stream of a session. */
  #isStream = false
  /** Whether the request gives back its slot as soon as it has started. */
  #releasesSlot = false
  #abandonedWork: AbandonedWork | undefined

  /** `onDone` is called when the request has released its slot. */
  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    slot: Slot,
    limits: HttpLimits,
    onDone: () => void,
  ) {
    this.#stream = stream
    this.#headers = headers
    if (isSafeMethod(headers[':method'])) this.isSafe = true
    this.#slot = slot
    this.#onDone = onDone
    this.#limits = limits
    stream.once('aborted', this.#onAborted)
    if (!stream.endAfterHeaders) this.#countBytes()
  }

  /**
   * Wraps `push`, because a stream has no `bytesRead` and a `data` listener would start the flow.
   */
  #countBytes(): void {
    const stream = this.#stream
    const originalPush = stream.push.bind(stream)
    const countingPush = (chunk: Uint8Array | null, ...rest: []) => {
      this.#bytesSinceLastTick += chunk?.length ?? 0
      return originalPush(chunk, ...rest)
    }
    stream.push = countingPush
  }

  /** Calls `dispatch` now, or when a slot is free. */
  dispatchWithSlot(dispatch: () => void): void {
    this.#dispatchToApp = dispatch
    this.#hasRequestedSlot = true
    this.#slot.acquire(this)
    // The callback will run when another request ends, and must not inherit that request's
    // AsyncLocalStorage context.
    if (this.state === 'waits') this.#dispatchToApp = AsyncResource.bind(dispatch)
  }

  /** Called when a slot has been assigned. */
  begin(): void {
    const dispatch = this.#dispatchToApp
    this.#dispatchToApp = undefined
    // The client may have disconnected during the wait.
    if (this.#stream.writable) dispatch?.()
    if (this.#releasesSlot) this.#slot.release(this)
  }

  /** See `RequestSource`. */
  readonly markStream = (releasesSlot: boolean): void => {
    this.#isStream = true
    if (!releasesSlot) return
    if (this.state === 'runs') this.#slot.release(this)
    else this.#releasesSlot = true
  }

  get responseKind(): ResponseKind {
    const { headersSent, sentHeaders, writableLength } = this.#stream
    const headers = this.#headers
    const head = { method: headers[':method'], url: headers[':path'], headers }
    // Buffered output means that the client is still reading.
    if (!headersSent || writableLength > 0) return 'result'
    const [, type] =
      Object.entries(sentHeaders).find(([name]) => /^content-type$/i.test(name)) ?? []
    return classifyResponse(head, String(type))
  }

  onClose(): void {
    if (this.#abandonedWork === undefined || this.#abandonedWork.hasEnded) this.#releaseSlot()
  }

  /** The stream was aborted before the response ended. Runs before the app's listeners. */
  readonly #onAborted = (): void => {
    const stream = this.#stream
    recordHttp2Abort(stream)
    const isByClient = stream.rstCode === cancelErrorCode || stream.session?.destroyed !== false
    const awaitsResponse = !stream.headersSent && this.#hasRequestedSlot && !this.#isStream
    if (isByClient && awaitsResponse) this.#slot.countAbandoned(this)
    const response = this.#stream[streamResponseKey]
    // The request was never dispatched, or the app uses the stream API directly.
    if (response === undefined) return
    const request = new AbandonedRequest(response, this.#slot.isGoneSignalUsed, () =>
      work.checkIfFinished(),
    )
    const work: AbandonedWork = new AbandonedWork(request, { onEnd: this.#releaseSlot })
    this.#abandonedWork = work
    if (this.#hasExpired) work.endWithin(stopGraceMs)
  }

  /** Releases the slot once the stream has closed and the app has stopped working on it. */
  readonly #releaseSlot = (): void => {
    this.#slot.release(this)
    this.#onDone()
  }

  /** Sends a 503, because the request waited too long for a slot or held it for too long. */
  refuse(hasSlot: boolean): boolean {
    this.#hasExpired = hasSlot
    this.#abandonedWork?.endWithin(stopGraceMs)
    this.#respondWithStatus(503)
    return true
  }

  /** Responds instead of the app. If the app's response has started, resets the stream. */
  #respondWithStatus(status: number): void {
    const stream = this.#stream
    if (stream.destroyed || stream.closed) return
    if (stream.headersSent) {
      stream.close(internalErrorCode)
      return
    }
    const retryHeaders = status === 503 ? { 'retry-after': `${retryAfterSeconds}` } : {}
    stream.respond({ ':status': status, ...retryHeaders }, { endStream: true })
    // Stop the client from sending the rest of the body.
    stream.close()
  }

  /** Checks the timeouts. Called every `tickMs`. */
  onTick(now: number, tickMs: number): void {
    const stream = this.#stream
    const { requestTimeout, sendTimeout, leastRate } = this.#limits
    if (stream.writableLength > 0) {
      this.#sendTimeout ??= new SendTimeout(stream, sendTimeout, () => {
        this.#respondWithStatus(503)
        stream.destroy()
      })
    }
    this.#sendTimeout?.onTick()
    if (stream.endAfterHeaders) return
    this.#startedAt = extendTimeoutForBytes(
      this.#startedAt,
      this.#bytesSinceLastTick,
      now,
      leastRate,
    )
    this.#bytesSinceLastTick = 0
    // The app has left data unread, so the delay is not the client's fault.
    if (stream.readableLength > 0 || this.state === 'waits') this.#startedAt += tickMs
    else if (now - this.#startedAt >= requestTimeout && stream.state.remoteClose === 0)
      this.#respondWithStatus(408)
  }

  /** Extends the timeouts after the event loop was blocked. */
  extendTimeouts(delayMs: number): void {
    this.#startedAt += delayMs
    this.#sendTimeout?.restart()
  }
}
