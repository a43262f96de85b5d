/** The set of a kid's connections: starts, finds, polls, detaches and destroys them. */

import type { Socket } from 'node:net'
import type { OrderCommand } from '../../../protocol/commands.js'
import { MAX_REPORTED } from '../../../protocol/limits.js'
import { connectionsThatFit, parkedThatFit } from '../../../system/processes/limits.js'
import { acceptedOf, type Serve } from '../contract.js'
import { ArraySet } from '../handler/array-set.js'
import type { Detached, KidListener } from '../handler/handler.js'
import { Connection, type Owner } from './connection.js'
import { Crowd } from './crowd.js'
import { Delays } from './delays.js'
import type { DetachedConnections } from './detached.js'
import { type HandleParts, KidHandle } from './kid-handle.js'
import type { Loop } from './loop.js'
import { isQuiet, rests } from './resting.js'
import type { World } from './world.js'

/** How often to check for disconnects that no socket event has reported. */
const lookEvery = 1_000

export class Connections implements Owner {
  readonly loop: Loop
  readonly world: World
  readonly settings: HandleParts['inheritance']['settings']
  readonly delays: Delays
  readonly crowd: Crowd
  readonly parks: boolean
  readonly hasEnds: boolean
  readonly sockets = new ArraySet<Connection>()
  readonly onNone: () => void
  /** Set once the handler has loaded. */
  serve: Serve | undefined
  readonly #parts: HandleParts
  readonly #detached: DetachedConnections
  /** How many connections fit within the descriptor limit. */
  readonly #fit: number
  #looking: object | undefined

  constructor(parts: HandleParts, loop: Loop, detached: DetachedConnections, onNone: () => void) {
    this.#parts = parts
    this.loop = loop
    const { world } = loop
    this.world = world
    this.delays = new Delays(world)
    loop.server = this
    this.#detached = detached
    this.onNone = onNone
    const { features, settings, listeners, stretches } = parts.inheritance
    this.settings = settings
    this.parks = features.has('parking')
    this.hasEnds = features.has('ends')
    const { maxParked, slots } = settings
    const limit = world.descriptorLimit()
    this.#fit = connectionsThatFit(listeners.length, limit)
    const most = parkedThatFit(maxParked, { slots, listeners: listeners.length }, limit)
    // Active connections take precedence over parked ones.
    const left = () => this.#fit - slots - loop.book.working - detached.count
    this.crowd = new Crowd(world, loop.book, stretches ? left : () => most)
  }

  get room(): number {
    return this.#fit - this.sockets.size - this.#detached.count
  }

  get isOverfull(): boolean {
    const { rules, working } = this.loop.book
    return rules.stretches && working > rules.slots && this.delays.haveOthersRoom
  }

  /**
   * Whether only idle, long-lived connections are left, so that no client is waiting for a
   * response.
   */
  get areResting(): boolean {
    for (const connection of this.sockets) {
      if (!connection.isOpen || !isResting(connection, this.world)) return false
    }
    return true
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
      this.loop.feed({ type: 'over', connection, how: 'skip' })
      return
    }
    this.sockets.add(connection)
    // The new connection may leave too few descriptors for the parked ones.
    if (this.loop.book.rules.stretches || this.loop.book.parked > 0) this.crowd.grown()
    this.#looking ??= this.world.setTimeout(this.#look, lookEvery).unref()
    connection.start((this.serve as Serve)(fd, new KidHandle(this.#parts, connection)))
  }

  /** Implements `Kid.detach`, including its errors. */
  detach(socket: Socket, detached: Detached): void {
    const connection = this.#find(socket)
    const held = connection?.held
    if (connection === undefined || connection.works === 0 || !held || socket.destroyed) {
      throw new Error(
        'detach: this socket does not belong to this kid, is closed, or has lost its slot',
      )
    }
    const onEnd = this.#detached.add(held, detached)
    this.sockets.delete(connection)
    connection.detach(onEnd)
  }

  #find(socket: Socket): Connection | undefined {
    const accepted = acceptedOf(socket)
    for (const connection of this.sockets) {
      if (connection.isOpen && connection.held?.socket === accepted) return connection
    }
    return undefined
  }

  /**
   * Reports the client address of each connection that holds a slot. Returns the number of lines
   * sent.
   */
  report(): number {
    if (!this.#parts.inheritance.features.has('clients')) return 0
    let reported = 0
    for (const { isOpen, held, works, seq } of this.sockets) {
      const text = isOpen && works > 0 ? held?.client : undefined
      if (text === undefined || text === '') continue
      if (reported === MAX_REPORTED) break
      reported++
      this.loop.feed({ type: 'tell', status: { type: 'client', seq, text } })
    }
    return reported
  }

  destroyAll(): void {
    for (const { held } of this.sockets) held?.destroy()
  }

  /**
   * Polls connections that have lasted for a full interval. Parked ones are skipped: they have a
   * reader, so their sockets report a disconnect.
   */
  readonly #look = (): void => {
    this.#looking = undefined
    for (const connection of this.sockets) {
      const { isOpen, isSeen, works, waits } = connection
      if (isOpen && isSeen && (works > 0 || waits.length > 0)) connection.held?.look?.()
      connection.isSeen = true
    }
    // No timer runs without connections, so an idle kid can sleep.
    if (this.sockets.size > 0) this.#looking = this.world.setTimeout(this.#look, lookEvery).unref()
  }
}

/** Whether the connection is idle, with no client waiting for a response. False if unknown. */
function isResting(connection: Connection, world: World): boolean {
  const { fd, held, works, lastWork, isAtWork } = connection
  if (held?.isSilent) return true
  if (fd === undefined || works === 0) return false
  // The client is not reading its output.
  if (held?.socket === undefined || held.socket.writableLength > 0) return false
  // HTTP/2 multiplexes requests, so the last data sent may belong to another stream.
  if (connection.rests !== undefined) return connection.rests(isQuiet(world.agesOf(fd)))
  // The app uses an older copy of preforkd, which does not report this.
  if (lastWork !== undefined && isAtWork === undefined) return false
  return rests(world.agesOf(fd), isAtWork !== undefined)
}
