/** Classifies one connection of a draining kid. Each member is computed when it is read. */

import type { Connection } from '../runtime/loop/connection.js'
import type { Connections } from '../runtime/loop/connections.js'
import { idleAfterMs } from '../runtime/loop/idle-connections.js'
import type { ConnectionFacts } from './drain-rules/facts.js'

/** What all connections of a kid share. */
export interface ConnectionContext {
  readonly kid: { readonly connections: Connections; readonly runsApp: boolean }
  isExitUrgent(): boolean
  /** See drain-rules/outage.ts. */
  isGivenUp(connection: ConnectionFacts): boolean
}

export class DrainingConnection implements ConnectionFacts {
  readonly connection: Connection
  readonly #context: ConnectionContext
  /** For a socket without TCP_INFO, such as a Unix socket: when its byte count last changed. */
  #lastTraffic: { readonly byteCount: number; readonly at: number } | undefined

  constructor(connection: Connection, context: ConnectionContext) {
    this.connection = connection
    this.#context = context
  }

  /** False once it is complete, although its socket may linger. */
  get isOpen(): boolean {
    return this.connection.isOpen
  }

  /** Whether it belongs to an app, and carries a protocol that preforkd does not know. */
  get isRaw(): boolean {
    return this.#context.kid.runsApp && this.connection.activity === undefined
  }

  /**
   * Whether it only waits for events. An event stream may also be a response that would end, so it
   * counts only if somebody waits for the exit. Sessions have their own rules.
   */
  get isStream(): boolean {
    const { connection } = this
    const { connections } = this.#context.kid
    if (connections.isStream(connection) || this.#context.isGivenUp(this)) return true
    if (!this.#context.isExitUrgent() || connections.hasSessionRequest(connection)) return false
    return this.#isEventStream
  }

  /** Whether it is an event stream that may be a response with an end, such as a model's answer. */
  get isEventResponse(): boolean {
    const { connections } = this.#context.kid
    return this.isOpen && this.#isEventStream && !connections.isStream(this.connection)
  }

  /** Whether its client does not seem to wait for a response. That is no reason to close it. */
  get isIdle(): boolean {
    return this.isStream || this.#context.kid.connections.isIdle(this.connection)
  }

  /** Whether a client is being served, or may be. */
  get isActive(): boolean {
    return this.isOpen && this.connection.runningWork > 0 && !this.isIdle
  }

  /** Whether it is more than an idle keep-alive connection. */
  get isInUse(): boolean {
    return this.isOpen && this.connection.activity?.isIdleKeepAlive !== true
  }

  /** Whether its client waits for a response. That of server-sent events reconnects. */
  get isAwaitedResponse(): boolean {
    const isWritable = this.connection.servedConnection?.socket?.writable !== false
    return this.isActive && !this.#isEventStream && isWritable
  }

  /** Whether an app's `server.close()` would wait for it forever. */
  get isEndless(): boolean {
    const { activity } = this.connection
    const isUpgrade = activity !== undefined && activity.responseKind() === undefined
    return this.isEventResponse || this.isStream || (isUpgrade && this.isIdle)
  }

  /** Whether closing it cuts off a client that waits for a response. */
  get isOverdue(): boolean {
    return this.connection.fd !== undefined && this.#context.isGivenUp(this)
  }

  /** Whether it only waits for the events of a session, even before the drain. */
  get isSessionStream(): boolean {
    return this.#context.kid.connections.hasOnlySessionStreams(this.connection)
  }

  /** Whether it is an HTTP connection before its first request, or between two. */
  get isAwaitingRequest(): boolean {
    const { isOpen, activity, lastWork, runningWork, waitingWork } = this.connection
    if (!isOpen || activity === undefined || runningWork + waitingWork.length > 0) return false
    return lastWork === undefined || activity.isIdleKeepAlive
  }

  /** When its last response ended, if no other request has begun. */
  get idleSince(): number | undefined {
    return this.connection.activity?.idleSince
  }

  /** Whether it has only a safe request, such as a GET, whose client has disconnected. */
  get isAbandonedRead(): boolean {
    const { fd, lastWork, runningWork, waitingWork } = this.connection
    const isAlone = lastWork?.state === 'runs' && runningWork + waitingWork.length === 1
    return fd === undefined && isAlone && lastWork.isSafe === true
  }

  /** The running requests of an HTTP/2 session. Undefined for any other connection. */
  get streams(): object[] | undefined {
    const streams = this.connection.activity?.streams
    return streams && [...streams]
  }

  get acceptedAt(): number {
    return this.connection.acceptedAt
  }

  /** For how long its client has waited for a result without any traffic. A session may do that. */
  get responseStallMs(): number {
    const { connection } = this
    const { connections } = this.#context.kid
    if (connection.runningWork === 0 || connections.hasSessionRequest(connection)) return 0
    if (connection.activity?.responseKind() !== 'result') return 0
    // The time in the backlog is not the app's.
    return Math.min(this.quietMs, performance.now() - connection.acceptedAt)
  }

  /** Whether the kid has finished no request since this connection's latest began. */
  get hasSeenNoWorkEnd(): boolean {
    return this.connection.hasSeenNoWorkEnd
  }

  get isLongPoll(): boolean {
    return this.#context.kid.connections.sessionStreamOf(this.connection) === 'long poll'
  }

  get isRelayedWebSocket(): boolean {
    const { runsApp, connections } = this.#context.kid
    return runsApp && connections.sessionStreamOf(this.connection) === 'upgrade'
  }

  /** Whether it has had no recent traffic in either direction, whoever wrote last. */
  get isQuiet(): boolean {
    return this.quietMs >= idleAfterMs
  }

  get quietMs(): number {
    const { fd, servedConnection, waitingWork } = this.connection
    const socket = servedConnection?.socket
    if (fd === undefined || socket === undefined || socket.destroyed) return 0
    // Backpressure stops the traffic too. Input that the app has forgotten is none.
    const unreadBytes = servedConnection?.isSilent ? 0 : socket.readableLength
    if (socket.writableLength + unreadBytes + waitingWork.length > 0) return 0
    const { msSinceSent, msSinceReceived } = this.#context.kid.connections.io.tcpAgesOf(fd)
    if (msSinceSent >= 0) return Math.min(msSinceSent, msSinceReceived)
    const byteCount = socket.bytesRead + socket.bytesWritten
    if (this.#lastTraffic?.byteCount !== byteCount)
      this.#lastTraffic = { byteCount, at: performance.now() }
    return performance.now() - this.#lastTraffic.at
  }

  get #isEventStream(): boolean {
    return this.connection.activity?.responseKind() === 'events'
  }
}
