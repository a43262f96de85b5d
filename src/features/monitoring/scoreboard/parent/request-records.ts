/**
 * Remembers failed and slow requests, grouped by path, with one full example of each group. Pure.
 */

import { escapeInvisibleCharacters } from '../../../../parent/kids/kid-output.js'
import type { RequestRecord, RequestRecords } from '../../../../parent/reporting/feature-stats.js'
import type { EndedRequest, ScoreboardEntry } from '../entry.js'

/** The most paths to remember, separately for failed and for slow requests. */
const maxRememberedPaths = 50
/** After this long without a matching request, a group starts over. */
const groupExpiryMs = 600_000
/** Faster requests never count as slow. */
const slowRequestThresholdMs = 100

type RecordsByKey = Map<string, RequestRecord>

export class FailedAndSlowRequests {
  readonly #failedRecords: RecordsByKey = new Map()
  readonly #slowRecords: RecordsByKey = new Map()
  /**
   * For each kid, how many failures were already recorded, and the start time of its slowest
   * request.
   */
  readonly #recordedByKid = new Map<number, { failures: number; slowest: number }>()

  /** Records the new failed and slow requests in a kid's entry. */
  readEntry(
    kid: number,
    { failures, failed, slowest }: ScoreboardEntry,
    now: number,
    clockStepMs = 0,
  ): void {
    const toTimeOfDay = (request: EndedRequest) => ({
      ...request,
      startedAt: request.startedAt + clockStepMs,
    })
    const recordedSoFar = this.#recordedByKid.get(kid) ?? { failures: 0, slowest: 0 }
    this.#recordedByKid.set(kid, { failures, slowest: slowest?.startedAt ?? 0 })
    const newFailures = Math.max(0, failures - recordedSoFar.failures)
    const newFailedRequests = newFailures === 0 ? [] : failed.slice(-newFailures)
    for (const request of newFailedRequests) {
      mergeRecord(
        this.#failedRecords,
        createRecord(kid, toTimeOfDay(request), newFailures / newFailedRequests.length, now),
        () => true,
      )
    }
    if (slowest === undefined || slowest.startedAt === recordedSoFar.slowest) return
    if (slowest.durationMs < slowRequestThresholdMs) return
    mergeRecord(
      this.#slowRecords,
      createRecord(kid, toTimeOfDay(slowest), 1, now),
      (one, previous) => one.lasted >= previous.lasted || one.at - previous.at > groupExpiryMs,
    )
  }

  /** Forgets a kid that has exited. */
  removeKid(kid: number): void {
    this.#recordedByKid.delete(kid)
  }

  get records(): RequestRecords {
    const listRecords = (records: RecordsByKey) =>
      [...records.values()].map((record) => ({ ...record, count: Math.round(record.count) }))
    return {
      failed: listRecords(this.#failedRecords).sort((one, other) => other.until - one.until),
      slow: listRecords(this.#slowRecords).sort((one, other) => other.lasted - one.lasted),
    }
  }
}

function createRecord(
  kid: number,
  { text, startedAt, durationMs, status }: EndedRequest,
  count: number,
  now: number,
): RequestRecord {
  // The kid's times cannot be trusted, so clamp them.
  const at = Math.round(Math.min(now, startedAt + durationMs))
  const escapedText = escapeInvisibleCharacters(text)
  const path = normalizePath(escapedText)
  return {
    path,
    status,
    count,
    since: at,
    until: at,
    at,
    lasted: durationMs,
    kid,
    text: escapedText,
  }
}

/**
 * Merges a record into its group. `isBetterExample` decides whether it replaces the group's
 * example.
 */
function mergeRecord(
  records: RecordsByKey,
  record: RequestRecord,
  isBetterExample: (one: RequestRecord, previous: RequestRecord) => boolean,
): void {
  const key = `${record.status} ${record.path}`
  const previous = records.get(key)
  // Delete and re-insert, to keep the map in least-recently-used order.
  records.delete(key)
  if (previous === undefined || record.at - previous.until > groupExpiryMs) records.set(key, record)
  else {
    const { since } = previous
    const exampleRecord = isBetterExample(record, previous) ? record : previous
    records.set(key, {
      ...exampleRecord,
      since,
      until: record.at,
      count: previous.count + record.count,
    })
  }
  const [oldest] = records.keys()
  if (records.size > maxRememberedPaths && oldest !== undefined) records.delete(oldest)
}

/** Path segments that vary between requests: numbers, UUIDs, hashes, tokens. */
const idPattern = /^(\d+|(?=.*\d)[\da-f-]{8,}|(?=.*\d).{16,})$/i

/** The method and path with ids replaced by `*`, so that similar requests form one group. */
export function normalizePath(text: string): string {
  const [method = '', path = ''] = text.split(' ', 2)
  const parts = path.split('/').map((part) => (idPattern.test(part) ? '*' : part))
  return `${method} ${parts.join('/')}`
}
