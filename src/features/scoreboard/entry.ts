/** The entry of a kid: memory in which it notes its requests, and which its parent reads as a file. So nothing is sent for them. */

import { classes } from '../../protocol/duration-classes.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import { eventLoopRecordBytes } from '../../system/event-loop.js'

/** Into how many equal parts the entry divides each class, for percentiles. */
export const partsOfClass = 4

/** The form of an entry. A parent reads no other. */
export const entryVersion = 2

/** The size of an entry, in bytes. That of an older release has no room for requests that failed. */
export const entrySize = 8_192

/** The record of the kid's event loop follows the entry in its file. An older parent has no room for it. */
export const entryFileSize = entrySize + eventLoopRecordBytes

/** Whether a kid of ours knows where a request begins and ends. */
export function notesRequests({
  serves,
  blocking,
}: Pick<KidSettings, 'serves' | 'blocking'>): boolean {
  if (serves.kind === 'app') return true
  return serves.kind === 'handler' && serves.protocol !== 'tcp' && blocking !== 'on'
}

/** Where its numbers are. Each takes 8 bytes. */
export const numbers = {
  version: 0,
  /** What to add to the times on the entry, for milliseconds since 1970. */
  epoch: 1,
  /** The sum of the durations of all requests, in milliseconds. */
  sum: 2,
  /** How many requests were answered with a status of each hundred, from 1xx to 5xx. */
  answers: 3,
  /** How many requests took how long: the parts of all classes, and what took longer. */
  durations: 8,
  /** How many requests have failed. Of the last ones, how long they took, and their statuses. */
  failures: 85,
  failureTimes: 86,
  failureStatuses: 102,
  /** How long the request took that stands in the last place, and its status. */
  slowest: 120,
  slowestStatus: 121,
  /** When the request began on whose connection an error arose that nobody caught; 0 if there was none. */
  guilty: 122,
  /** How many responses had status 500, and 503. */
  status500: 123,
  status503: 124,
  /** When the last request ended. */
  lastEnded: 125,
  /** A bit for each of the last responses, set if its status was 500. */
  history: 126,
} as const

/** How many responses the history has. */
export const historyLength = 32

/**
 * Requests that are being answered stand behind the numbers: since when; how long they had waited before, or 0; the length of
 * the text, in one byte; and the text in latin1. One more place is for the slowest that has ended lately.
 */
export const running = {
  first: 1_024,
  size: 256,
  count: 11,
  waited: 8,
  length: 16,
  text: 17,
} as const
export const longestText = running.size - running.text

/** The last requests that failed stand behind them, in the same form. The next one takes the place of the oldest. */
export const failed = { first: 4_096, count: 16, from: 500 } as const

/** A request that is being answered. */
export interface RunningRequest {
  /** In milliseconds since 1970. */
  readonly since: number
  /** How many milliseconds it had waited before, at least; 0 if that is not known. */
  readonly waited: number
  /** Method and path, as the client has sent them. */
  readonly text: string
}

export interface EndedRequest extends RunningRequest {
  /** In milliseconds. */
  readonly lasted: number
  /** 0 if the kid does not say it. */
  readonly status: number
}

/** The index of a duration among the parts of the classes. */
export function partOf(duration: number): number {
  let at = 0
  while (duration > (classes[at] ?? Number.POSITIVE_INFINITY)) at++
  if (at === classes.length) return at * partsOfClass
  // V8 looks up an index of -1 as a text, which costs most requests 0.2 us.
  const start = at === 0 ? 0 : (classes[at - 1] as number)
  const end = classes[at] as number
  const part = Math.ceil((partsOfClass * (duration - start)) / (end - start)) - 1
  return at * partsOfClass + Math.max(0, part)
}

/** What an entry says. */
export interface Entry extends NonNullable<ReturnType<typeof readEntry>> {}

/** Reads an entry. A kid may have written anything, and may be writing just now. Returns undefined if it is of another form. */
export function readEntry(bytes: Buffer) {
  const number = (at: number) => {
    const value = bytes.readDoubleLE(8 * at)
    return value >= 0 && value <= Number.MAX_SAFE_INTEGER ? value : 0
  }
  const several = (first: number, count: number) =>
    Array.from({ length: count }, (_, at) => number(first + at))
  if (bytes.length < entrySize || number(numbers.version) !== entryVersion) return undefined
  const epoch = number(numbers.epoch)
  /** None or one. */
  const requestAt = (at: number): RunningRequest[] => {
    const since = number(at / 8)
    if (since === 0) return []
    const text = at + running.text
    const length = Math.min(bytes[at + running.length] as number, longestText)
    return [
      {
        since: epoch + since,
        waited: number((at + running.waited) / 8),
        text: bytes.toString('latin1', text, text + length),
      },
    ]
  }
  const endedAt = (at: number, lasted: number, status: number): EndedRequest[] =>
    requestAt(at).map((one) => ({ ...one, lasted: number(lasted), status: number(status) }))
  const endOfRunning = running.first + running.count * running.size
  const found: RunningRequest[] = []
  for (let at = running.first; at < endOfRunning; at += running.size) found.push(...requestAt(at))
  const guiltySince = epoch + number(numbers.guilty)
  const failures = Math.floor(number(numbers.failures))
  const lastFailed: EndedRequest[] = []
  for (let nth = Math.max(0, failures - failed.count); nth < failures; nth++) {
    const place = nth % failed.count
    const at = failed.first + place * running.size
    const [lasted, status] = [numbers.failureTimes + place, numbers.failureStatuses + place]
    lastFailed.push(...endedAt(at, lasted, status))
  }
  return {
    answers: several(numbers.answers, 5),
    /** How many requests took how long, by the parts of the classes. */
    durations: several(numbers.durations, classes.length * partsOfClass + 1),
    /** In milliseconds. */
    sum: number(numbers.sum),
    /** The requests that are being answered, the oldest first. */
    running: found.sort((one, other) => one.since - other.since),
    /** The one of them on whose connection an error arose that nobody caught. */
    guilty: found.find(({ since }) => since === guiltySince),
    /** The slowest of those that have ended lately. */
    slowest: endedAt(endOfRunning, numbers.slowest, numbers.slowestStatus)[0],
    /** How many have failed: with a status from 500 on. */
    failures,
    status500: number(numbers.status500),
    status503: number(numbers.status503),
    /** How many of the last `historyLength` responses had status 500. */
    recent500: (number(numbers.history) >>> 0).toString(2).replaceAll('0', '').length,
    /** In milliseconds since 1970; 0 if no request has ended. */
    lastEndedAt: number(numbers.lastEnded) && epoch + number(numbers.lastEnded),
    /** The last requests that failed, the oldest first. */
    failed: lastFailed,
  }
}
