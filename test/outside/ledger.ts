/**
 * Summarizes what the clients got in a scenario, and checks whether a deliberate outage explains
 * each lost request.
 */

import { countsOf, type Entry, twice } from '../clients/ledger.js'
import type { Clients, Told } from './clients.js'

/** A deliberate outage of a server, during which requests may be lost. Times are from `now()`. */
export interface Harm {
  /** The affected host, if the balancer names hosts. */
  readonly host?: string
  readonly from: number
  readonly to: number
}

/** A host, and the numbers of the requests that it has started to serve. */
export interface Begun {
  readonly name: string
  begun(): number[]
}

export interface Found {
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
const late = 100

export function foundBy({ ledger }: Clients, hosts: readonly Begun[], harm?: Harm): Found {
  const begun = hosts.map((host) => ({ name: host.name, numbers: host.begun() }))
  if (harm !== undefined) {
    const others = begun.filter(({ name }) => name !== harm.host)
    const elsewhere = new Set(harm.host === undefined ? [] : others.flatMap((one) => one.numbers))
    ledger.explain('harmed', (entry) => explains(harm, entry, elsewhere))
  }
  const posts = ledger.entries.filter(({ told }) => told.isPost).map(({ told }) => told.number)
  const arePosts = new Set(posts)
  const { waits, unexplained } = ledger
  const at = (share: number) => Math.round(waits[Math.floor(share * (waits.length - 1))] ?? 0)
  return {
    requests: ledger.entries.length,
    posts: posts.length,
    lost: ledger.entries.filter(({ became }) => became === 'lost').length,
    unexplained: countsOf(
      unexplained.map(
        ({ how, told: { isPost, by } }) => `${isPost ? 'POST' : 'GET'} ${how} by ${by || 'nobody'}`,
      ),
    ),
    twice: twice(begun.flatMap(({ numbers }) => numbers).filter((number) => arePosts.has(number)))
      .length,
    ...{ median: at(0.5), p99: at(0.99), slowest: at(1) },
  }
}

/**
 * Whether a request was in flight on the affected host during the outage. If a host aborts a
 * request that is not the first on its client's connection, HAProxy closes that connection without
 * naming a host; then no other host may have started the request. A refused connection is never
 * explained, because clients must wait at the balancer or in the socket's backlog.
 */
function explains(
  { host, from, to }: Harm,
  { told: { by, number }, how, sentAt, endedAt = sentAt }: Entry<Told>,
  elsewhere: ReadonlySet<number>,
): boolean {
  const isItsOwn = by === '' ? !elsewhere.has(number) : by === host
  // The balancer's own timeout fires later.
  const isInTime = endedAt <= to + late || how === 'status 504'
  return isItsOwn && isInTime && how !== 'refused' && sentAt <= to && endedAt >= from - late
}
