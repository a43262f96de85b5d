/** Writes a kid's outcome record: classifies each request once, and counts keep-alive closes. */

import type { ObservedRequest, RequestObserver } from '../../../kid/runtime/requests.js'
import { type CloseReason, closeReasons } from '../../../protocol/close-reasons.js'
import {
  classifyStatus,
  exampleOffset,
  maxExampleLength,
  type Outcome,
  outcomeIndex,
  outcomesOffset,
  outcomesSize,
  waitBucket,
} from '../outcomes.js'

/** How often the waits of open requests are updated. The timer runs only while there are any. */
const scanIntervalMs = 250

type StartedRequest = Pick<ObservedRequest, 'begun' | 'method' | 'url' | 'sentStatus'>

export interface OpenRequest {
  readonly observed: StartedRequest
  /** Its index among the open requests; -1 once it has been classified. */
  position: number
  /** Where it is counted in the `waiting` histogram; -1 if it is not. */
  bucket: number
}

export class OutcomeWriter implements RequestObserver<OpenRequest> {
  readonly #fields: Float64Array
  readonly #bytes: Buffer
  readonly #open: OpenRequest[] = []
  #timer: NodeJS.Timeout | undefined

  /** `memory` is the kid's scoreboard file. */
  constructor(memory: ArrayBuffer) {
    this.#fields = new Float64Array(memory, outcomesOffset, outcomesSize / 8)
    this.#bytes = Buffer.from(memory, outcomesOffset, outcomesSize)
  }

  onRequest(observed: StartedRequest): OpenRequest {
    const request = { observed, position: this.#open.length, bucket: -1 }
    this.#open.push(request)
    this.#add(outcomeIndex.received, 1)
    this.#timer ??= setTimeout(this.#scan, scanIntervalMs).unref()
    return request
  }

  onResponseEnd(request: OpenRequest, observed: ObservedRequest): void {
    const { sentStatus, ended } = observed
    if (sentStatus !== undefined) this.end(request, classifyStatus(sentStatus), ended)
    else this.end(request, observed.wasDestroyedByApp ? 'failed' : undefined, ended)
  }

  countClose(reason: CloseReason): void {
    this.#add(outcomeIndex.keepAliveCloses + closeReasons.indexOf(reason), 1)
  }

  /** Classifies a request. Without an outcome, it has ended unanswered: its client gave up. */
  end(request: OpenRequest, outcome: Outcome | undefined, now: number): void {
    if (request.position < 0) return
    const last = this.#open.pop() as OpenRequest
    if (last !== request) {
      last.position = request.position
      this.#open[last.position] = last
    }
    request.position = -1
    if (request.bucket >= 0) this.#add(outcomeIndex.waiting + request.bucket, -1)
    const bucket = waitBucket(now - request.observed.begun)
    const histogram = outcome === undefined ? outcomeIndex.abandoned : outcomeIndex.answered
    if (bucket >= 0) this.#add(histogram + bucket, 1)
    if (outcome === undefined) return
    if (outcome === 'good') this.#add(outcomeIndex.good, 1)
    else this.#add(outcomeIndex[outcome], 1)
    const history = this.#fields[outcomeIndex.history] as number
    this.#fields[outcomeIndex.history] = ((history << 1) | Number(outcome === 'failed')) >>> 0
    if (outcome === 'failed') this.#writeExample(exampleOffset.failed, request)
  }

  /** Forgets all requests so far. */
  reset(): void {
    for (const request of this.#open.splice(0)) request.position = -1
    this.#bytes.fill(0)
  }

  readonly #scan = (): void => {
    const now = performance.now()
    // Backwards, because `end` fills the gap with the last request.
    for (let position = this.#open.length - 1; position >= 0; position--) {
      const request = this.#open[position] as OpenRequest
      const { sentStatus } = request.observed
      // A stream or a download has been answered, however long it goes on.
      if (sentStatus !== undefined) this.end(request, classifyStatus(sentStatus), now)
      else this.#updateWait(request, waitBucket(now - request.observed.begun))
    }
    if (this.#open.length === 0) this.#timer = undefined
    else this.#timer?.refresh()
  }

  #updateWait(request: OpenRequest, bucket: number): void {
    if (bucket === request.bucket) return
    if (request.bucket < 0) this.#writeExample(exampleOffset.waiting, request)
    else this.#add(outcomeIndex.waiting + request.bucket, -1)
    this.#add(outcomeIndex.waiting + bucket, 1)
    request.bucket = bucket
  }

  #add(index: number, count: number): void {
    this.#fields[index] = (this.#fields[index] as number) + count
  }

  /** Leaves out the query string, which may hold secrets. */
  #writeExample(offset: number, { observed: { method, url } }: OpenRequest): void {
    const text = `${method} ${url.split('?', 1)[0]}`
    this.#bytes[offset] = this.#bytes.write(text, offset + 1, maxExampleLength, 'latin1')
  }
}
