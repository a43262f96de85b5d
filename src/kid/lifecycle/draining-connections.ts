/** Sorts a kid's connections by what its drain may do with them. */

import { readTcpOutput } from '../../system/tcp-info.js'
import type { ServedConnection } from '../runtime/contract.js'
import type { Connection } from '../runtime/loop/connection.js'
import type { Connections } from '../runtime/loop/connections.js'
import type { DetachedConnections } from '../runtime/loop/detached.js'
import { describePendingCount, type PendingItem } from './drain-rules/pending-items.js'
import type { StreamSelection } from './drain-rules/types.js'
import { type ConnectionContext, DrainingConnection } from './draining-connection.js'
import type { Closable } from './stream-closer.js'

const relayQuietMs = 1_000

const streamFilters: Record<StreamSelection, (connection: DrainingConnection) => boolean> = {
  none: () => false,
  streams: (each) => each.isStream,
  'streams but long polls': (each) => each.isStream && !each.isLongPoll,
  endless: (each) => each.isEndless,
  'endless but event responses': (each) => each.isEndless && !each.isEventResponse,
}

export interface ConnectionHolder {
  readonly connections: Connections
  readonly detached: DetachedConnections
  readonly runsApp: boolean
}

export class DrainingConnections {
  readonly #kid: ConnectionHolder
  readonly #context: ConnectionContext
  readonly #descriptions = new WeakMap<Connection, DrainingConnection>()
  /** `StreamCloser` needs the same object at each poll. */
  readonly #quietClosables = new WeakMap<DrainingConnection, Closable>()
  readonly #countedAsCut = new WeakSet<DrainingConnection>()
  readonly #cutCounts = { output: 0, input: 0 }

  constructor(kid: ConnectionHolder, rules: Omit<ConnectionContext, 'kid'>) {
    this.#kid = kid
    this.#context = { kid, ...rules }
  }

  /** Includes complete connections whose sockets still linger. */
  get count(): number {
    return this.#kid.connections.openConnections.size + this.#kid.detached.count
  }

  /** The same, without the detached ones. */
  get all(): DrainingConnection[] {
    return [...this.#kid.connections.openConnections].map((each) => this.describe(each))
  }

  /** Always returns the same object for a connection. */
  describe(connection: Connection): DrainingConnection {
    let description = this.#descriptions.get(connection)
    if (description === undefined) {
      description = new DrainingConnection(connection, this.#context)
      this.#descriptions.set(connection, description)
    }
    return description
  }

  get hasRaw(): boolean {
    return this.#raw.length > 0
  }

  /**
   * The raw connections that may be closed, because they are quiet. A client that has stalled gets
   * as much time as a slow one, because the app's `server.close()` would wait for it under Node.js.
   */
  get quiet(): Closable[] {
    const { isPastLingerDeadline } = this.#kid.connections.parking
    return this.#raw
      .filter((each) => each.isQuiet && (isPastLingerDeadline || !isOutputHeld(each)))
      .map((each) => this.#toQuietClosable(each))
  }

  /** What the quiet connections still had when they were closed. */
  describeCutData(): PendingItem[] {
    const { output, input } = this.#cutCounts
    return [
      ...describePendingCount(output, "a stalled client's output", "stalled clients' output"),
      ...describePendingCount(input, "a client's unread input", "clients' unread input"),
    ]
  }

  /** When a raw connection last carried data. -Infinity without one. */
  get lastRawTrafficAt(): number {
    const quietMs = this.#raw.reduce((min, each) => Math.min(min, each.quietMs), Infinity)
    return performance.now() - quietMs
  }

  /** The detached connections, and the WebSockets that this kid relays. */
  get webSockets(): ServedConnection[] {
    const relayed = this.#open.filter((each) => each.isRelayedWebSocket)
    return [...this.#kid.detached.allConnections, ...toServed(relayed)]
  }

  /** The relayed WebSockets with recent traffic, whose owner may hold the rest of a message. */
  get busyRelays(): Set<ServedConnection> {
    const busy = this.#open.filter((each) => each.isRelayedWebSocket && each.quietMs < relayQuietMs)
    return new Set(toServed(busy))
  }

  listStreams(selection: StreamSelection): Closable[] {
    return this.#toClosables(this.#open.filter(streamFilters[selection]))
  }

  /** Counts the overdue ones among these streams as cut, and describes each only once. */
  markOverdueAsCut(selection: StreamSelection): PendingItem[] {
    // In a stop they close gradually, so later polls find them again.
    const overdue = this.#open.filter(
      (each) => !this.#countedAsCut.has(each) && each.isOverdue && streamFilters[selection](each),
    )
    for (const each of overdue) {
      this.#countedAsCut.add(each)
      each.connection.markCut()
    }
    return describePendingCount(overdue.length, 'an open connection', 'open connections')
  }

  describeResponses(): PendingItem[] {
    const { length } = this.all.filter((each) => each.isAwaitedResponse)
    return describePendingCount(length, 'a response', 'responses')
  }

  describeOpen(): PendingItem[] {
    const count = this.#inUse.length + this.#kid.detached.count
    return describePendingCount(count, 'an open connection', 'open connections')
  }

  /**
   * For the exit. An app may end its responses and call `process.exit()` in the same tick, before
   * any `finish` event. The kernel still delivers them, so they must not count as lost.
   */
  completeFlushed(): void {
    // A TCP handler's job may go on after `end()`, until its promise settles.
    const known = this.#open.filter((each) => each.connection.activity !== undefined || each.isRaw)
    for (const { connection } of known.filter(isFlushed)) connection.complete()
  }

  cutAll(): void {
    for (const { connection } of this.#inUse) connection.markCut()
    this.#kid.connections.destroyAll()
    this.#kid.detached.destroyAll()
  }

  get #open(): DrainingConnection[] {
    return this.all.filter((each) => each.isOpen)
  }

  get #raw(): DrainingConnection[] {
    return this.#open.filter((each) => each.isRaw)
  }

  get #inUse(): DrainingConnection[] {
    return this.all.filter((each) => each.isInUse)
  }

  #toQuietClosable(quiet: DrainingConnection): Closable {
    const destroy = () => {
      if (isOutputHeld(quiet)) this.#cutCounts.output++
      if (quiet.connection.servedConnection?.socket?.readableLength) this.#cutCounts.input++
      quiet.connection.destroy()
    }
    const closable = this.#quietClosables.get(quiet) ?? { destroy }
    this.#quietClosables.set(quiet, closable)
    return closable
  }

  /** Omits `webSockets`. A handler's connections still wait for its promise, whatever that awaits. */
  #toClosables(connections: DrainingConnection[]): Closable[] {
    if (!this.#kid.runsApp) return toServed(connections)
    return connections.filter((each) => !each.isRelayedWebSocket).map((each) => each.connection)
  }
}

function toServed(connections: DrainingConnection[]): ServedConnection[] {
  return connections.flatMap(({ connection }) => connection.servedConnection ?? [])
}

/** After a close, the next byte from the client would make the kernel discard that output. */
function isOutputHeld({ connection: { fd } }: DrainingConnection): boolean {
  return fd !== undefined && readTcpOutput(fd)?.isHeld === true
}

function isFlushed({ connection }: DrainingConnection): boolean {
  const { activity, servedConnection, waitingWork } = connection
  if (waitingWork.length > 0) return false
  if (activity !== undefined) return activity.hasFlushedResponses === true
  const socket = servedConnection?.socket
  return socket?.writableEnded === true && socket.writableLength === 0
}
