/**
 * Summarizes what the clients got in a scenario, and checks whether a deliberate outage explains
 * each lost request.
 */

import { countOccurrences, type Entry, findDuplicates } from '../../support/clients/ledger.js'
import type { LoadClients, RequestInfo } from './clients.js'

/** A deliberate outage of a server, during which requests may be lost. Times are from `now()`. */
export interface Outage {
  /** The affected host, if the balancer names hosts. */
  readonly host?: string
  readonly from: number
  readonly to: number
}

/** A host, and the numbers of the requests that it has started to serve. */
export interface RequestSource {
  readonly name: string
  startedRequests(): number[]
}

export interface LoadSummary {
  readonly requests: number
  readonly posts: number
  readonly lost: number
  /**
   * Counts of the losses that no outage explains, by what the client saw and the host that the
   * balancer named.
   */
  readonly unexplained: Readonly<Record<string, number>>
  /** The number of POST requests that were handled more than once. */
  readonly twice: number
  /** Latencies in milliseconds. */
  readonly median: number
  readonly p99: number
  readonly slowest: number
}

/** The tolerance between a server's exit and the moment at which the test notices it. */
const toleranceMs = 100

export function summarizeLoad(
  { ledger }: LoadClients,
  hosts: readonly RequestSource[],
  outage?: Outage,
): LoadSummary {
  const startedByHost = hosts.map((host) => ({ name: host.name, numbers: host.startedRequests() }))
  if (outage !== undefined) {
    const otherHosts = startedByHost.filter(({ name }) => name !== outage.host)
    const startedElsewhere = new Set(
      outage.host === undefined ? [] : otherHosts.flatMap((one) => one.numbers),
    )
    ledger.explain('harmed', (entry) => isExplainedByOutage(outage, entry, startedElsewhere))
  }
  const postNumbers = ledger.entries
    .filter(({ data }) => data.isPost)
    .map(({ data }) => data.number)
  const arePosts = new Set(postNumbers)
  const { waits, unexplained } = ledger
  const waitPercentile = (share: number) =>
    Math.round(waits[Math.floor(share * (waits.length - 1))] ?? 0)
  return {
    requests: ledger.entries.length,
    posts: postNumbers.length,
    lost: ledger.entries.filter(({ outcome }) => outcome === 'lost').length,
    unexplained: countOccurrences(
      unexplained.map(
        ({ how, data: { isPost, by } }) => `${isPost ? 'POST' : 'GET'} ${how} by ${by || 'nobody'}`,
      ),
    ),
    twice: findDuplicates(
      startedByHost.flatMap(({ numbers }) => numbers).filter((number) => arePosts.has(number)),
    ).length,
    median: waitPercentile(0.5),
    p99: waitPercentile(0.99),
    slowest: waitPercentile(1),
  }
}

/**
 * Whether a request was in flight on the affected host during the outage. If a host aborts a
 * request that is not the first on its client's connection, HAProxy closes that connection without
 * naming a host; then no other host may have started the request. A refused connection is never
 * explained, because clients must wait at the balancer or in the socket's backlog.
 */
function isExplainedByOutage(
  { host, from, to }: Outage,
  { data: { by, number }, how, sentAt, endedAt = sentAt }: Entry<RequestInfo>,
  elsewhere: ReadonlySet<number>,
): boolean {
  const isOnAffectedHost = by === '' ? !elsewhere.has(number) : by === host
  // The balancer's own timeout fires later.
  const isInTime = endedAt <= to + toleranceMs || how === 'status 504'
  return (
    isOnAffectedHost &&
    isInTime &&
    how !== 'refused' &&
    sentAt <= to &&
    endedAt >= from - toleranceMs
  )
}
