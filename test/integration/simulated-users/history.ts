/**
 * Reconstructs what happened to a server and its kids, from the records of the apps, the operator
 * and the clients.
 */

import type { Ledger } from '../../support/clients/ledger.js'
import { type AcceptedConnection, Journal, type KidTimeline } from './app-event-log.js'
import type { Pool } from './pools.js'
import type { RequestEntry, UserRequest } from './requests.js'
import type { Server } from './server.js'
import type { Span } from './spans.js'

/** How long after its code has run a kid may need before it can accept. */
const startupSlackMs = 500
/** The replacement of a dead kid also counts as old if a reload begins within this time. */
const replacementWindowMs = 3_000

export class History {
  readonly pool: Pool
  readonly server: Server
  readonly visits: readonly RequestEntry[]
  readonly journal: Journal
  /** When kids died unexpectedly, by pid. */
  readonly deaths = new Map<number, number>()
  /** Each kid, with the period in which it was certainly accepting connections. */
  readonly available: readonly (readonly [kid: KidTimeline, span: Span])[]
  /** The requests on each client connection, in order. */
  readonly byConnection = new Map<number, RequestEntry[]>()

  /** When each request was sent, by ID. */
  readonly #sentAtById = new Map<number, number>()

  /** `until` is the end of the test run. */
  constructor(pool: Pool, server: Server, ledger: Ledger<UserRequest>, until: number) {
    this.pool = pool
    this.server = server
    this.visits = ledger.entries.filter(({ data }) => data.pool === pool.name)
    this.journal = new Journal(server.journal, until)
    for (const { pid, at } of server.killed) this.deaths.set(pid, at)
    for (const { pid, exitsAt } of this.journal.kids.values()) {
      if (exitsAt !== undefined) this.deaths.set(pid, exitsAt)
    }
    for (const entry of this.visits) {
      this.#sentAtById.set(entry.data.id, entry.sentAt)
      const { connection } = entry.data.answer ?? {}
      if (connection === undefined) continue
      const others = this.byConnection.get(connection)
      if (others === undefined) this.byConnection.set(connection, [entry])
      else others.push(entry)
    }
    this.journal.computeBusySpans(pool.slots, this.#slotSpans(until))
    const kids = [...this.journal.kids.values()]
    this.available = kids.map((kid) => [kid, this.#acceptingSpan(kid, until)])
  }

  /** Which kid accepted a request's connection, and when; undefined if the app never saw it. */
  findAccept({
    data,
    sentAt,
    endedAt = Number.POSITIVE_INFINITY,
  }: RequestEntry): AcceptedConnection | undefined {
    const { answer, port } = data
    if (answer === undefined) return this.journal.acceptedFrom(port, 0, sentAt)
    const openedAt = this.byConnection.get(answer.connection)?.[0]?.sentAt
    return this.journal.acceptedFrom(port, openedAt ?? sentAt, endedAt)
  }

  /** The other requests on the same connection. */
  othersOnConnection(request: UserRequest): UserRequest[] {
    const connectionRequests = this.byConnection.get(request.answer?.connection ?? 0) ?? []
    return connectionRequests.flatMap((other) => (other.data === request ? [] : other.data))
  }

  /** How many requests were sent later, but started earlier by the same kid. */
  countOvertakers({ data, sentAt }: RequestEntry): number {
    const { served, kids } = this.journal
    const servedRecord = served.get(data.id)
    const begunRequests = kids.get(servedRecord?.pid ?? 0)?.begun ?? []
    let count = 0
    for (let i = (servedRecord?.position ?? 0) - 1; i >= 0; i--) {
      const id = begunRequests[i] as number
      if ((served.get(id)?.begins ?? 0) < sentAt) break
      if ((this.#sentAtById.get(id) ?? 0) > sentAt) count++
    }
    return count
  }

  /** When the kid that accepted a request died, if it did. */
  kidDeathTime(entry: RequestEntry): number | undefined {
    return this.deaths.get(this.findAccept(entry)?.pid ?? 0)
  }

  /** When connections occupied slots, by pid. */
  #slotSpans(until: number): Map<number, Span[]> {
    const holds = new Map<number, Span[]>()
    const addHold = (pid: number, from: number, to = this.deaths.get(pid) ?? until) =>
      void holds.set(pid, [...(holds.get(pid) ?? []), [from, to]])
    if (this.pool.byConnection) {
      for (const { pid, at, closed } of [...this.journal.accepted.values()].flat())
        addHold(pid, at, closed)
      return holds
    }
    for (const { data } of this.visits) {
      const servedRecord = this.journal.served.get(data.id)
      // A pipelined request shares the slot of the previous one.
      if (servedRecord !== undefined && !data.pipelined)
        addHold(servedRecord.pid, servedRecord.begins, servedRecord.ends)
    }
    return holds
  }

  /**
   * The period in which a kid certainly accepted. A reload may drain an older kid, and then only
   * its accepts show that it is still serving.
   */
  #acceptingSpan({ pid, bornAt, upAt, lastAccept }: KidTimeline, until: number): Span {
    const isOld = ([from, to]: Span) =>
      bornAt < from ||
      (bornAt < to &&
        [...this.deaths.values()].some((at) => at > from - replacementWindowMs && at < to))
    const reload = this.server.reloads.find((each) => isOld(each))
    const leavesAt = Math.max(lastAccept, reload?.[0] ?? until)
    return [upAt + startupSlackMs, Math.min(leavesAt, this.deaths.get(pid) ?? until)]
  }
}
