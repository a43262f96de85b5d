/**
 * The runtime's side of one connection: its scheduler record, its slot, its timeouts and its
 * completion.
 */

import type { Socket } from 'node:net'
import { returnSlot } from '../book/book.js'
import type * as book from '../book/records.js'
import type { Held, HeldEvents, Slot, Work } from '../contract.js'
import type { ArraySet } from '../handler/array-set.js'
import type { KidListener } from '../handler/handler.js'
import type { Crowd } from './crowd.js'
import type { Delays } from './delays.js'
import type { Inheritance } from './inheritance.js'
import { isRequest, type Overload } from './overload.js'
import { beforeKill, lookForEnd, stopsWithin, worksFor } from './overtime.js'
import type { World } from './world.js'

/** State shared by all connections of a kid. */
export interface Owner {
  readonly loop: {
    readonly book: book.Book
    readonly overload: Overload
    feed(event: book.Event): void
    ask(connection: Connection, work: Work): void
  }
  readonly world: World
  readonly settings: Inheritance['settings']
  readonly delays: Delays
  readonly crowd: Crowd
  /** Whether the parent supports parking. If not, each connection holds its slot until it ends. */
  readonly parks: boolean
  /** Whether the parent supports the statuses `cut` and `skip`. */
  readonly hasEnds: boolean
  /** All connections that are not detached, plus completed ones whose sockets are still open. */
  readonly sockets: ArraySet<Connection>
  /** Whether the kid runs more work than it has slots while other kids have room. */
  readonly isOverfull: boolean
  /** Called whenever `sockets` becomes empty. */
  readonly onNone: () => void
}

export class Connection implements book.ConnectionRecord, Slot, HeldEvents {
  // The scheduler's record. A connection starts with one unit of work in a slot.
  readonly seq: number
  works = 1
  readonly waits: Work[] = []
  told: book.ConnectionRecord['told'] = 'slot'
  isLabelled = false
  isRenewed = false
  isChanged = false

  readonly listener: KidListener
  /** The connection's descriptor, valid while the connection is open. */
  readonly fd: number | undefined
  /** The protocol's side of the connection. Set by `start`. */
  held: Held | undefined
  /** False once the connection is complete or detached. */
  isOpen = true
  /** How many of its requests are in the overload queue. */
  queued = 0
  /** Set by the first periodic check, so that the next one knows that the connection is not new. */
  isSeen = false
  isAtWork: (() => boolean) | undefined
  worksOn: (() => boolean) | undefined
  rests: ((isQuiet: boolean) => boolean) | undefined
  /** The unit of work that started last. */
  lastWork: Work | undefined
  readonly #all: Owner
  /** The latest work is still in its synchronous call, and has not been reported to the parent. */
  #isBrief = false
  /** Whether the connection's initial work is still running. The timers below limit it. */
  #isFirst = true
  #isStarting = false
  #limit: object | undefined
  #firstByte: object | undefined
  /** Called when a detached connection is complete. */
  #onEnd: (() => void) | undefined
  /** The status with which the end is reported. */
  #ending: book.Ended['type'] = 'done'
  #isComplete = false
  /** Completion is waiting for the app to stop working. */
  #isAwaited = false
  /** When the app must stop working if the client has disconnected. */
  #worksUntil = Number.POSITIVE_INFINITY
  /** The socket closed while completion was waiting for the app. */
  #hasClosed = false
  #gone: AbortController | undefined
  #isGone = false

  constructor(all: Owner, seq: number, listener: KidListener, fd: number | undefined) {
    this.#all = all
    this.seq = seq
    this.listener = listener
    this.fd = fd
  }

  /**
   * Marks a connection that was accepted into the overload queue, and so has no slot. Call it
   * before `start`.
   */
  beginParked(): void {
    this.works = 0
    this.told = 'parked'
    this.#isFirst = false
  }

  /** Starts the timeouts and the protocol. */
  start(held: Held): void {
    this.held = held
    const { settings, world } = this.#all
    const { connectionTimeout, firstByteTimeout } = settings
    this.#beginTime()
    if (connectionTimeout !== undefined && this.#isFirst) {
      this.#limit = world.setTimeout(() => this.#expire(), connectionTimeout)
    }
    if (firstByteTimeout !== undefined && held.socket !== undefined) {
      this.#firstByte = world.setTimeout(() => this.#cutIfSilent(), firstByteTimeout)
    }
    // Start last, because the handler may detach the connection at once.
    this.#isStarting = true
    held.start(this)
    this.#isStarting = false
  }

  // Called by the protocol.

  ask(work: Work): void {
    const { parks, loop, settings, world } = this.#all
    if (!this.isOpen || !parks) {
      work.begin()
      return
    }
    work.state = 'waits'
    const { overload } = loop
    overload.hangUps.requests++
    if (overload.isOn && isRequest(work)) overload.add(this, work)
    else loop.ask(this, work)
    const { shedAfter } = settings
    if (work.state !== 'waits' || shedAfter === undefined) return
    // The parent sheds connections in the backlog after the same time.
    work.timer = world
      .setTimeout(() => {
        this.end(work)
        work.refuse(false)
      }, shedAfter)
      .unref()
  }

  /** Called by the loop when the work has been assigned a slot. */
  beginWork(work: Work): void {
    const { settings, world } = this.#all
    if (work.timer !== undefined) world.clearTimeout(work.timer)
    work.state = 'runs'
    this.lastWork = work
    // Most work finishes synchronously, and then the parent need not know about it.
    this.#isBrief = true
    this.#beginTime()
    try {
      work.begin()
    } catch (error) {
      // Rethrow the app's error as an uncaught exception, as it would be without the wait. It must
      // not propagate into another connection's call.
      process.nextTick(() => {
        throw error
      })
    }
    if (work.state !== 'runs' || !this.isOpen) return
    this.stay()
    const { connectionTimeout } = settings
    if (connectionTimeout === undefined) return
    work.timer = world.setTimeout(() => this.#expire(work), connectionTimeout)
  }

  /** Reports the current work to the parent, unless that has been done. */
  stay(): void {
    if (!this.#isBrief) return
    this.#isBrief = false
    this.#all.loop.feed({ type: 'stays', connection: this })
  }

  end(work?: Work): void {
    const { parks, loop, crowd, world } = this.#all
    const state = work === undefined ? 'runs' : work.state
    if (work === undefined) {
      if (!this.#isFirst || !parks) return
      this.#isFirst = false
      world.clearTimeout(this.#limit)
    } else {
      if (work.timer !== undefined) world.clearTimeout(work.timer)
      work.state = 'over'
    }
    if (!this.isOpen || state === 'over') return
    if (state === 'waits') {
      if (this.queued > 0) loop.overload.withdraw(work as Work)
      if (!this.waits.includes(work as Work)) return
      loop.feed({ type: 'withdraw', connection: this, work: work as Work })
      return
    }
    if (loop.overload.isOn) loop.overload.schedule()
    // Synchronous work leaves the connection parked, as it was before.
    const isAsBefore = this.#isBrief
    this.#isBrief = false
    if (!returnSlot(loop.book, this)) {
      loop.feed({ type: 'end', connection: this, isBrief: this.#isStarting })
      if (!isAsBefore) crowd.grown()
    }
    if (!isAsBefore && work !== undefined) loop.overload.hangUps.sweep(this.#all.sockets)
  }

  /** Implements `kid.label()`. */
  label(text: string): void {
    this.stay()
    this.#all.loop.feed({ type: 'label', connection: this, text })
  }

  /** Releases the slot for good. `onEnd` is called when the connection is complete. */
  detach(onEnd: () => void): void {
    this.#onEnd = onEnd
    this.stay()
    this.#free()
    this.#all.loop.feed({ type: 'detach', connection: this })
  }

  cut(): void {
    this.#ending = 'cut'
  }

  /** Closes the connection, because its client no longer waits for the queued request. */
  skip(): void {
    this.#ending = 'skip'
    this.held?.destroy()
  }

  checkClient(work: Work, now: number): void {
    const { hangUps } = this.#all.loop.overload
    if (hangUps.isCheckDue(now) && this.hasGivenUp) hangUps.add(work)
  }

  countAbandoned(work: Work): void {
    this.#all.loop.overload.hangUps.add(work)
  }

  clientClosed(work: Work): boolean {
    const { overload } = this.#all.loop
    if (this.queued > 0) return overload.clientClosed(work)
    if (this.hasGivenUp) overload.hangUps.add(work)
    // That hang-up may have triggered overload mode and moved the request into the queue.
    return this.queued > 0 && overload.clientClosed(work)
  }

  /**
   * Whether the client has reset the connection, or closed it a while after sending its request.
   */
  get hasGivenUp(): boolean {
    return this.isOpen && this.fd !== undefined && this.#all.world.clientIsGone(this.fd, true)
  }

  waitedAt(now: number): number {
    const { delays, loop } = this.#all
    const waited = this.fd === undefined || !this.isOpen ? 0 : delays.of(this.fd, now)
    if (waited > 0 && delays.mayAsk(now)) loop.feed({ type: 'waited', connection: this })
    return waited > 0 && delays.haveOthersRoom ? waited : 0
  }

  get mostKids(): number {
    return this.#all.settings.maxKids
  }

  /** A detached connection cannot be parked, so it must not start another request. */
  get isDetached(): boolean {
    return this.#onEnd !== undefined
  }

  get shouldEnd(): boolean {
    const { crowd, loop } = this.#all
    if (this.#onEnd !== undefined || loop.book.parked >= crowd.near) return true
    return loop.book.rules.stretches && this.#all.isOverfull
  }

  takeRebalance(): boolean {
    return this.#all.crowd.takeRebalance()
  }

  get isNear(): boolean {
    const { settings, world } = this.#all
    // A load balancer that uses the PROXY protocol opens one connection per client.
    if (settings.proxyProtocol !== 'off' || this.fd === undefined || !this.isOpen) return false
    return world.isNear(this.fd)
  }

  onUnpark(listener: () => void): void {
    this.#all.crowd.unpark.add(listener)
  }

  onCrowd(listener: (excess: number) => void): void {
    this.#all.crowd.listeners.add(listener)
  }

  heldUp(): void {}

  /** Implements `kid.gone`. */
  get gone(): AbortSignal {
    this.#gone ??= new AbortController()
    if (this.#isGone) this.#gone.abort()
    return this.#gone.signal
  }

  get tellsOfEnd(): boolean {
    return this.#gone !== undefined
  }

  // ConnectionEvents, called by the protocol.

  clientGone(): void {
    this.#isGone = true
    this.#gone?.abort()
  }

  complete(): void {
    if (this.#isComplete || this.#isAwaited) return
    if (this.#isWorking) {
      this.#isAwaited = true
      // An older copy of preforkd cannot distinguish an app that is still working from one that has
      // leaked the request.
      this.#limitApp(this.worksOn === undefined ? stopsWithin : worksFor)
      this.#awaitApp()
      return
    }
    this.#isComplete = true
    if (this.#onEnd !== undefined) {
      this.#all.sockets.add(this)
      this.#onEnd()
      return
    }
    this.#free()
    const how = this.#all.hasEnds ? this.#ending : 'done'
    const { loop, sockets } = this.#all
    loop.feed({ type: 'over', connection: this, how })
    if (this.lastWork !== undefined) loop.overload.hangUps.sweep(sockets)
  }

  closed(): void {
    this.complete()
    if (!this.#isComplete) {
      this.#hasClosed = true
      return
    }
    if (!this.#all.sockets.delete(this)) return
    // In Node.js 24, streams create a closure that V8 retains until the next major GC, along with
    // the socket and everything it references. So drop these references.
    this.isAtWork = undefined
    this.worksOn = undefined
    this.held = undefined
    this.lastWork = undefined
    if (this.#all.sockets.size === 0) this.#all.onNone()
  }

  /**
   * Polls after a disconnect, and completes the connection when the app is done or its deadline has
   * passed.
   */
  #awaitApp(): void {
    const { world } = this.#all
    const look = () => {
      if (this.#isWorking && world.now() < this.#worksUntil) {
        world.setTimeout(look, lookForEnd)
        return
      }
      this.isAtWork = undefined
      this.worksOn = undefined
      this.#isAwaited = false
      this.complete()
      if (this.#hasClosed) this.closed()
    }
    world.setTimeout(look, lookForEnd)
  }

  /**
   * Sets the deadline of new work. With one slot, the parent kills the kid if the work takes too
   * long.
   */
  #beginTime(): void {
    const { settings, world } = this.#all
    const { killedAfter } = settings
    if (killedAfter !== undefined) this.#worksUntil = world.now() + killedAfter * beforeKill
  }

  #limitApp(time: number): void {
    this.#worksUntil = Math.min(this.#worksUntil, this.#all.world.now() + time)
  }

  get #isWorking(): boolean {
    return (this.worksOn ?? this.isAtWork)?.() === true
  }

  /** Clears the connection's timers and queued requests. Its socket may still be open. */
  #free(): void {
    const { world, loop } = this.#all
    if (this.queued > 0) loop.overload.withdrawAll(this)
    if (loop.overload.isOn) loop.overload.schedule()
    world.clearTimeout(this.#firstByte)
    world.clearTimeout(this.#limit)
    world.clearTimeout(this.lastWork?.timer)
    this.isOpen = false
  }

  /**
   * Cuts off a connection that has timed out. With `work`, sends the client an error first if that
   * is still possible.
   */
  #expire(work?: Work): void {
    if (!this.isOpen) return
    this.#limitApp(stopsWithin)
    // The client has already disconnected.
    if (this.#isAwaited) return
    this.cut()
    if (work?.refuse(true) !== true) this.held?.destroy()
  }

  /** Enforces firstByteTimeout. */
  #cutIfSilent(): void {
    // Use the current socket: with TLS it has been replaced by one that counts only decrypted
    // bytes.
    const socket: Socket | undefined = this.held?.socket
    // If the event loop was blocked, bytes may have arrived unread.
    if (socket === undefined || socket.bytesRead > 0 || socket.destroyed) return
    if (this.fd === undefined || !this.#all.world.isReadable(this.fd)) this.#expire()
  }
}
