/** The connections of a kid: begins them, finds them, looks at them now and then, and drops them. */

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

/** How often, in milliseconds, to look for connections whose client has gone unnoticed. */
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
  /** For how many connections there are descriptors. */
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
    // Those at work come before those that wait for a next request.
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

  /** Whether no client waits for an answer: all that is left are connections that live long. */
  get areResting(): boolean {
    for (const connection of this.sockets) {
      if (!connection.isOpen || !isResting(connection, this.world)) return false
    }
    return true
  }

  /**
   * Begins to serve an accepted descriptor. The connection owns the descriptor from now on. It has a slot, unless the
   * order is for the queue. `isGone`: its client has ended it already, so it is only closed.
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
    // Others are parked, or it takes the place of one that could be.
    if (this.loop.book.rules.stretches || this.loop.book.parked > 0) this.crowd.grown()
    this.#looking ??= this.world.setTimeout(this.#look, lookEvery).unref()
    connection.start((this.serve as Serve)(fd, new KidHandle(this.#parts, connection)))
  }

  /** Takes a connection out of its slot. Throws Error as `Kid.detach` says. */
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

  /** Tells the parent who the clients of connections in slots are. Returns how many lines that took. */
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

  /** Drops all connections at once. */
  destroyAll(): void {
    for (const { held } of this.sockets) held?.destroy()
  }

  /**
   * Looks at connections that have been there for a while. Parked ones are read from, so their sockets report a client's
   * end.
   */
  readonly #look = (): void => {
    this.#looking = undefined
    for (const connection of this.sockets) {
      const { isOpen, isSeen, works, waits } = connection
      if (isOpen && isSeen && (works > 0 || waits.length > 0)) connection.held?.look?.()
      connection.isSeen = true
    }
    // Without connections there is no timer, so an idle kid sleeps.
    if (this.sockets.size > 0) this.#looking = this.world.setTimeout(this.#look, lookEvery).unref()
  }
}

/** Whether no client waits for an answer there. False if the system does not know. */
function isResting(connection: Connection, world: World): boolean {
  const { fd, held, works, lastWork, isAtWork } = connection
  if (held?.isSilent) return true
  if (fd === undefined || works === 0) return false
  // The client does not take what it gets.
  if (held?.socket === undefined || held.socket.writableLength > 0) return false
  // The requests of HTTP/2 share a connection, so the last word may be for another one.
  if (connection.rests !== undefined) return connection.rests(isQuiet(world.agesOf(fd)))
  // An older copy of preforkd serves the app, and does not say it.
  if (lastWork !== undefined && isAtWork === undefined) return false
  return rests(world.agesOf(fd), isAtWork !== undefined)
}
