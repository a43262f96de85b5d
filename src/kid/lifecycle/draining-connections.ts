/** Sorts a kid's connections by what its drain may do with them. */

import { readTcpOutput } from '../../system/tcp-info.js'
import type { ServedConnection } from '../runtime/contract.js'
import type { Connection } from '../runtime/loop/connection.js'
import type { Connections } from '../runtime/loop/connections.js'
import type { DetachedConnections } from '../runtime/loop/detached.js'
import { idleAfterMs } from '../runtime/loop/idle-connections.js'
import type { Closable } from './stream-closer.js'
import { describePendingCount, type PendingItem } from './unfinished-work.js'

const relayQuietMs = 1_000

export interface ConnectionHolder {
  readonly connections: Connections
  readonly detached: DetachedConnections
  readonly runsApp: boolean
}

export class DrainingConnections {
  readonly #kid: ConnectionHolder
  readonly #isExitUrgent: () => boolean
  /** For sockets without TCP_INFO, such as Unix sockets: when their byte count last changed. */
  readonly #lastTraffic = new WeakMap<Connection, { byteCount: number; at: number }>()

  constructor(kid: ConnectionHolder, isExitUrgent: () => boolean) {
    this.#kid = kid
    this.#isExitUrgent = isExitUrgent
  }

  /** Includes complete connections whose sockets still linger. */
  get count(): number {
    return this.#kid.connections.openConnections.size + this.#kid.detached.count
  }

  /** Whether it belongs to an app, and carries a protocol that preforkd does not know. */
  isRaw(connection: Connection): boolean {
    return this.#kid.runsApp && connection.activity === undefined
  }

  /**
   * Whether it only waits for events. An event stream may also be a response that would end, so it
   * counts only if somebody waits for the exit. Sessions have their own rules.
   */
  isStream(connection: Connection): boolean {
    const { connections } = this.#kid
    if (connections.isStream(connection)) return true
    if (!this.#isExitUrgent() || connections.hasSessionRequest(connection)) return false
    return isEventStream(connection)
  }

  /** Whether its client does not seem to wait for a response. That is no reason to close it. */
  isIdle(connection: Connection): boolean {
    return this.isStream(connection) || this.#kid.connections.isIdle(connection)
  }

  /** Whether a client is being served, or may be. */
  hasActive(kind: 'raw' | 'response'): boolean {
    return this.#open.some((each) => this.isRaw(each) === (kind === 'raw') && this.#isActive(each))
  }

  /** Whether any connection is more than an idle keep-alive connection. */
  get isAnyInUse(): boolean {
    return this.#kid.detached.count + this.#inUse.length > 0
  }

  get hasRaw(): boolean {
    return this.#raw.length > 0
  }

  /** The raw connections without recent traffic in either direction, whoever wrote last. */
  get quiet(): Closable[] {
    const quiet = this.#raw.filter((each) => this.#measureQuietMs(each) >= idleAfterMs)
    const { isPastStallDeadline } = this.#kid.connections.parking
    return this.#toClosables(
      isPastStallDeadline ? quiet : quiet.filter((each) => !isOutputHeld(each)),
    )
  }

  /** When a raw connection last carried data. -Infinity without one. */
  get lastRawTrafficAt(): number {
    const quietMs = this.#raw.reduce(
      (min, each) => Math.min(min, this.#measureQuietMs(each)),
      Infinity,
    )
    return performance.now() - quietMs
  }

  /** The detached connections, and the WebSockets that this kid relays. */
  get webSockets(): ServedConnection[] {
    const relayed = this.#open.filter((each) => this.#isRelayedWebSocket(each))
    return [...this.#kid.detached.allConnections, ...toServed(relayed)]
  }

  /** The relayed WebSockets with recent traffic, whose owner may hold the rest of a message. */
  get busyRelays(): Set<ServedConnection> {
    const isBusy = (each: Connection) =>
      this.#isRelayedWebSocket(each) && this.#measureQuietMs(each) < relayQuietMs
    return new Set(toServed(this.#open.filter(isBusy)))
  }

  listStreams(withLongPolls: boolean): Closable[] {
    const isLongPoll = (each: Connection) =>
      this.#kid.connections.sessionStreamOf(each) === 'long poll'
    return this.#toClosables(
      this.#open.filter((each) => this.isStream(each) && (withLongPolls || !isLongPoll(each))),
    )
  }

  /** Whether an event stream is open that may be a response with an end, such as a model's answer. */
  get hasEventResponse(): boolean {
    return this.#open.some((each) => this.#isEventResponse(each))
  }

  /** The streams, for which an app's `server.close()` would wait forever. */
  listEndless(withEventResponses: boolean): Closable[] {
    const isIdleUpgrade = (each: Connection) =>
      each.activity !== undefined && each.activity.responseKind() === undefined && this.isIdle(each)
    const isEndless = (each: Connection) =>
      this.#isEventResponse(each) ? withEventResponses : this.isStream(each) || isIdleUpgrade(each)
    return this.#toClosables(this.#open.filter(isEndless))
  }

  /** The responses that clients wait for. Those of server-sent events reconnect. */
  describeResponses(): PendingItem[] {
    const responses = this.#open.filter(
      (each) =>
        this.#isActive(each) &&
        !isEventStream(each) &&
        each.servedConnection?.socket?.writable !== false,
    )
    return describePendingCount(responses.length, 'a response', 'responses')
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
    const known = this.#open.filter((each) => each.activity !== undefined || this.isRaw(each))
    for (const connection of known.filter(isFlushed)) connection.complete()
  }

  cutAll(): void {
    for (const connection of this.#inUse) connection.markCut()
    this.#kid.connections.destroyAll()
    this.#kid.detached.destroyAll()
  }

  get #open(): Connection[] {
    return [...this.#kid.connections.openConnections].filter(({ isOpen }) => isOpen)
  }

  get #raw(): Connection[] {
    return this.#open.filter((each) => this.isRaw(each))
  }

  get #inUse(): Connection[] {
    return this.#open.filter(({ activity }) => activity?.isIdleKeepAlive !== true)
  }

  /**
   * Omits `webSockets`. A handler's connections still wait for its promise, whatever that
   * awaits.
   */
  #toClosables(connections: Connection[]): Closable[] {
    if (this.#kid.runsApp) return connections.filter((each) => !this.#isRelayedWebSocket(each))
    return toServed(connections)
  }

  #isRelayedWebSocket(connection: Connection): boolean {
    return this.#kid.runsApp && this.#kid.connections.sessionStreamOf(connection) === 'upgrade'
  }

  #isEventResponse(connection: Connection): boolean {
    return isEventStream(connection) && !this.#kid.connections.isStream(connection)
  }

  #isActive(connection: Connection): boolean {
    return connection.runningWork > 0 && !this.isIdle(connection)
  }

  #measureQuietMs(connection: Connection): number {
    const { fd, servedConnection, waitingWork } = connection
    const socket = servedConnection?.socket
    if (fd === undefined || socket === undefined || socket.destroyed) return 0
    // Backpressure stops the traffic too. Input that the app has forgotten is none.
    const unreadBytes = servedConnection?.isSilent ? 0 : socket.readableLength
    if (socket.writableLength + unreadBytes + waitingWork.length > 0) return 0
    const { msSinceSent, msSinceReceived } = this.#kid.connections.io.tcpAgesOf(fd)
    if (msSinceSent >= 0) return Math.min(msSinceSent, msSinceReceived)
    const byteCount = socket.bytesRead + socket.bytesWritten
    const last = this.#lastTraffic.get(connection)
    if (last?.byteCount === byteCount) return performance.now() - last.at
    this.#lastTraffic.set(connection, { byteCount, at: performance.now() })
    return 0
  }
}

function toServed(connections: Connection[]): ServedConnection[] {
  return connections.flatMap(({ servedConnection }) => servedConnection ?? [])
}

/** After a close, the next byte from the client would make the kernel discard that output. */
function isOutputHeld({ fd }: Connection): boolean {
  return fd !== undefined && readTcpOutput(fd)?.isHeld === true
}

function isFlushed({ activity, servedConnection, waitingWork }: Connection): boolean {
  if (waitingWork.length > 0) return false
  if (activity !== undefined) return activity.hasFlushedResponses === true
  const socket = servedConnection?.socket
  return socket?.writableEnded === true && socket.writableLength === 0
}

function isEventStream({ activity }: Connection): boolean {
  return activity?.responseKind() === 'events'
}
