/**
 * Records a kid's requests in its scoreboard entry, which the parent reads. Each write takes less
 * than a microsecond.
 */

import { countStatusForOlderParent } from '../../../compat/kid/older-parent.js'
import type { ObservedRequest, RequestObserver } from '../../../kid/runtime/requests.js'
import type { EventLoopRecorder } from '../../../system/event-loop.js'
import {
  entrySize,
  entryVersion,
  failedLayout,
  fieldIndex,
  maxRequestTextLength,
  runningLayout,
  subBucketIndex,
} from '../entry.js'

/** The record that requests share when all others are in use. It shows only the latest of them. */
const overflowIndex = runningLayout.count - 1

const questionMark = 0x3f

/** Faster requests are never recorded as the slowest. */
const minSlowMs = 100
/** How long the slowest request is protected from faster ones. The parent reads once per second. */
const keepSlowestMs = 2_000

type FinishedRequest = Pick<ObservedRequest, 'begun' | 'ended' | 'status' | 'method' | 'url'>

export class EntryWriter implements RequestObserver<number> {
  /** Whether to measure how long requests waited before they started. It costs a system call. */
  readonly #measuresWaits: boolean
  readonly #eventLoop: EventLoopRecorder | undefined
  readonly #fields: Float64Array
  readonly #bytes: Uint8Array
  #slowestSavedAt = 0
  readonly #freeIndexes = Array.from({ length: overflowIndex }, (_, at) => overflowIndex - 1 - at)

  /** `memory` is a zero-filled entry. An older parent's entry is shorter. */
  constructor(memory: ArrayBuffer, measuresWaits = false, eventLoop?: EventLoopRecorder) {
    this.#eventLoop = eventLoop
    this.#measuresWaits = measuresWaits
    this.#fields = new Float64Array(memory)
    this.#bytes = new Uint8Array(memory)
    this.#fields[fieldIndex.epoch] = performance.timeOrigin
    this.#fields[fieldIndex.version] = entryVersion
  }

  /**
   * Records the start of a request, and returns its record index for `onResponseEnd`. Strings are
   * as the client sent them, one character per byte.
   */
  begin(now: number, method: string, url: string, id: string | undefined, waited = 0): number {
    this.#eventLoop?.noteBusy(now)
    const recordIndex = this.#freeIndexes.pop() ?? overflowIndex
    const offset = runningLayout.first + recordIndex * runningLayout.size
    const length = this.#writeRequestLine(offset, method, url)
    if (id !== undefined)
      this.#bytes[offset + runningLayout.length] = this.#appendText(offset, length, ` (${id})`)
    this.#fields[(offset + runningLayout.waited) / 8] = waited
    this.#fields[offset / 8] = now
    return recordIndex
  }

  /** Writes the method and URL into a record, and returns their length. */
  #writeRequestLine(offset: number, method: string, url: string): number {
    const length = this.#appendText(
      offset,
      this.#appendText(offset, this.#appendText(offset, 0, method), ' '),
      url,
    )
    this.#bytes[offset + runningLayout.length] = length
    return length
  }

  /**
   * Appends `text` up to its query string, and returns the new length. For such short strings, a
   * loop is faster than `Buffer.write`.
   */
  #appendText(offset: number, length: number, text: string): number {
    const maxLength = Math.min(text.length, maxRequestTextLength - length)
    let read = 0
    for (; read < maxLength; read++) {
      const code = text.charCodeAt(read)
      if (code === questionMark) break
      this.#bytes[offset + runningLayout.text + length + read] = code
    }
    return length + read
  }

  /** Saves a finished request for the parent if it is the slowest recent one. */
  #saveIfSlowest(
    recordIndex: number,
    duration: number,
    { ended: now, status }: FinishedRequest,
  ): void {
    const isSlowest = duration > (this.#fields[fieldIndex.slowest] as number)
    if (!isSlowest && now - this.#slowestSavedAt < keepSlowestMs) return
    const offset = runningLayout.first + recordIndex * runningLayout.size
    this.#bytes.copyWithin(
      runningLayout.first + runningLayout.count * runningLayout.size,
      offset,
      offset + runningLayout.size,
    )
    this.#fields[fieldIndex.slowest] = duration
    this.#fields[fieldIndex.slowestStatus] = status
    this.#slowestSavedAt = now
  }

  /**
   * Saves a failed request. If another request has overwritten its record, the text is written
   * again.
   */
  #saveFailed(recordIndex: number, { begun, ended, status, method, url }: FinishedRequest): void {
    if (this.#bytes.length < entrySize) return
    const fields = this.#fields
    const failures = fields[fieldIndex.failures] as number
    const ringIndex = failures % failedLayout.count
    const targetIndex = failedLayout.first + ringIndex * runningLayout.size
    const offset = runningLayout.first + recordIndex * runningLayout.size
    if (fields[offset / 8] === begun)
      this.#bytes.copyWithin(targetIndex, offset, offset + runningLayout.size)
    else {
      this.#writeRequestLine(targetIndex, method, url)
      fields[(targetIndex + runningLayout.waited) / 8] = 0
      fields[targetIndex / 8] = begun
    }
    fields[fieldIndex.failureTimes + ringIndex] = ended - begun
    fields[fieldIndex.failureStatuses + ringIndex] = status
    fields[fieldIndex.failures] = failures + 1
  }

  onRequest(request: ObservedRequest): number {
    const { begun, method, url, id } = request
    return this.begin(begun, method, url, id, this.#measuresWaits ? request.waited : undefined)
  }

  /**
   * Marks the request that started at `begun` as the one on whose connection an uncaught error
   * occurred.
   */
  blame(begun: number): void {
    this.#fields[fieldIndex.culprit] = begun
  }

  /** Records the end of a request. `request.begun` is the `now` that was passed to `begin`. */
  onResponseEnd(recordIndex: number, request: FinishedRequest): void {
    const { begun, ended, status } = request
    const fields = this.#fields
    const startField = (runningLayout.first + recordIndex * runningLayout.size) / 8
    const duration = ended - begun
    if (status >= failedLayout.from) this.#saveFailed(recordIndex, request)
    if (recordIndex !== overflowIndex) this.#freeIndexes.push(recordIndex)
    if (fields[startField] === begun) {
      if (duration >= minSlowMs) this.#saveIfSlowest(recordIndex, duration, request)
      fields[startField] = 0
    }
    // An app may respond with any status from 100 to 999.
    const answersIndex = fieldIndex.answers + Math.min(5, Math.floor(status / 100)) - 1
    const durationsIndex = fieldIndex.durations + subBucketIndex(duration)
    fields[answersIndex] = (fields[answersIndex] as number) + 1
    fields[durationsIndex] = (fields[durationsIndex] as number) + 1
    fields[fieldIndex.sum] = (fields[fieldIndex.sum] as number) + duration
    fields[fieldIndex.lastEnded] = ended
    countStatusForOlderParent(fields, fieldIndex, status)
  }
}

/** Resets the request counts and durations. */
export function resetRequestCounts(memory: ArrayBuffer): void {
  new Float64Array(memory).fill(0, fieldIndex.sum, fieldIndex.history + 1)
}
