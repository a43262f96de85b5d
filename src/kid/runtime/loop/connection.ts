/** The runtime's side of one connection: its scheduler record, its slot and its completion. */

import { ADOPTED_SEQ } from '../../../protocol/limits.js'
import { AbandonedWork } from '../abandoned-work.js'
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
import { keepSlot, returnSlot } from '../scheduler/scheduler.js'
import type * as scheduler from '../scheduler/types.js'
import { ConnectionTimeouts, hasConnectionTimeouts } from './connection-timeouts.js'
import type { JournalWriter } from './journal-writer.js'
import type { KidIo } from './kid-io.js'
import type { OverloadControl } from './overload.js'
import type { ParkedConnections } from './parked-connections.js'
import type { QueueDelay } from './queue-delay.js'
import type { KidStartupInfo } from './startup-info.js'
import type { StatusWriter } from './status-writer.js'

/** How often to check whether the app has finished its work for a client that has disconnected. */
const workPollIntervalMs = 10

/**
 * A connection moves only forward, and most skip `detached`.
 * - `open`: the scheduler counts it.
 * - `detached`: it has released its slot for good, and goes on.
 * - `complete`: its end has been reported. Its socket may still linger.
 * - `closed`: its resources are released.
 */
type Phase = 'open' | 'detached' | 'complete' | 'closed'

/** State shared by all connections of a kid. */
export interface ConnectionOwner {
  readonly loop: {
    readonly scheduler: scheduler.Scheduler
    readonly overload: OverloadControl
    readonly statusWriter: StatusWriter
    readonly journal?: JournalWriter | undefined
    dispatch(event: scheduler.Event): void
    requestSlot(connection: Connection, work: Work): void
    isAboutToStart(work: Work): boolean
  }
  readonly io: KidIo
  readonly settings: KidStartupInfo['settings']
  readonly queueDelay: QueueDelay
  readonly parking: ParkedConnections
  /** All connections that are not detached, plus completed ones whose sockets are still open. */
  readonly openConnections: ArraySet<Connection>
  /** Called whenever `openConnections` becomes empty. */
  readonly onEmpty: () => void
  /** How many units of work have ended. */
  endedWorkCount: number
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
  recordedResume: scheduler.RecordedResume | undefined

  readonly listener: KidListener
  readonly parking: Parking
  readonly acceptedAt: number
  /** The protocol's side of the connection. Set by `start`. */
  servedConnection: ServedConnection | undefined
  /** Set by the first periodic check, so that the next one knows that the connection is not new. */
  wasChecked = false
  activity: ConnectionActivity | undefined
  /** The unit of work that started last. */
  lastWork: Work | undefined
  /** Set by `maxPerClient`, which counts the connection until it is complete. */
  onComplete: (() => void) | undefined
  /** Set by `maxPerClient`. Returns the function that unlocks, or undefined at the limit. */
  lockLargeBuffer: (() => (() => void) | undefined) | undefined
  #unlockLargeBuffer: (() => void) | undefined
  readonly #fd: number | undefined
  readonly #owner: ConnectionOwner
  readonly #timeouts: ConnectionTimeouts | undefined
  #phase: Phase = 'open'
  /** The latest work is still in its synchronous call, and has not been reported to the parent. */
  #isUnreported = false
  /** Whether the connection's initial work is still running. */
  #isInitialWork = true
  #isStarting = false
  /** Called when a detached connection is complete. */
  #onEnd: (() => void) | undefined
  /** The status with which the end is reported. */
  #endStatus: scheduler.EndStatus['type'] = 'done'
  /** Set if the app was still working when the client disconnected. Completion waits for it. */
  #abandonedWork: AbandonedWork | undefined
  #mayWaitForApp = true
  /** The socket closed while completion was waiting for the app. */
  #hasClosed = false
  #clientGoneController: AbortController | undefined
  #isClientGone = false
  /** The owner's count when the latest work began. */
  #endedWorkCountAtStart = -1

  constructor(owner: ConnectionOwner, seq: number, listener: KidListener, fd: number | undefined) {
    this.#owner = owner
    this.seq = seq
    this.listener = listener
    this.parking = owner.parking
    this.#fd = fd
    const { io, settings } = owner
    this.acceptedAt = io.now()
    if (hasConnectionTimeouts(settings)) this.#timeouts = new ConnectionTimeouts(this, io, settings)
  }

  /** Undefined once the socket is destroyed, because another client may get the same number. */
  get fd(): number | undefined {
    const isClosed = this.#phase === 'closed' || this.servedConnection?.socket?.destroyed
    return isClosed ? undefined : this.#fd
  }

  get isOpen(): boolean {
    return this.#phase === 'open'
  }

  /** Whether no work of the kid has ended since this connection's latest began. */
  get hasSeenNoWorkEnd(): boolean {
    return this.#endedWorkCountAtStart === this.#owner.endedWorkCount
  }

  /** Stays true after the connection is complete. */
  get isDetached(): boolean {
    return this.#onEnd !== undefined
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
    this.#timeouts?.start(this.#isInitialWork)
    // Start last, because the handler may detach the connection at once.
    this.#isStarting = true
    servedConnection.start(this)
    this.#isStarting = false
  }

  // Called by the protocol.

  acquire(work: Work): void {
    const { loop } = this.#owner
    if (!this.isOpen) {
      work.begin()
      return
    }
    work.state = 'waits'
    loop.overload.onRequest(this, work)
    loop.requestSlot(this, work)
    if (work.state === 'waits') this.#timeouts?.onWorkQueued(work)
  }

  /** Called by the loop when the work has been assigned a slot. */
  beginWork(work: Work): void {
    this.#timeouts?.onWorkStart(work)
    work.state = 'runs'
    this.#owner.loop.overload.onStart(work)
    this.lastWork = work
    this.#endedWorkCountAtStart = this.#owner.endedWorkCount
    // Most work finishes synchronously, and then the parent need not know about it.
    this.#isUnreported = true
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
    this.#timeouts?.onAsyncWork(work)
  }

  /** Reports the current work to the parent, unless that has been done. */
  reportRunning(): void {
    if (!this.#isUnreported) return
    this.#isUnreported = false
    const { scheduler, statusWriter, journal } = this.#owner.loop
    if (journal?.recordResume(this)) return
    keepSlot(scheduler, this)
    statusWriter.scheduleReport('later')
  }

  release(work?: Work): void {
    const { loop, parking } = this.#owner
    const state = work === undefined ? 'runs' : work.state
    if (work === undefined) {
      if (!this.#isInitialWork) return
      this.#isInitialWork = false
    } else work.state = 'over'
    if (work !== undefined && state === 'runs') this.#owner.endedWorkCount++
    this.#timeouts?.onWorkEnd(work)
    if (!this.isOpen || state === 'over') return
    loop.overload.onEnd(state === 'runs' ? work : undefined)
    if (state === 'waits') {
      loop.dispatch({ type: 'withdraw', connection: this, work: work as Work })
      return
    }
    // Synchronous work leaves the connection parked, as it was before.
    const wasSynchronous = this.#isUnreported
    this.#isUnreported = false
    if (!returnSlot(loop.scheduler, this) && !loop.journal?.recordPark(this))
      loop.dispatch({ type: 'end', connection: this, wasSynchronous: this.#isStarting })
    if (!wasSynchronous) parking.checkLimit()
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
    this.#leaveOpenPhase('detached')
    this.#owner.loop.dispatch({ type: 'detach', connection: this })
  }

  /** Closes the connection, and does not wait for the app to end its response. */
  destroy(): void {
    this.#mayWaitForApp = false
    this.#abandonedWork?.endWithin(0)
    this.servedConnection?.destroy()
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
    const { loop } = this.#owner
    return loop.isAboutToStart(work) || loop.overload.onClientClosed(this, work)
  }

  /**
   * Whether the client has reset the connection, or closed it a while after sending its request.
   */
  get hasGivenUp(): boolean {
    return this.isOpen && this.fd !== undefined && this.#owner.io.isClientGone(this.fd, true)
  }

  measureWaitMs(now: number): number {
    const { queueDelay, loop } = this.#owner
    const { fd } = this
    const waitedMs = fd === undefined || !this.isOpen ? 0 : queueDelay.measureWaitMs(fd, now)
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

  claimLargeBuffer(): boolean {
    // The free slot would be of no use, and each slow client would keep a process outside the pool.
    if (this.#owner.settings.servesOneConnection) return false
    if (this.lockLargeBuffer === undefined) return true
    this.#unlockLargeBuffer ??= this.lockLargeBuffer()
    return this.#unlockLargeBuffer !== undefined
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
    if (this.#phase === 'complete' || this.#phase === 'closed') return
    if (this.#abandonedWork?.hasEnded === false) return
    if (this.#mayWaitForApp && this.activity?.isAppWorking(false)) {
      this.#mayWaitForApp = false
      this.#waitForAppWork(this.activity)
      return
    }
    this.onComplete?.()
    if (this.#phase === 'detached') {
      this.#phase = 'complete'
      this.#owner.openConnections.add(this)
      this.#onEnd?.()
      return
    }
    this.#leaveOpenPhase('complete')
    this.#owner.loop.dispatch({ type: 'over', connection: this, outcome: this.#endStatus })
  }

  closed(): void {
    this.complete()
    if (this.#phase !== 'complete') {
      this.#hasClosed = true
      return
    }
    this.#phase = 'closed'
    this.#unlockLargeBuffer?.()
    this.#owner.openConnections.delete(this)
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
    this.#timeouts?.onAbandoned(work)
    const poll = () => {
      work.checkIfFinished()
      if (!work.hasEnded) io.setTimeout(poll, workPollIntervalMs)
    }
    io.setTimeout(poll, workPollIntervalMs)
  }

  #leaveOpenPhase(next: 'detached' | 'complete'): void {
    const lastWork = this.lastWork?.state === 'runs' ? this.lastWork : undefined
    // A response with `Connection: close` ends with its connection.
    if (lastWork !== undefined && this.#abandonedWork === undefined) this.#owner.endedWorkCount++
    this.#owner.loop.overload.onEnd(lastWork)
    this.#timeouts?.stop()
    this.#phase = next
  }
}
