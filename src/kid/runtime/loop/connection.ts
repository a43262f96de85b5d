/**
 * The runtime's side of one connection: its scheduler record, its slot, its timeouts and its
 * completion.
 */

import type { Socket } from 'node:net'
import { ADOPTED_SEQ } from '../../../protocol/limits.js'
import type { ConnectionEvents, ServedConnection, Slot, Work } from '../contract.js'
import type { ArraySet } from '../handler/array-set.js'
import type { KidListener } from '../handler/handler.js'
import { returnSlot } from '../scheduler/scheduler.js'
import type * as scheduler from '../scheduler/types.js'
import type { Inheritance } from './inheritance.js'
import type { Overload } from './overload.js'
import type { ParkedLimit } from './parked-limit.js'
import type { QueueDelay } from './queue-delay.js'
import type { World } from './world.js'

/** State shared by all connections of a kid. */
export interface ConnectionOwner {
  readonly loop: {
    readonly scheduler: scheduler.Scheduler
    readonly overload: Overload
    dispatch(event: scheduler.Event): void
    requestSlot(connection: Connection, work: Work): void
  }
  readonly world: World
  readonly settings: Inheritance['settings']
  readonly delays: QueueDelay
  readonly crowd: ParkedLimit
  /** Whether the parent supports parking. If not, each connection holds its slot until it ends. */
  readonly supportsParking: boolean
  /** Whether the parent supports the statuses `cut` and `skip`. */
  readonly supportsEndReasons: boolean
  /** All connections that are not detached, plus completed ones whose sockets are still open. */
  readonly sockets: ArraySet<Connection>
  /** Whether the kid runs more work than it has slots while other kids have room. */
  readonly isOverfull: boolean
  /** Called at each poll of the kid's drain. */
  readonly drainListeners: Set<() => void>
  /** Called whenever `sockets` becomes empty. */
  readonly onEmpty: () => void
}

export class Connection implements scheduler.ConnectionRecord, Slot, ConnectionEvents {
  // The scheduler's record. A connection starts with one unit of work in a slot.
  readonly seq: number
  runningWork = 1
  readonly waitingWork: Work[] = []
  reportedState: scheduler.ConnectionRecord['reportedState'] = 'slot'
  isLabelled = false
  isRenewed = false
  isChanged = false

  readonly listener: KidListener
  /** The connection's descriptor, valid while the connection is open. */
  readonly fd: number | undefined
  /** The protocol's side of the connection. Set by `start`. */
  served: ServedConnection | undefined
  /** False once the connection is complete or detached. */
  isOpen = true
  /** Set by the first periodic check, so that the next one knows that the connection is not new. */
  wasChecked = false
  isAtWork: (() => boolean) | undefined
  worksOn: (() => boolean) | undefined
  responseKind: Slot['responseKind']
  /** The unit of work that started last. */
  lastWork: Work | undefined
  readonly #owner: ConnectionOwner
  /** The latest work is still in its synchronous call, and has not been reported to the parent. */
  #isUnreported = false
  /** Whether the connection's initial work is still running. The timers below limit it. */
  #isInitialWork = true
  #isStarting = false
  #connectionTimer: object | undefined
  #firstByteTimer: object | undefined
  /** Called when a detached connection is complete. */
  #onEnd: (() => void) | undefined
  /** The status with which the end is reported. */
  #endStatus: scheduler.EndStatus['type'] = 'done'
  #isComplete = false
  /** Completion is waiting for the app to stop working. */
  #isAwaitingApp = false
  /** When the app must stop working if the client has disconnected. */
  #appDeadline = Number.POSITIVE_INFINITY
  /** The socket closed while completion was waiting for the app. */
  #hasClosed = false
  #clientGoneController: AbortController | undefined
  #isGone = false

  constructor(owner: ConnectionOwner, seq: number, listener: KidListener, fd: number | undefined) {
    this.#owner = owner
    this.seq = seq
    this.listener = listener
    this.fd = fd
  }

  /**
   * Marks a connection that was adopted or accepted into the overload queue, and so has no slot.
   * Call it before `start`.
   */
  beginParked(): void {
    this.runningWork = 0
    this.reportedState = 'parked'
    this.#isInitialWork = false
  }

  /** Starts the timeouts and the protocol. */
  start(servedConnection: ServedConnection): void {
    this.served = servedConnection
    const { settings, world } = this.#owner
    const { connectionTimeout, firstByteTimeout } = settings
    this.#resetAppDeadline()
    if (connectionTimeout !== undefined && this.#isInitialWork) {
      this.#connectionTimer = world.setTimeout(() => this.#cutOffOnTimeout(), connectionTimeout)
    }
    if (firstByteTimeout !== undefined && servedConnection.socket !== undefined) {
      this.#firstByteTimer = world.setTimeout(() => this.#cutIfSilent(), firstByteTimeout)
    }
    // Start last, because the handler may detach the connection at once.
    this.#isStarting = true
    servedConnection.start(this)
    this.#isStarting = false
  }

  // Called by the protocol.

  ask(work: Work): void {
    const { supportsParking, loop, settings, world } = this.#owner
    if (!this.isOpen || !supportsParking) {
      work.begin()
      return
    }
    work.state = 'waits'
    loop.overload.onRequest(this, work)
    loop.requestSlot(this, work)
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
    const { settings, world, loop } = this.#owner
    if (work.timer !== undefined) world.clearTimeout(work.timer)
    work.state = 'runs'
    loop.overload.onStart(work)
    this.lastWork = work
    // Most work finishes synchronously, and then the parent need not know about it.
    this.#isUnreported = true
    this.#resetAppDeadline()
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
    this.reportRunning()
    const { connectionTimeout } = settings
    if (connectionTimeout === undefined) return
    work.timer = world.setTimeout(() => this.#cutOffOnTimeout(work), connectionTimeout)
  }

  /** Reports the current work to the parent, unless that has been done. */
  reportRunning(): void {
    if (!this.#isUnreported) return
    this.#isUnreported = false
    this.#owner.loop.dispatch({ type: 'stays', connection: this })
  }

  end(work?: Work): void {
    const { supportsParking, loop, crowd, world } = this.#owner
    const state = work === undefined ? 'runs' : work.state
    if (work === undefined) {
      if (!this.#isInitialWork || !supportsParking) return
      this.#isInitialWork = false
      world.clearTimeout(this.#connectionTimer)
    } else {
      if (work.timer !== undefined) world.clearTimeout(work.timer)
      work.state = 'over'
    }
    if (!this.isOpen || state === 'over') return
    loop.overload.onEnd(state === 'runs' ? work : undefined)
    if (state === 'waits') {
      loop.dispatch({ type: 'withdraw', connection: this, work: work as Work })
      return
    }
    // Synchronous work leaves the connection parked, as it was before.
    const wasSynchronous = this.#isUnreported
    this.#isUnreported = false
    if (!returnSlot(loop.scheduler, this)) {
      loop.dispatch({ type: 'end', connection: this, isBrief: this.#isStarting })
      if (!wasSynchronous) crowd.checkLimit()
    }
  }

  /** Implements `kid.label()`. */
  label(text: string): void {
    this.reportRunning()
    this.#owner.loop.dispatch({ type: 'label', connection: this, text })
  }

  /** Releases the slot for good. `onEnd` is called when the connection is complete. */
  detach(onEnd: () => void): void {
    this.#onEnd = onEnd
    this.reportRunning()
    this.#clearTimers()
    this.#owner.loop.dispatch({ type: 'detach', connection: this })
  }

  cut(): void {
    this.#endStatus = 'cut'
  }

  /** Closes the connection, because its client no longer waits for the queued request. */
  skip(): void {
    this.#endStatus = 'skip'
    this.served?.destroy()
  }

  checkClient(work: Work, now: number): void {
    this.#owner.loop.overload.checkClient(this, work, now)
  }

  countAbandoned(work: Work): void {
    this.#owner.loop.overload.onAbandoned(work)
  }

  clientClosed(work: Work): boolean {
    return this.#owner.loop.overload.onClientClosed(this, work)
  }

  /**
   * Whether the client has reset the connection, or closed it a while after sending its request.
   */
  get hasGivenUp(): boolean {
    return this.isOpen && this.fd !== undefined && this.#owner.world.isClientGone(this.fd, true)
  }

  waitedAt(now: number): number {
    const { delays, loop } = this.#owner
    const waitedMs = this.fd === undefined || !this.isOpen ? 0 : delays.measureMs(this.fd, now)
    if (waitedMs > 0 && delays.mayAsk(now)) loop.dispatch({ type: 'waited', connection: this })
    return waitedMs > 0 && delays.othersHaveRoom ? waitedMs : 0
  }

  get mostKids(): number {
    return this.#owner.settings.maxKids
  }

  /** A detached connection cannot be parked, so it must not start another request. */
  get isDetached(): boolean {
    return this.#onEnd !== undefined
  }

  get isAdopted(): boolean {
    return this.seq === ADOPTED_SEQ
  }

  get shouldEnd(): boolean {
    const { crowd, loop } = this.#owner
    if (this.#onEnd !== undefined || loop.scheduler.parked >= crowd.softLimit) return true
    return loop.scheduler.rules.isUnbounded && this.#owner.isOverfull
  }

  takeRebalance(): boolean {
    return this.#owner.crowd.takeRebalance()
  }

  get isNear(): boolean {
    // A load balancer that uses the PROXY protocol opens one connection per client.
    if (this.usesProxyProtocol || this.fd === undefined || !this.isOpen) return false
    return this.#owner.world.isNear(this.fd)
  }

  get usesProxyProtocol(): boolean {
    return this.#owner.settings.proxyProtocol !== 'off'
  }

  onUnpark(listener: () => void): void {
    this.#owner.crowd.unparkListeners.add(listener)
  }

  onCrowd(listener: (excess: number) => void): void {
    this.#owner.crowd.excessListeners.add(listener)
  }

  onDrainPoll(listener: () => void): void {
    this.#owner.drainListeners.add(listener)
  }

  heldUp(): void {}

  /** Implements `kid.gone`. */
  get gone(): AbortSignal {
    this.#clientGoneController ??= new AbortController()
    if (this.#isGone) this.#clientGoneController.abort()
    return this.#clientGoneController.signal
  }

  get tellsOfEnd(): boolean {
    return this.#clientGoneController !== undefined
  }

  // ConnectionEvents, called by the protocol.

  clientGone(): void {
    this.#isGone = true
    this.#clientGoneController?.abort()
  }

  complete(): void {
    if (this.#isComplete || this.#isAwaitingApp) return
    if (this.#isWorking) {
      this.#isAwaitingApp = true
      // An older copy of preforkd cannot distinguish an app that is still working from one that has
      // leaked the request.
      this.#shortenAppDeadline(this.worksOn === undefined ? stopGraceMs : maxWorkAfterDisconnectMs)
      this.#awaitApp()
      return
    }
    this.#isComplete = true
    if (this.#onEnd !== undefined) {
      this.#owner.sockets.add(this)
      this.#onEnd()
      return
    }
    this.#clearTimers()
    const outcome = this.#owner.supportsEndReasons ? this.#endStatus : 'done'
    this.#owner.loop.dispatch({ type: 'over', connection: this, outcome })
  }

  closed(): void {
    this.complete()
    if (!this.#isComplete) {
      this.#hasClosed = true
      return
    }
    if (!this.#owner.sockets.delete(this)) return
    // In Node.js 24, streams create a closure that V8 retains until the next major GC, along with
    // the socket and everything it references. So drop these references.
    this.isAtWork = undefined
    this.worksOn = undefined
    this.responseKind = undefined
    this.served = undefined
    this.lastWork = undefined
    if (this.#owner.sockets.size === 0) this.#owner.onEmpty()
  }

  /**
   * Polls after a disconnect, and completes the connection when the app is done or its deadline has
   * passed.
   */
  #awaitApp(): void {
    const { world } = this.#owner
    const poll = () => {
      if (this.#isWorking && world.now() < this.#appDeadline) {
        world.setTimeout(poll, workPollIntervalMs)
        return
      }
      this.isAtWork = undefined
      this.worksOn = undefined
      this.#isAwaitingApp = false
      this.complete()
      if (this.#hasClosed) this.closed()
    }
    world.setTimeout(poll, workPollIntervalMs)
  }

  /**
   * Sets the deadline of new work. With one slot, the parent kills the kid if the work takes too
   * long.
   */
  #resetAppDeadline(): void {
    const { settings, world } = this.#owner
    const { killedAfter } = settings
    if (killedAfter !== undefined) this.#appDeadline = world.now() + killedAfter * killDeadlineShare
  }

  #shortenAppDeadline(timeoutMs: number): void {
    this.#appDeadline = Math.min(this.#appDeadline, this.#owner.world.now() + timeoutMs)
  }

  get #isWorking(): boolean {
    return (this.worksOn ?? this.isAtWork)?.() === true
  }

  /** Clears the connection's timers. Its socket may still be open. */
  #clearTimers(): void {
    const { world, loop } = this.#owner
    loop.overload.onEnd(this.lastWork?.state === 'runs' ? this.lastWork : undefined)
    world.clearTimeout(this.#firstByteTimer)
    world.clearTimeout(this.#connectionTimer)
    world.clearTimeout(this.lastWork?.timer)
    this.isOpen = false
  }

  /**
   * Cuts off a connection that has timed out. With `work`, sends the client an error first if that
   * is still possible.
   */
  #cutOffOnTimeout(work?: Work): void {
    if (!this.isOpen) return
    this.#shortenAppDeadline(stopGraceMs)
    // The client has already disconnected.
    if (this.#isAwaitingApp) return
    this.cut()
    if (work?.refuse(true) !== true) this.served?.destroy()
  }

  /** Enforces firstByteTimeout. */
  #cutIfSilent(): void {
    // Use the current socket: with TLS it has been replaced by one that counts only decrypted
    // bytes.
    const socket: Socket | undefined = this.served?.socket
    // If the event loop was blocked, bytes may have arrived unread.
    if (socket === undefined || socket.bytesRead > 0 || socket.destroyed) return
    if (this.fd === undefined || !this.#owner.world.isReadable(this.fd)) this.#cutOffOnTimeout()
  }
}

/* How long an app may keep a slot after its client has disconnected. */

/** How long the app may keep working, and how often to check whether it is done. */
export const maxWorkAfterDisconnectMs = 30_000
export const workPollIntervalMs = 10
/**
 * How long an app gets to stop after `connectionTimeout`. Must be under a second, after which the
 * parent kills a kid that has not reported the end.
 */
export const stopGraceMs = 500
/**
 * With one slot, the parent kills the kid right at the timeout. So the slot is released after this
 * share of it.
 */
export const killDeadlineShare = 0.9
