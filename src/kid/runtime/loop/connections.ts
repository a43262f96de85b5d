/** The set of a kid's connections: starts, finds, polls, detaches and destroys them. */

import type { Socket } from 'node:net'
import { acceptedSocketOf } from '../../../compat/kid/older-app.js'
import type { OrderCommand } from '../../../protocol/commands.js'
import { ADOPTED_SEQ, MAX_REPORTED } from '../../../protocol/limits.js'
import { connectionsThatFit, parkedThatFit } from '../../../system/processes/descriptor-limits.js'
import type { Serve, ServedConnection } from '../contract.js'
import { ArraySet } from '../handler/array-set.js'
import type { Detached, KidListener } from '../handler/handler.js'
import { Connection, type ConnectionOwner } from './connection.js'
import type { DetachedConnections } from './detached.js'
import { isIdleConnection, isQuiet } from './idle-connections.js'
import { type HandleParts, KidHandle } from './kid-handle.js'
import type { Loop } from './loop.js'
import { ParkedConnections } from './parked-connections.js'
import { QueueDelay } from './queue-delay.js'
import type { World } from './world.js'

/** How often to check for disconnects that no socket event has reported. */
const pollIntervalMs = 1_000

export class Connections implements ConnectionOwner {
  readonly loop: Loop
  readonly world: World
  readonly settings: HandleParts['inheritance']['settings']
  readonly delays: QueueDelay
  readonly parking: ParkedConnections
  readonly supportsParking: boolean
  readonly supportsEndReasons: boolean
  readonly sockets = new ArraySet<Connection>()
  readonly onEmpty: () => void
  /** Set once the handler has loaded. */
  serve: Serve | undefined
  /** Set by sticky sessions: whether a connection only waits for the events of a session. */
  sessionStreamOf: (connection: Connection) => 'long poll' | 'stream' | undefined = () => undefined
  readonly #handleParts: HandleParts
  readonly #detachedConnections: DetachedConnections
  /** How many connections fit within the descriptor limit. */
  readonly #maxConnections: number
  #pollTimer: object | undefined

  constructor(
    parts: HandleParts,
    loop: Loop,
    detachedConnections: DetachedConnections,
    onEmpty: () => void,
  ) {
    this.#handleParts = parts
    this.loop = loop
    const { world } = loop
    this.world = world
    this.delays = new QueueDelay(world)
    loop.server = this
    this.#detachedConnections = detachedConnections
    this.onEmpty = onEmpty
    const { features, settings, listeners, isUnbounded } = parts.inheritance
    this.settings = settings
    this.supportsParking = features.has('parking')
    this.supportsEndReasons = features.has('ends')
    const { maxParked, slots } = settings
    const limit = world.descriptorLimit()
    this.#maxConnections = connectionsThatFit(listeners.length, limit)
    const parkedLimit = parkedThatFit(maxParked, { slots, listeners: listeners.length }, limit)
    // Active connections take precedence over parked ones.
    const spareDescriptors = () =>
      this.#maxConnections - slots - loop.scheduler.working - detachedConnections.count
    this.parking = new ParkedConnections({
      world,
      scheduler: loop.scheduler,
      delays: this.delays,
      signal: parts.signal,
      maxKids: settings.maxKids,
      getLimit: isUnbounded ? spareDescriptors : () => parkedLimit,
    })
  }

  get freeDescriptors(): number {
    return this.#maxConnections - this.sockets.size - this.#detachedConnections.count
  }

  /** Whether all connections are open and pass a test. A complete one is about to close. */
  every(test: (connection: Connection) => boolean): boolean {
    for (const connection of this.sockets) if (!connection.isOpen || !test(connection)) return false
    return true
  }

  /** Whether a connection is known to only wait for events. */
  isStream(connection: Connection): boolean {
    if (this.sessionStreamOf(connection) !== undefined) return true
    return connection.activity?.responseKind() === 'subscription'
  }

  /** Whether a connection is long-lived and its client is not waiting for a response. */
  isIdle(connection: Connection): boolean {
    return this.isStream(connection) || isIdle(connection, this.world)
  }

  /** The connections that are known to only wait for events. */
  streams(withLongPolls: boolean): ServedConnection[] {
    return this.#select(
      (each) =>
        this.isStream(each) && (withLongPolls || this.sessionStreamOf(each) !== 'long poll'),
    )
  }

  /** The connections that can be closed without cutting off a response that would end. */
  longLived(): ServedConnection[] {
    return this.#select((each) => {
      if (this.isStream(each)) return true
      const kind = each.activity?.responseKind()
      return kind === undefined ? isIdle(each, this.world) : kind === 'events'
    })
  }

  /** How many clients are waiting for a response. Those of server-sent events reconnect. */
  countUnanswered(): number {
    const isWaiting = (each: Connection) =>
      !this.isIdle(each) && each.activity?.responseKind() !== 'events'
    return this.#select((each) => each.runningWork > 0 && isWaiting(each)).length
  }

  #select(test: (connection: Connection) => boolean): ServedConnection[] {
    return [...this.sockets].flatMap((each) =>
      each.isOpen && test(each) ? (each.served ?? []) : [],
    )
  }

  /**
   * Starts serving an accepted descriptor, which the connection then owns. It holds a slot, except
   * for a `queue` order. With `isGone`, the client has already disconnected and the descriptor is
   * just closed.
   */
  begin(fd: number, order: OrderCommand, listener: KidListener, isGone: boolean): void {
    const connection = new Connection(this, order.seq, listener, isGone ? undefined : fd)
    if (order.type === 'queue') connection.beginParked()
    if (isGone) {
      this.world.close(fd)
      this.loop.dispatch({ type: 'over', connection, outcome: 'skip' })
      return
    }
    connection.start(this.#add(connection, fd))
  }

  /**
   * Starts serving a descriptor from another kid, as if it had come from `listener`. It begins
   * parked. `prepare` gets its socket before the protocol does.
   */
  adopt(fd: number, listener: KidListener, prepare: (socket: Socket) => void): void {
    const connection = new Connection(this, ADOPTED_SEQ, listener, fd)
    connection.beginParked()
    this.loop.dispatch({ type: 'adopt' })
    const served = this.#add(connection, fd)
    if (served.socket !== undefined) prepare(served.socket)
    connection.start(served)
  }

  #add(connection: Connection, fd: number): ServedConnection {
    this.sockets.add(connection)
    // The new connection may leave too few descriptors for the parked ones.
    if (this.loop.scheduler.rules.isUnbounded || this.loop.scheduler.parked > 0)
      this.parking.checkLimit()
    this.#pollTimer ??= this.world.setTimeout(this.#pollConnections, pollIntervalMs).unref()
    return (this.serve as Serve)(fd, new KidHandle(this.#handleParts, connection))
  }

  /** Implements `Kid.detach`, including its errors. */
  detach(socket: Socket, detached: Detached): void {
    const connection = this.#find(socket)
    const servedConnection = connection?.served
    if (
      connection === undefined ||
      connection.runningWork === 0 ||
      !servedConnection ||
      socket.destroyed
    ) {
      throw new Error(
        'detach: this socket does not belong to this kid, is closed, or has lost its slot',
      )
    }
    const onEnd = this.#detachedConnections.add(servedConnection, detached)
    this.sockets.delete(connection)
    connection.detach(onEnd)
    // A draining kid may be waiting for this connection. Deferred, because its handler is running.
    if (this.sockets.size === 0) this.world.setImmediate(this.onEmpty)
  }

  #find(socket: Socket): Connection | undefined {
    const acceptedSocket = acceptedSocketOf(socket)
    for (const connection of this.sockets) {
      if (connection.isOpen && connection.served?.socket === acceptedSocket) return connection
    }
    return undefined
  }

  /**
   * Reports the client address of each connection that holds a slot. Returns the number of lines
   * sent.
   */
  reportClients(): number {
    if (!this.#handleParts.inheritance.features.has('clients')) return 0
    let reported = 0
    for (const { isOpen, served, runningWork, seq } of this.sockets) {
      const text = isOpen && runningWork > 0 ? served?.client : undefined
      if (text === undefined || text === '') continue
      if (reported === MAX_REPORTED) break
      reported++
      this.loop.dispatch({ type: 'sendStatus', status: { type: 'client', seq, text } })
    }
    return reported
  }

  destroyAll(): void {
    for (const { served } of this.sockets) served?.destroy()
  }

  /**
   * Polls connections that have lasted for a full interval. Parked ones are skipped: they have a
   * reader, so their sockets report a disconnect.
   */
  readonly #pollConnections = (): void => {
    this.#pollTimer = undefined
    for (const connection of this.sockets) {
      const { isOpen, wasChecked, runningWork, waitingWork } = connection
      if (isOpen && wasChecked && (runningWork > 0 || waitingWork.length > 0))
        connection.served?.onTick?.()
      connection.wasChecked = true
    }
    // Here, because this timer runs only while the kid works, and once more afterwards. A
    // drain would take the CPU time for a computation of the app.
    if (this.loop.scheduler.takesOrders) this.world.releaseFreeMemory?.()
    // No timer runs without connections, so an idle kid can sleep.
    if (this.sockets.size > 0)
      this.#pollTimer = this.world.setTimeout(this.#pollConnections, pollIntervalMs).unref()
  }
}

/** Whether the connection is idle, with no client waiting for a response. False if unknown. */
function isIdle(connection: Connection, world: World): boolean {
  const { fd, served, runningWork, lastWork, activity } = connection
  if (served?.isSilent) return true
  if (fd === undefined || runningWork === 0) return false
  // The client is not reading its output.
  if (served?.socket === undefined || served.socket.writableLength > 0) return false
  const kind = activity?.responseKind()
  if (kind !== undefined) return kind !== 'result' && isQuiet(world.tcpAgesOf(fd))
  const isSequential = activity?.isSequential === true
  // Where units of work may overlap, the last data sent says nothing about the others.
  if (lastWork !== undefined && !isSequential) return false
  return isIdleConnection(world.tcpAgesOf(fd), isSequential)
}
