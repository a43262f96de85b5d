/**
 * Remembers failed and slow requests, grouped by path, with one full example of each group. Pure.
 */

import { escapeUnseen } from '../../../parent/kids/kid-output.js'
import type { EndedRequest, Entry } from '../entry.js'

/** The most paths to remember, separately for failed and for slow requests. */
const mostPaths = 50
/** After this long without a matching request, a group starts over. */
const rest = 600_000
/** Faster requests never count as slow. */
const leastSlow = 100

/** A group of requests with the same method, path and status. */
export interface RequestRecord {
  /** The method and path, with segments that look like ids replaced by `*`. */
  readonly path: string
  readonly status: number
  /** An estimate, because a kid with many failures records only the most recent ones. */
  readonly count: number
  /** When the first and the last request ended, in epoch milliseconds. */
  readonly since: number
  readonly until: number
  /**
   * When the example ended. The example is the latest failure, or the slowest request of the last
   * 10 minutes.
   */
  readonly at: number
  /** The example's duration in milliseconds. */
  readonly lasted: number
  readonly kid: number
  /** The example's method, path and X-Request-ID. */
  readonly text: string
}

export interface RequestRecords {
  /** Requests with a status of 500 or more, most recent first. */
  readonly failed: readonly RequestRecord[]
  /** Slowest first. */
  readonly slow: readonly RequestRecord[]
}

type Records = Map<string, RequestRecord>

export class RequestBook {
  readonly #failed: Records = new Map()
  readonly #slow: Records = new Map()
  /**
   * For each kid, how many failures were already recorded, and the start time of its slowest
   * request.
   */
  readonly #seen = new Map<number, { failures: number; slowest: number }>()

  /** Records the new failed and slow requests in a kid's entry. */
  read(kid: number, { failures, failed, slowest }: Entry, now: number): void {
    const seen = this.#seen.get(kid) ?? { failures: 0, slowest: 0 }
    this.#seen.set(kid, { failures, slowest: slowest?.since ?? 0 })
    const more = Math.max(0, failures - seen.failures)
    const told = more === 0 ? [] : failed.slice(-more)
    for (const request of told) {
      enter(this.#failed, recordOf(kid, request, more / told.length, now), () => true)
    }
    if (slowest === undefined || slowest.since === seen.slowest) return
    if (slowest.lasted < leastSlow) return
    enter(this.#slow, recordOf(kid, slowest, 1, now), (one, before) => {
      return one.lasted >= before.lasted || one.at - before.at > rest
    })
  }

  /** Forgets a kid that has exited. */
  forget(kid: number): void {
    this.#seen.delete(kid)
  }

  get records(): RequestRecords {
    const all = (records: Records) =>
      [...records.values()].map((record) => ({ ...record, count: Math.round(record.count) }))
    return {
      failed: all(this.#failed).sort((one, other) => other.until - one.until),
      slow: all(this.#slow).sort((one, other) => other.lasted - one.lasted),
    }
  }
}

function recordOf(
  kid: number,
  { text, since, lasted, status }: EndedRequest,
  count: number,
  now: number,
): RequestRecord {
  // The kid's times cannot be trusted, so clamp them.
  const at = Math.round(Math.min(now, since + lasted))
  const shown = escapeUnseen(text)
  const path = pathOf(shown)
  return { path, status, count, since: at, until: at, at, lasted, kid, text: shown }
}

/**
 * Merges a record into its group. `isBetterExample` decides whether it replaces the group's
 * example.
 */
function enter(
  all: Records,
  record: RequestRecord,
  isShown: (one: RequestRecord, before: RequestRecord) => boolean,
): void {
  const key = `${record.status} ${record.path}`
  const before = all.get(key)
  // Delete and re-insert, to keep the map in least-recently-used order.
  all.delete(key)
  if (before === undefined || record.at - before.until > rest) all.set(key, record)
  else {
    const { since } = before
    const shown = isShown(record, before) ? record : before
    all.set(key, { ...shown, since, until: record.at, count: before.count + record.count })
  }
  const [oldest] = all.keys()
  if (all.size > mostPaths && oldest !== undefined) all.delete(oldest)
}

/** Path segments that vary between requests: numbers, UUIDs, hashes, tokens. */
const id = /^(\d+|(?=.*\d)[\da-f-]{8,}|(?=.*\d).{16,})$/i

/** The method and path with ids replaced by `*`, so that similar requests form one group. */
export function pathOf(text: string): string {
  const [method = '', path = ''] = text.split(' ', 2)
  const parts = path.split('/').map((part) => (id.test(part) ? '*' : part))
  return `${method} ${parts.join('/')}`
}
