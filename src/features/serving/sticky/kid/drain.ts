/** Keeps sessions, which never end by themselves, from holding up a draining kid. */

import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import type { Slot } from '../../../../kid/runtime/contract.js'
import type { Connection } from '../../../../kid/runtime/loop/connection.js'

/*
 * The kid serves its sessions for as long as it has other requests, which it would wait for anyway.
 * Then it takes no more requests from other kids, and reports which connections are only streams.
 */

/** A request in progress that belongs to a session, or that arrived in a tunnel. */
export interface SessionRequest {
  /** Whether it is a long poll, which ends by itself. */
  readonly isLongPoll: boolean
  /** Whether it is a WebSocket that this kid relays. */
  readonly isRelayedUpgrade?: boolean
  /** Whether it only waits for events: a long poll, an event stream or a relayed WebSocket. */
  isStream: boolean
  /** Whether it holds or awaits a slot. */
  hasSlot: boolean
  /** A stream counts as an ordinary request for this long after draining has begun. */
  graceMs: number
  /** Whether it arrived after draining had begun. */
  readonly arrivedDuringDrain: boolean
}

export class SessionDrain {
  readonly #kid: KidProcess
  readonly #closeTunnelServer: () => void
  /** Weak, because a pipelined response emits no `close` if its client leaves before its turn. */
  readonly #requestsBySlot = new WeakMap<Slot, Set<SessionRequest>>()
  #drainingSince: number | undefined
  #isClosed = false

  /** `closeTunnelServer` makes the kid refuse further requests from other kids. */
  constructor(kid: KidProcess, closeTunnelServer: () => void) {
    this.#kid = kid
    this.#closeTunnelServer = closeTunnelServer
    kid.connections.parking.onDrainPoll(() => this.#onPoll())
    kid.connections.hasSessionRequest = (connection) => this.#requestsBySlot.has(connection)
    kid.connections.hasOnlySessionStreams = (connection) => this.#hasOnlyStreams(connection)
    kid.connections.sessionStreamOf = (connection) => {
      if (!this.#isClosed || !this.#hasOnlyStreams(connection)) return undefined
      if ([...this.#requestsOf(connection)].some((each) => each.isRelayedUpgrade)) return 'upgrade'
      return this.#hasOnlyMatchingRequests(connection, (each) => !each.isLongPoll)
        ? 'stream'
        : 'long poll'
    }
  }

  /** Tracks an exchange on a connection until the returned function is called. */
  trackRequest(connection: Slot, exchange: SessionRequest): () => void {
    const exchanges = this.#requestsBySlot.get(connection) ?? new Set()
    this.#requestsBySlot.set(connection, exchanges.add(exchange))
    return () => {
      if (exchanges.delete(exchange) && exchanges.size === 0)
        this.#requestsBySlot.delete(connection)
    }
  }

  #onPoll(): void {
    const { connections, drain } = this.#kid
    const now = performance.now()
    this.#drainingSince ??= now
    const all = [...connections.openConnections].filter(({ isOpen }) => isOpen)
    if (!this.#isClosed) {
      const isFinished = all.every((each) => this.#mayBeEndedEarly(each) || drain.isFinished(each))
      if (!isFinished && now < drain.deadlines.signal) return
      this.#isClosed = true
      this.#closeTunnelServer()
    }
    for (const connection of all)
      if (connection.isAdopted && this.#isBetweenRequests(connection))
        connection.servedConnection?.destroy()
  }

  /** Whether the connection is no reason to take more requests from other kids. */
  #mayBeEndedEarly(connection: Connection): boolean {
    if (!connection.isAdopted) return this.#hasOnlyStreams(connection)
    return this.#hasOnlyMatchingRequests(
      connection,
      (each) => this.#isStream(each) || each.arrivedDuringDrain,
    )
  }

  #hasOnlyStreams(connection: Connection): boolean {
    return (
      this.#requestsBySlot.has(connection) &&
      this.#hasOnlyMatchingRequests(connection, this.#isStream)
    )
  }

  #isBetweenRequests(connection: Connection): boolean {
    return this.#hasOnlyMatchingRequests(connection, () => false)
  }

  /** Whether all work of a connection is tracked here and passes the test. */
  #hasOnlyMatchingRequests(
    connection: Connection,
    test: (exchange: SessionRequest) => boolean,
  ): boolean {
    let untrackedCount = connection.runningWork + connection.waitingWork.length
    for (const exchange of this.#requestsOf(connection)) {
      if (!test(exchange)) return false
      if (exchange.hasSlot) untrackedCount--
    }
    return untrackedCount <= 0
  }

  readonly #isStream = ({ isStream, graceMs }: SessionRequest): boolean =>
    isStream && performance.now() - (this.#drainingSince ?? 0) >= graceMs

  #requestsOf(connection: Connection): Iterable<SessionRequest> {
    return this.#requestsBySlot.get(connection) ?? []
  }
}
