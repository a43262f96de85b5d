/**
 * The runtime's side of one connection: its scheduler record, its slot, its timeouts and its
 * completion.
 */

import type { Socket } from 'node:net'
import { ADOPTED_SEQ } from '../../../protocol/limits.js'
import { AbandonedWork, stopGraceMs } from '../abandoned-work.js'
import type {
  ConnectionActivity,
  ConnectionEvents,
  Parking,
  PeerKind,
  ServedConnection,
  Slot,
  Work,
} from '../contract.js'
import type { ArraySet } from '../handler/array-set.js'
import type { KidListener } from '../handler/handler.js'
import { returnSlot } from '../scheduler/scheduler.js'
import type * as scheduler from '../scheduler/types.js'
import type { KidIo } from './kid-io.js'
import type { OverloadControl } from './overload.js'
import type { ParkedConnections } from './parked-connections.js'
import type { QueueDelay } from './queue-delay.js'
import type { KidStartupInfo } from './startup-info.js'

/** How often to check whether the app has finished its work for a client that has disconnected. */
const workPollIntervalMs = 10
/**
 * With one slot, the parent kills the kid right at the timeout. So abandoned work releases its slot
 * after this share of it.
 */
const killDeadlineShare = 0.9

/** State shared by all connections of a kid. */
export interface ConnectionOwner {
  readonly loop: {
    readonly scheduler: scheduler.Scheduler
    readonly overload: OverloadControl
    dispatch(event: scheduler.Event): void
    requestSlot(connection: Connection, work: Work): void
  }
  readonly io: KidIo
  readonly settings: KidStartupInfo['settings']
  readonly queueDelay: QueueDelay
  readonly parking: ParkedConnections
  /** Whether the parent supports parking. If not, each connection holds its slot until it ends. */
  readonly supportsParking: boolean
  /** Whether the parent supports the statuses `cut` and `skip`. */
  readonly supportsEndReasons: boolean
  /** All connections that are not detached, plus completed ones whose sockets are still open. */
  readonly openConnections: ArraySet<Connection>
  /** Called whenever `openConnections` becomes empty. */
  readonly onEmpty: () => void
}

export class Connection implements scheduler.ConnectionRecord, Slot, ConnectionEvents {
  // The scheduler's record. A connection starts with one unit of work in a slot.
  readonly seq: number
  runningWork = 1
  readonly waitingWork: Work[] = []
  reportedState: scheduler.ConnectionRecord['reportedState'] = 'slot'
  hasReportedLabel = false
  hasStartedNewWork = false
  isInChangedList = false

  readonly listener: KidListener
  readonly parking: Parking
  isDetached = false
  /** The connection's descriptor, valid while the connection is open. */
  readonly fd: number | undefined
  /** The protocol's side of the connection. Set by `start`. */
  servedConnection: ServedConnection | undefined
  /** False once the connection is complete or detached. */
  isOpen = true
  /** Set by the first periodic check, so that the next one knows that the connection is not new. */
  wasChecked = false
  activity: ConnectionActivity | undefined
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
  /** Set if the app was still working when the client disconnected. Completion waits for it. */
  #abandonedWork: AbandonedWork | undefined
  /** When the app must stop working if the client has disconnected. */
  #appDeadline = Number.POSITIVE_INFINITY
  /** The socket closed while completion was waiting for the app. */
  #hasClosed = false
  #clientGoneController: AbortController | undefined
  #isClientGone = false

  constructor(owner: ConnectionOwner, seq: number, listener: KidListener, fd: number | undefined) {
    this.#owner = owner
    this.seq = seq
    this.listener = listener
    this.parking = owner.parking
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
    this.servedConnection = servedConnection
    const { settings, io } = this.#owner
    const { connectionTimeout, firstByteTimeout } = settings
    this.#resetAppDeadline()
    if (connectionTimeout !== undefined && this.#isInitialWork) {
      this.#connectionTimer = io.setTimeout(() => this.#closeOnTimeout(), connectionTimeout)
    }
    if (firstByteTimeout !== undefined && servedConnection.socket !== undefined) {
      this.#firstByteTimer = io.setTimeout(() => this.#closeIfSilent(), firstByteTimeout)
    }
    // Start last, because the handler may detach the connection at once.
    this.#isStarting = true
    servedConnection.start(this)
    this.#isStarting = false
  }

  // Called by the protocol.

  acquire(work: Work): void {
    const { supportsParking, loop } = this.#owner
    if (!this.isOpen || !supportsParking) {
      work.begin()
      return
    }
    work.state = 'waits'
    loop.overload.onRequest(this, work)
    loop.requestSlot(this, work)
    if (work.state === 'waits') this.#startShedTimer(work)
  }

  /** The parent sheds connections in the backlog after the same time. */
  #startShedTimer(work: Work): void {
    const { settings, io } = this.#owner
    const { shedAfter } = settings
    if (shedAfter === undefined) return
    work.timer = io
      .setTimeout(() => {
        this.release(work)
        work.refuse(false)
      }, shedAfter)
      .unref()
  }

  /** Called by the loop when the work has been assigned a slot. */
  beginWork(work: Work): void {
    const { io, loop } = this.#owner
    if (work.timer !== undefined) io.clearTimeout(work.timer)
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
    if (work.state === 'runs' && this.isOpen) this.#onAsyncWork(work)
  }

  #onAsyncWork(work: Work): void {
    this.reportRunning()
    const { settings, io } = this.#owner
    const { connectionTimeout } = settings
    if (connectionTimeout === undefined) return
    work.timer = io.setTimeout(() => this.#closeOnTimeout(work), connectionTimeout)
  }

  /** Reports the current work to the parent, unless that has been done. */
  reportRunning(): void {
    if (!this.#isUnreported) return
    this.#isUnreported = false
    this.#owner.loop.dispatch({ type: 'stays', connection: this })
  }

  release(work?: Work): void {
    const { supportsParking, loop, parking, io } = this.#owner
    const state = work === undefined ? 'runs' : work.state
    if (work === undefined) {
      if (!this.#isInitialWork || !supportsParking) return
      this.#isInitialWork = false
      io.clearTimeout(this.#connectionTimer)
    } else {
      if (work.timer !== undefined) io.clearTimeout(work.timer)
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
      loop.dispatch({ type: 'end', connection: this, wasSynchronous: this.#isStarting })
      if (!wasSynchronous) parking.checkLimit()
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
    this.isDetached = true
    this.reportRunning()
    this.#clearTimers()
    this.#owner.loop.dispatch({ type: 'detach', connection: this })
  }

  markCut(): void {
    this.#endStatus = 'cut'
  }

  /** Closes the connection, because its client no longer waits for the queued request. */
  skip(): void {
    this.#endStatus = 'skip'
    this.servedConnection?.destroy()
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
    return this.isOpen && this.fd !== undefined && this.#owner.io.isClientGone(this.fd, true)
  }

  measureWaitMs(now: number): number {
    const { queueDelay, loop } = this.#owner
    const waitedMs =
      this.fd === undefined || !this.isOpen ? 0 : queueDelay.measureWaitMs(this.fd, now)
    if (waitedMs > 0 && queueDelay.mayReportWait(now))
      loop.dispatch({ type: 'waited', connection: this })
    return waitedMs > 0 && queueDelay.othersHaveFreeSlots ? waitedMs : 0
  }

  get isAdopted(): boolean {
    return this.seq === ADOPTED_SEQ
  }

  get peerKind(): PeerKind {
    const { settings, io } = this.#owner
    if (settings.proxyProtocol !== 'off') return 'proxyProtocol'
    return this.fd !== undefined && this.isOpen && io.isNear(this.fd) ? 'local' : 'remote'
  }

  /** Implements `kid.gone`. */
  get gone(): AbortSignal {
    this.#clientGoneController ??= new AbortController()
    if (this.#isClientGone) this.#clientGoneController.abort()
    return this.#clientGoneController.signal
  }

  get isGoneSignalUsed(): boolean {
    return this.#clientGoneController !== undefined
  }

  // ConnectionEvents, called by the protocol.

  clientGone(): void {
    this.#isClientGone = true
    this.#clientGoneController?.abort()
  }

  complete(): void {
    if (this.#isComplete || this.#abandonedWork?.hasEnded === false) return
    if (this.#abandonedWork === undefined && this.activity?.isAppWorking(false)) {
      this.#waitForAppWork(this.activity)
      return
    }
    this.#isComplete = true
    if (this.#onEnd !== undefined) {
      this.#owner.openConnections.add(this)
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
    if (!this.#owner.openConnections.delete(this)) return
    // In Node.js 24, streams create a closure that V8 retains until the next major GC, along with
    // the socket and everything it references. So drop these references.
    this.activity = undefined
    this.#abandonedWork = undefined
    this.servedConnection = undefined
    this.lastWork = undefined
    if (this.#owner.openConnections.size === 0) this.#owner.onEmpty()
  }

  /**
   * Completes the connection when the app has finished, or its time is up. Polls, because the end
   * of a response has no event once its socket is closed.
   */
  #waitForAppWork(activity: ConnectionActivity): void {
    const { io } = this.#owner
    const onEnd = () => (this.#hasClosed ? this.closed() : this.complete())
    const work = new AbandonedWork(activity, { onEnd, timers: io })
    this.#abandonedWork = work
    if (Number.isFinite(this.#appDeadline))
      work.endWithin(Math.max(0, this.#appDeadline - io.now()))
    const poll = () => {
      work.checkIfFinished()
      if (!work.hasEnded) io.setTimeout(poll, workPollIntervalMs)
    }
    io.setTimeout(poll, workPollIntervalMs)
  }

  /**
   * Sets the deadline of new work. With one slot, the parent kills the kid if the work takes too
   * long.
   */
  #resetAppDeadline(): void {
    const { settings, io } = this.#owner
    const { killedAfter } = settings
    if (killedAfter !== undefined) this.#appDeadline = io.now() + killedAfter * killDeadlineShare
  }

  /** Clears the connection's timers. Its socket may still be open. */
  #clearTimers(): void {
    const { io, loop } = this.#owner
    loop.overload.onEnd(this.lastWork?.state === 'runs' ? this.lastWork : undefined)
    io.clearTimeout(this.#firstByteTimer)
    io.clearTimeout(this.#connectionTimer)
    io.clearTimeout(this.lastWork?.timer)
    this.isOpen = false
  }

  /**
   * Cuts off a connection that has timed out. With `work`, sends the client an error first if that
   * is still possible.
   */
  #closeOnTimeout(work?: Work): void {
    if (!this.isOpen) return
    // The client has already disconnected.
    if (this.#abandonedWork !== undefined) {
      this.#abandonedWork.endWithin(stopGraceMs)
      return
    }
    this.#appDeadline = Math.min(this.#appDeadline, this.#owner.io.now() + stopGraceMs)
    this.markCut()
    if (work?.refuse(true) !== true) this.servedConnection?.destroy()
  }

  /** Enforces firstByteTimeout. */
  #closeIfSilent(): void {
    // Use the current socket: with TLS it has been replaced by one that counts only decrypted
    // bytes.
    const socket: Socket | undefined = this.servedConnection?.socket
    // If the event loop was blocked, bytes may have arrived unread.
    if (socket === undefined || socket.bytesRead > 0 || socket.destroyed) return
    if (this.fd === undefined || !this.#owner.io.isReadable(this.fd)) this.#closeOnTimeout()
  }
}
