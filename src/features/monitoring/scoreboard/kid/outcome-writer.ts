/** Writes a kid's outcome record: classifies each request once, and counts keep-alive closes. */

import type { ObservedRequest } from '../../../../kid/runtime/requests.js'
import { type CloseReason, closeReasons } from '../../../../protocol/close-reasons.js'
import { partOffset } from '../file-layout.js'
import {
  classifyStatus,
  exampleRequestOffset,
  maxExampleLength,
  outcomeFieldIndex,
  outcomesSizeBytes,
  type RequestOutcome,
  waitBucketIndex,
} from '../outcomes.js'

/** How often the waits of open requests are updated. The timer runs only while there are any. */
const scanIntervalMs = 250

const ended = -1
const streaming = -2

type StartedRequest = Pick<ObservedRequest, 'startedAt' | 'method' | 'url' | 'sentStatus'>

export interface OpenRequest {
  readonly observed: StartedRequest
  /** Its record among the running requests of the scoreboard entry. */
  readonly entryRecordIndex: number
  /** Its index among the requests that wait for their headers; later `streaming` or `ended`. */
  openIndex: number
  /** Where it is counted in the `waiting` histogram; -1 if it is not. */
  waitBucket: number
}

export class OutcomeWriter {
  readonly #numericFields: Float64Array
  readonly #recordBytes: Buffer
  readonly #openRequests: OpenRequest[] = []
  readonly #onFailure: () => void
  #scanTimer: NodeJS.Timeout | undefined

  /** `memory` is the kid's scoreboard file. */
  constructor(memory: ArrayBuffer, onFailure: () => void) {
    this.#onFailure = onFailure
    this.#numericFields = new Float64Array(memory, partOffset.outcomes, outcomesSizeBytes / 8)
    this.#recordBytes = Buffer.from(memory, partOffset.outcomes, outcomesSizeBytes)
  }

  onRequest(observed: StartedRequest, entryRecordIndex: number): OpenRequest {
    const openIndex = this.#openRequests.length
    const request = { observed, entryRecordIndex, openIndex, waitBucket: -1 }
    this.#openRequests.push(request)
    this.#addToField(outcomeFieldIndex.received, 1)
    this.#scanTimer ??= setTimeout(this.#scanOpenRequests, scanIntervalMs).unref()
    return request
  }

  /** Returns undefined if the client or a limit has cut the response. */
  onResponseEnd(request: OpenRequest, observed: ObservedRequest): RequestOutcome | undefined {
    const { sentStatus, endedAt } = observed
    let outcome: RequestOutcome | undefined
    if (sentStatus !== undefined && observed.isComplete !== false)
      outcome = observed.isBodyShort ? 'failed' : classifyStatus(sentStatus)
    else if (observed.wasDestroyedByApp) outcome = 'failed'
    else if (sentStatus !== undefined && request.openIndex >= 0)
      this.#onOpenBody(request, sentStatus, endedAt)
    this.endRequest(request, outcome, endedAt)
    return outcome
  }

  countClose(reason: CloseReason): void {
    this.#addToField(outcomeFieldIndex.keepAliveCloses + closeReasons.indexOf(reason), 1)
  }

  /** Classifies a request. Without an outcome, it is no evidence: its client gave up. */
  endRequest(request: OpenRequest, outcome: RequestOutcome | undefined, now: number): void {
    if (request.openIndex === ended) return
    if (request.openIndex !== streaming) this.#endWait(request, outcome !== undefined, now)
    else if (outcome !== undefined) this.#addToField(outcomeFieldIndex.endedStreams, 1)
    request.openIndex = ended
    if (outcome === undefined) return
    if (outcome === 'good') this.#addToField(outcomeFieldIndex.good, 1)
    else this.#addToField(outcomeFieldIndex[outcome], 1)
    const history = this.#numericFields[outcomeFieldIndex.history] as number
    this.#numericFields[outcomeFieldIndex.history] =
      ((history << 1) | Number(outcome === 'failed')) >>> 0
    if (outcome !== 'failed') return
    this.#writeExampleRequest(exampleRequestOffset.failed, request)
    this.#onFailure()
  }

  /** Forgets all requests so far. */
  reset(): void {
    for (const request of this.#openRequests.splice(0)) request.openIndex = ended
    this.#recordBytes.fill(0)
  }

  readonly #scanOpenRequests = (): void => {
    const now = performance.now()
    // Backwards, because `#endWait` fills the gap with the last request.
    for (let position = this.#openRequests.length - 1; position >= 0; position--) {
      const request = this.#openRequests[position] as OpenRequest
      const { sentStatus, startedAt } = request.observed
      if (sentStatus !== undefined) this.#onOpenBody(request, sentStatus, now)
      else this.#updateWaitBucket(request, waitBucketIndex(now - startedAt))
    }
    if (this.#openRequests.length === 0) this.#scanTimer = undefined
    else this.#scanTimer?.refresh()
  }

  /** A status such as 500 has failed, whatever becomes of its body. */
  #onOpenBody(request: OpenRequest, status: number, now: number): void {
    if (classifyStatus(status) === 'failed') this.endRequest(request, 'failed', now)
    else this.#beginStream(request, now)
  }

  /** A stream or a download is not overdue, however long it goes on. It counts once it ends. */
  #beginStream(request: OpenRequest, now: number): void {
    this.#endWait(request, true, now)
    request.openIndex = streaming
    this.#addToField(outcomeFieldIndex.streams, 1)
  }

  #endWait(request: OpenRequest, isAnswered: boolean, now: number): void {
    const last = this.#openRequests.pop() as OpenRequest
    if (last !== request) {
      last.openIndex = request.openIndex
      this.#openRequests[last.openIndex] = last
    }
    if (request.waitBucket >= 0)
      this.#addToField(outcomeFieldIndex.waiting + request.waitBucket, -1)
    const bucket = waitBucketIndex(now - request.observed.startedAt)
    const histogram = isAnswered ? outcomeFieldIndex.answered : outcomeFieldIndex.abandoned
    if (bucket >= 0) this.#addToField(histogram + bucket, 1)
  }

  #updateWaitBucket(request: OpenRequest, bucket: number): void {
    if (bucket === request.waitBucket) return
    if (request.waitBucket < 0) this.#writeExampleRequest(exampleRequestOffset.waiting, request)
    else this.#addToField(outcomeFieldIndex.waiting + request.waitBucket, -1)
    this.#addToField(outcomeFieldIndex.waiting + bucket, 1)
    request.waitBucket = bucket
  }

  #addToField(index: number, count: number): void {
    this.#numericFields[index] = (this.#numericFields[index] as number) + count
  }

  /** Leaves out the query string, which may hold secrets. */
  #writeExampleRequest(offset: number, { observed: { method, url } }: OpenRequest): void {
    const text = `${method} ${url.split('?', 1)[0]}`
    this.#recordBytes[offset] = this.#recordBytes.write(
      text,
      offset + 1,
      maxExampleLength,
      'latin1',
    )
  }
}
