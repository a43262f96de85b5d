/**
 * Records a kid's requests in its scoreboard entry, which the parent reads. Each write takes less
 * than a microsecond.
 */

import type { IncomingMessage } from 'node:http'
import type { Kid } from '../../../kid/kernel/handler/handler.js'
import type { EventLoopRecorder } from '../../../system/event-loop.js'
import type { Note, Reader } from '../../http/notes.js'
import { entrySize, entryVersion, failed, longestText, numbers, partOf, running } from '../entry.js'

/** The record that requests share when all others are in use. It shows only the latest of them. */
const shared = running.count - 1

const questionMark = 0x3f

/** Faster requests are never recorded as the slowest. */
const leastSlow = 100
/** How long the slowest request is protected from faster ones. The parent reads once per second. */
const keptFor = 2_000

/** A finished request of any protocol. */
type Ended = Omit<Note, 'kept'>

export class Entry implements Reader<number> {
  /** Whether to measure how long requests waited before they started. It costs a system call. */
  readonly #measuresWaits: boolean
  readonly #eventLoop: EventLoopRecorder | undefined
  readonly #numbers: Float64Array
  readonly #bytes: Uint8Array
  #keptAt = 0
  readonly #free = Array.from({ length: shared }, (_, at) => shared - 1 - at)

  /** `memory` is a zero-filled entry. An older parent's entry is shorter. */
  constructor(memory: ArrayBuffer, measuresWaits = false, eventLoop?: EventLoopRecorder) {
    this.#eventLoop = eventLoop
    this.#measuresWaits = measuresWaits
    this.#numbers = new Float64Array(memory)
    this.#bytes = new Uint8Array(memory)
    this.#numbers[numbers.epoch] = performance.timeOrigin
    this.#numbers[numbers.version] = entryVersion
  }

  /**
   * Records the start of a request, and returns its record index for `ends`. Strings are as the
   * client sent them, one character per byte.
   */
  begin(now: number, method: string, url: string, id: string | undefined, waited = 0): number {
    this.#eventLoop?.noteBusy(now)
    const place = this.#free.pop() ?? shared
    const at = running.first + place * running.size
    const length = this.#name(at, method, url)
    if (id !== undefined) this.#bytes[at + running.length] = this.#write(at, length, ` (${id})`)
    this.#numbers[(at + running.waited) / 8] = waited
    this.#numbers[at / 8] = now
    return place
  }

  /** Writes the method and URL into a record, and returns their length. */
  #name(at: number, method: string, url: string): number {
    const length = this.#write(at, this.#write(at, this.#write(at, 0, method), ' '), url)
    this.#bytes[at + running.length] = length
    return length
  }

  /**
   * Appends `text` up to its query string, and returns the new length. For such short strings, a
   * loop is faster than `Buffer.write`.
   */
  #write(at: number, length: number, text: string): number {
    const most = Math.min(text.length, longestText - length)
    let read = 0
    for (; read < most; read++) {
      const code = text.charCodeAt(read)
      if (code === questionMark) break
      this.#bytes[at + running.text + length + read] = code
    }
    return length + read
  }

  /** Saves a finished request for the parent if it is the slowest recent one. */
  #keep(place: number, duration: number, { ended: now, status }: Ended): void {
    const isSlowest = duration > (this.#numbers[numbers.slowest] as number)
    if (!isSlowest && now - this.#keptAt < keptFor) return
    const at = running.first + place * running.size
    this.#bytes.copyWithin(running.first + running.count * running.size, at, at + running.size)
    this.#numbers[numbers.slowest] = duration
    this.#numbers[numbers.slowestStatus] = status
    this.#keptAt = now
  }

  /**
   * Saves a failed request. If another request has overwritten its record, the text is written
   * again.
   */
  #keepFailed(place: number, { begun, ended, status, method, url }: Ended): void {
    if (this.#bytes.length < entrySize) return
    const all = this.#numbers
    const failures = all[numbers.failures] as number
    const next = failures % failed.count
    const to = failed.first + next * running.size
    const at = running.first + place * running.size
    if (all[at / 8] === begun) this.#bytes.copyWithin(to, at, at + running.size)
    else {
      this.#name(to, method, url)
      all[(to + running.waited) / 8] = 0
      all[to / 8] = begun
    }
    all[numbers.failureTimes + next] = ended - begun
    all[numbers.failureStatuses + next] = status
    all[numbers.failures] = failures + 1
  }

  /** Records the start of an HTTP request. */
  begins({ method = '', url = '', rawHeaders }: IncomingMessage, begun: number, kid: Kid): number {
    let id: string | undefined
    // Use `rawHeaders`, because Node.js builds `headers` lazily on first access.
    for (let i = 0; i < rawHeaders.length; i += 2) {
      const name = rawHeaders[i] as string
      if (name.length === 12 && name.toLowerCase() === 'x-request-id') id = rawHeaders[i + 1]
    }
    return this.begin(begun, method, url, id, this.#measuresWaits ? kid.waited : undefined)
  }

  /**
   * Marks the request that started at `begun` as the one on whose connection an uncaught error
   * occurred.
   */
  blame(begun: number): void {
    this.#numbers[numbers.guilty] = begun
  }

  /** Records the end of a request. `request.begun` is the `now` that was passed to `begin`. */
  ends(place: number, request: Ended): void {
    const { begun, ended, status } = request
    const all = this.#numbers
    const at = (running.first + place * running.size) / 8
    const duration = ended - begun
    if (status >= failed.from) this.#keepFailed(place, request)
    if (place !== shared) this.#free.push(place)
    if (all[at] === begun) {
      if (duration >= leastSlow) this.#keep(place, duration, request)
      all[at] = 0
    }
    // An app may respond with any status from 100 to 999.
    const answers = numbers.answers + Math.min(5, Math.floor(status / 100)) - 1
    const durations = numbers.durations + partOf(duration)
    all[answers] = (all[answers] as number) + 1
    all[durations] = (all[durations] as number) + 1
    all[numbers.sum] = (all[numbers.sum] as number) + duration
    all[numbers.lastEnded] = ended
    all[numbers.history] = (((all[numbers.history] as number) << 1) | Number(status === 500)) >>> 0
    if (status === 500) all[numbers.status500] = (all[numbers.status500] as number) + 1
    else if (status === 503) all[numbers.status503] = (all[numbers.status503] as number) + 1
  }
}

/** Resets the request counts and durations. */
export function forgetRequests(memory: ArrayBuffer): void {
  new Float64Array(memory).fill(0, numbers.sum, running.first / 8)
}
