/** One connection of a kid: what the book knows of it, when its work has a slot, and how it ends. */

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

/** What all connections of a kid share. */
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
  /** Whether the parent knows of parked connections. Otherwise each connection keeps its slot to its end. */
  readonly parks: boolean
  /** Whether the parent knows how connections end. */
  readonly hasEnds: boolean
  /** All that are not detached, and those whose sockets have not closed yet. */
  readonly sockets: ArraySet<Connection>
  /** Whether there is work without a slot while other kids have room. */
  readonly isOverfull: boolean
  /** Called each time the last of these has gone. */
  readonly onNone: () => void
}

export class Connection implements book.ConnectionRecord, Slot, HeldEvents {
  // What the book knows. Each connection begins with one piece of work in a slot.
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
  /** Serves the connection. Set as soon as the connection has begun. */
  held: Held | undefined
  /** False once the connection is complete or detached. */
  isOpen = true
  /** How many of its requests wait in the queue of an overload. */
  queued = 0
  /** A look has found the connection before, so it has lasted a while. */
  isSeen = false
  isAtWork: (() => boolean) | undefined
  worksOn: (() => boolean) | undefined
  rests: ((isQuiet: boolean) => boolean) | undefined
  /** Its latest work. */
  lastWork: Work | undefined
  readonly #all: Owner
  /** The latest work is still in the call that it has begun in, and the parent has not heard of it. */
  #isBrief = false
  /** The work that the connection began with: whether it goes on, and its limits. */
  #isFirst = true
  #isStarting = false
  #limit: object | undefined
  #firstByte: object | undefined
  /** Called when a detached connection is complete. */
  #onEnd: (() => void) | undefined
  /** How the parent hears of the end. */
  #ending: book.Ended['type'] = 'done'
  #isComplete = false
  /** It would be complete, but the app still works for it. */
  #isAwaited = false
  /** Until when the app may work if its client has gone. */
  #worksUntil = Number.POSITIVE_INFINITY
  /** The socket has closed meanwhile. */
  #hasClosed = false
  #gone: AbortController | undefined
  #isGone = false

  constructor(all: Owner, seq: number, listener: KidListener, fd: number | undefined) {
    this.#all = all
    this.seq = seq
    this.listener = listener
    this.fd = fd
  }

  /** The connection was accepted for the queue of an overload, so it has no slot. Call before `start`. */
  beginParked(): void {
    this.works = 0
    this.told = 'parked'
    this.#isFirst = false
  }

  /** Begins to serve. */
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
    // The parent does the same with connections that wait in the backlog.
    work.timer = world
      .setTimeout(() => {
        this.end(work)
        work.refuse(false)
      }, shedAfter)
      .unref()
  }

  /** The kid's loop says that the work has a slot. */
  beginWork(work: Work): void {
    const { settings, world } = this.#all
    if (work.timer !== undefined) world.clearTimeout(work.timer)
    work.state = 'runs'
    this.lastWork = work
    // Most work ends in the call that it begins in. That changes nothing for the parent, so it need not hear of it.
    this.#isBrief = true
    this.#beginTime()
    try {
      work.begin()
    } catch (error) {
      // The app threw this. Make it an uncaught exception, as it would be without the wait; other connections must not get
      // it.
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

  /** The parent must hear of the work that has begun. */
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
    // It was parked before, too.
    const isAsBefore = this.#isBrief
    this.#isBrief = false
    if (!returnSlot(loop.book, this)) {
      loop.feed({ type: 'end', connection: this, isBrief: this.#isStarting })
      if (!isAsBefore) crowd.grown()
    }
    if (!isAsBefore && work !== undefined) loop.overload.hangUps.sweep(this.#all.sockets)
  }

  /** The handler says what it is doing. */
  label(text: string): void {
    this.stay()
    this.#all.loop.feed({ type: 'label', connection: this, text })
  }

  /** The connection lives on without a slot. `onEnd` is called when it is complete. */
  detach(onEnd: () => void): void {
    this.#onEnd = onEnd
    this.stay()
    this.#free()
    this.#all.loop.feed({ type: 'detach', connection: this })
  }

  cut(): void {
    this.#ending = 'cut'
  }

  /** Closes the connection, because nobody waits for the response to its queued request. */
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
    // That may have proved an overload, and moved the request into the queue.
    return this.queued > 0 && overload.clientClosed(work)
  }

  /** Whether the client has reset the connection, or has closed it a while after its request. */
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

  /** A detached connection cannot be parked, so it must not take another request without a slot. */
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
    // A balancer that says by a header who its client is connects once for each of them.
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

  /** Aborted when the client has gone. */
  get gone(): AbortSignal {
    this.#gone ??= new AbortController()
    if (this.#isGone) this.#gone.abort()
    return this.#gone.signal
  }

  get tellsOfEnd(): boolean {
    return this.#gone !== undefined
  }

  // Called by what serves the connection.

  clientGone(): void {
    this.#isGone = true
    this.#gone?.abort()
  }

  complete(): void {
    if (this.#isComplete || this.#isAwaited) return
    if (this.#isWorking) {
      this.#isAwaited = true
      // An older copy of preforkd cannot tell an app that works on from one that forgets its client.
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
    // Streams of Node.js 24 make a function that V8 keeps until its next major collection. Until then it keeps the socket, and
    // all that the socket refers to.
    this.isAtWork = undefined
    this.worksOn = undefined
    this.held = undefined
    this.lastWork = undefined
    if (this.#all.sockets.size === 0) this.#all.onNone()
  }

  /** The client has gone. The connection is complete when the app is done, or has had its time. */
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

  /** Work begins. With one slot the parent kills the kid if that takes too long. */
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

  /** The connection needs nothing of the kid any more, except perhaps its socket's end. */
  #free(): void {
    const { world, loop } = this.#all
    if (this.queued > 0) loop.overload.withdrawAll(this)
    if (loop.overload.isOn) loop.overload.schedule()
    world.clearTimeout(this.#firstByte)
    world.clearTimeout(this.#limit)
    world.clearTimeout(this.lastWork?.timer)
    this.isOpen = false
  }

  /** The connection has had its time. With `work`, its client hears why, if it is not too late for that. */
  #expire(work?: Work): void {
    if (!this.isOpen) return
    this.#limitApp(stopsWithin)
    // Its client has gone by itself.
    if (this.#isAwaited) return
    this.cut()
    if (work?.refuse(true) !== true) this.held?.destroy()
  }

  /** The client has sent nothing within firstByteTimeout. */
  #cutIfSilent(): void {
    // Not the socket of the beginning: with TLS, the connection has another one by now, which counts only what it decrypts.
    const socket: Socket | undefined = this.held?.socket
    // If the kid was blocked, bytes may have come without being read.
    if (socket === undefined || socket.bytesRead > 0 || socket.destroyed) return
    if (this.fd === undefined || !this.#all.world.isReadable(this.fd)) this.#expire()
  }
}
