/**
 * A kid's parked connections: tracks whether it has room for more, and notifies protocols when some
 * or all of them must close.
 */

import type { CloseReason } from '../../../protocol/close-reasons.js'
import type { DrainProgress, Parking } from '../contract.js'
import { runInFreshContext } from '../handler/fresh-context.js'
import type { Scheduler } from '../scheduler/types.js'
import type { KidIo } from './kid-io.js'
import type { QueueDelay } from './queue-delay.js'

/** Delay before the excess is closed, in which a new connection may send its first request. */
const trimDelayMs = 10
/** Above this share of the limit, responses close their connections. */
const softLimitFraction = 0.9
/**
 * How many connections one `rebalance` closes. A proxy opens a new one only when its pool is empty.
 */
const closesPerRebalance = 8
/**
 * How many idle connections `closeMostIdle` keeps. A proxy is most likely to use the latest ones
 * next.
 */
const connectionsKeptAfterTrim = 2

interface ParkingDependencies {
  readonly io: KidIo
  readonly scheduler: Scheduler
  readonly queueDelay: QueueDelay
  /** Aborted when the kid starts to drain. */
  readonly signal: AbortSignal
  readonly maxKids: number
  /** How many connections may be parked now. */
  readonly getParkedLimit: () => number
}

export class ParkedConnections implements Parking {
  readonly maxKids: number
  /** A copy of `signal.aborted`, which is a slow getter, because every response reads it. */
  isDraining: boolean
  isPredraining = false
  /** Set by the parent's command `closing`. */
  isStopping = false
  /** These five are set at each poll of the drain. */
  isPastStallDeadline = false
  isPastLingerDeadline = false
  isPastInputDeadline = false
  isPastGraceDeadline = false
  hasNoTimeForRequests = false
  /** Set by the scoreboard. */
  countClose: (reason: CloseReason) => void = () => {}
  readonly #unparkListeners = new Set<() => void>()
  readonly #excessListeners = new Set<(excess: number) => void>()
  readonly #predrainListeners = new Set<() => void>()
  readonly #drainPollListeners = new Set<() => void>()
  readonly #scheduler: Scheduler
  readonly #queueDelay: QueueDelay
  readonly #getParkedLimit: () => number
  readonly #io: KidIo
  #trimTimer: object | undefined
  #remainingRebalanceCloses = 0
  #leftToKernelCount = 0
  /** Cached, because every response reads it. */
  #softLimit: number

  constructor({ io, scheduler, queueDelay, signal, maxKids, getParkedLimit }: ParkingDependencies) {
    this.maxKids = maxKids
    this.#io = io
    this.#scheduler = scheduler
    this.#queueDelay = queueDelay
    this.isDraining = signal.aborted
    signal.addEventListener('abort', () => {
      this.isDraining = true
    })
    this.#getParkedLimit = getParkedLimit
    this.#softLimit = getParkedLimit() * softLimitFraction
  }

  // Called by protocols.

  get isRebalancing(): boolean {
    return this.#remainingRebalanceCloses > 0
  }

  get isNearParkedLimit(): boolean {
    return this.#scheduler.parkedCount >= this.#softLimit
  }

  get isOverfull(): boolean {
    const { rules, activeConnectionCount } = this.#scheduler
    return (
      rules.isUnbounded &&
      activeConnectionCount > rules.slots &&
      this.#queueDelay.othersHaveFreeSlots
    )
  }

  onRebalanced(): void {
    this.#remainingRebalanceCloses--
  }

  onUnpark(listener: () => void): void {
    this.#unparkListeners.add(listener)
  }

  onExcess(listener: (excess: number) => void): void {
    this.#excessListeners.add(listener)
  }

  onDrainPoll(listener: () => void): void {
    this.#drainPollListeners.add(listener)
  }

  onPredrain(listener: () => void): void {
    this.#predrainListeners.add(listener)
  }

  countLeftToKernel(): void {
    this.#leftToKernelCount++
  }

  // Called by the kid.

  /** How often `countLeftToKernel` was called since the last call of this method. */
  takeLeftToKernelCount(): number {
    const count = this.#leftToKernelCount
    this.#leftToKernelCount = 0
    return count
  }

  /** Stops further parking, because the server is about to stop. */
  stopParking(): void {
    this.isStopping = true
  }

  /** Closes all parked connections. */
  closeAllParked(): void {
    for (const listener of [...this.#unparkListeners]) listener()
  }

  /** Lets protocols close the connections that have become idle during the drain. */
  pollDrain(progress: DrainProgress): void {
    Object.assign(this, progress)
    for (const listener of this.#drainPollListeners) listener()
  }

  /** The parent wants some clients to move to other kids. Repeated requests do not add up. */
  rebalance(): void {
    this.#remainingRebalanceCloses = Math.max(this.#remainingRebalanceCloses, closesPerRebalance)
  }

  /**
   * Moves all clients to other kids, each after its next response. This is not a drain yet, in which
   * a new HTTP/2 session would get GOAWAY before its first request.
   */
  closeAfterResponses(): void {
    this.#remainingRebalanceCloses = Number.POSITIVE_INFINITY
  }

  beginPredrain(): void {
    this.isPredraining = true
    for (const listener of this.#predrainListeners) listener()
  }

  /** Closes most idle connections, so that a proxy has to open a new one soon. */
  closeMostIdle(): void {
    this.#closeAboveLimit(connectionsKeptAfterTrim)
  }

  /** Closes all idle keep-alive connections now, whatever `drainGrace` says. */
  closeAllIdle(): void {
    this.#closeAboveLimit(0)
  }

  /** Call this when a connection is parked or accepted. */
  checkLimit(): void {
    const limit = this.#getParkedLimit()
    this.#softLimit = limit * softLimitFraction
    if (this.#scheduler.parkedCount > limit) {
      this.#trimTimer ??= this.#io.setTimeout(this.#notifyOfExcess, trimDelayMs)
    }
  }

  readonly #notifyOfExcess = (): void => {
    this.#trimTimer = undefined
    runInFreshContext(() => this.#closeAboveLimit(this.#getParkedLimit()))
  }

  #closeAboveLimit(limit: number): void {
    const excess = this.#scheduler.parkedCount - this.#scheduler.waitingCount - limit
    if (excess > 0) for (const listener of this.#excessListeners) listener(excess)
  }
}
