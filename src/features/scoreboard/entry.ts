/**
 * The layout of a kid's scoreboard entry: memory in which the kid records its requests, and which
 * the parent reads as a file. So recording needs no messages.
 */

import { classes } from '../../protocol/duration-classes.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import { eventLoopRecordBytes } from '../../system/event-loop.js'

/**
 * Each histogram bucket is divided into this many equal sub-buckets, for more precise percentiles.
 */
export const partsOfClass = 4

/** The layout version. A parent ignores entries with another version. */
export const entryVersion = 2

/**
 * The size of an entry in bytes. Entries of older releases are smaller, with no room for failed
 * requests.
 */
export const entrySize = 8_192

/**
 * The kid's event loop record follows the entry in the same file. An older parent's file has no
 * room for it.
 */
export const entryFileSize = entrySize + eventLoopRecordBytes

/** Whether a built-in kid knows where requests begin and end. */
export function notesRequests({
  serves,
  blocking,
}: Pick<KidSettings, 'serves' | 'blocking'>): boolean {
  if (serves.kind === 'app') return true
  return serves.kind === 'handler' && serves.protocol !== 'tcp' && blocking !== 'on'
}

/** The index of each numeric field, in units of 8 bytes. */
export const numbers = {
  version: 0,
  /** The offset that converts the entry's times to epoch milliseconds. */
  epoch: 1,
  /** The total duration of all requests, in milliseconds. */
  sum: 2,
  /** Response counts by status class, from 1xx to 5xx. */
  answers: 3,
  /** The duration histogram: all sub-buckets, then one overflow bucket. */
  durations: 8,
  /** The number of failed requests, then the durations and statuses of the most recent ones. */
  failures: 85,
  failureTimes: 86,
  failureStatuses: 102,
  /** The duration and status of the slowest recent request. */
  slowest: 120,
  slowestStatus: 121,
  /**
   * The start time of the request on whose connection an uncaught error occurred; 0 if none did.
   */
  guilty: 122,
  /** The number of responses with status 500, and with 503. */
  status500: 123,
  status503: 124,
  /** When the last request ended. */
  lastEnded: 125,
  /** One bit for each recent response, set if its status was 500. */
  history: 126,
} as const

/** The number of responses in `history`. */
export const historyLength = 32

/**
 * The layout of the records of running requests, which follow the numeric fields. Each has the
 * start time, the time waited before that (or 0), one byte for the text length, and the text in
 * latin1. One extra record holds the slowest recent request.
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

/** A ring buffer of the most recent failed requests follows, with the same record layout. */
export const failed = { first: 4_096, count: 16, from: 500 } as const

/** A request in progress. */
export interface RunningRequest {
  /** Epoch milliseconds. */
  readonly since: number
  /** A lower bound for the milliseconds that it waited before it started; 0 if unknown. */
  readonly waited: number
  /** The method and path, as the client sent them. */
  readonly text: string
}

export interface EndedRequest extends RunningRequest {
  /** The duration in milliseconds. */
  readonly lasted: number
  /** 0 if the kid does not record it. */
  readonly status: number
}

/** The index of the sub-bucket for a duration. */
export function partOf(duration: number): number {
  let at = 0
  while (duration > (classes[at] ?? Number.POSITIVE_INFINITY)) at++
  if (at === classes.length) return at * partsOfClass
  // Avoid index -1: V8 looks it up as a string key, which costs most requests 0.2 us.
  const start = at === 0 ? 0 : (classes[at - 1] as number)
  const end = classes[at] as number
  const part = Math.ceil((partsOfClass * (duration - start)) / (end - start)) - 1
  return at * partsOfClass + Math.max(0, part)
}

/** A parsed entry. */
export interface Entry extends NonNullable<ReturnType<typeof readEntry>> {}

/**
 * Parses an entry, or returns undefined for another layout version. The kid may have written
 * anything, and may be writing right now.
 */
export function readEntry(bytes: Buffer) {
  const number = (at: number) => {
    const value = bytes.readDoubleLE(8 * at)
    return value >= 0 && value <= Number.MAX_SAFE_INTEGER ? value : 0
  }
  const several = (first: number, count: number) =>
    Array.from({ length: count }, (_, at) => number(first + at))
  if (bytes.length < entrySize || number(numbers.version) !== entryVersion) return undefined
  const epoch = number(numbers.epoch)
  /** Returns an array with one request, or an empty one if the record is unused. */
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
    /** The duration histogram, by sub-bucket. */
    durations: several(numbers.durations, classes.length * partsOfClass + 1),
    /** The total duration in milliseconds. */
    sum: number(numbers.sum),
    /** The requests in progress, oldest first. */
    running: found.sort((one, other) => one.since - other.since),
    /** The running request on whose connection an uncaught error occurred. */
    guilty: found.find(({ since }) => since === guiltySince),
    /** The slowest recently finished request. */
    slowest: endedAt(endOfRunning, numbers.slowest, numbers.slowestStatus)[0],
    /** The number of requests with a status of 500 or more. */
    failures,
    status500: number(numbers.status500),
    status503: number(numbers.status503),
    /** How many of the last `historyLength` responses had status 500. */
    recent500: (number(numbers.history) >>> 0).toString(2).replaceAll('0', '').length,
    /** Epoch milliseconds; 0 if no request has ended. */
    lastEndedAt: number(numbers.lastEnded) && epoch + number(numbers.lastEnded),
    /** The most recent failed requests, oldest first. */
    failed: lastFailed,
  }
}
