/**
 * A kid's parked connections: tracks whether it has room for more, and notifies protocols when some
 * or all of them must close.
 */

import type { CloseReason } from '../../../protocol/close-reasons.js'
import type { Parking } from '../contract.js'
import type { Scheduler } from '../scheduler/types.js'
import type { QueueDelay } from './queue-delay.js'
import type { World } from './world.js'

/** Delay before the excess is closed, in which a new connection may send its first request. */
const trimDelayMs = 10
/** Above this share of the limit, responses close their connections. */
const softLimitShare = 0.9
/**
 * How many connections one `rebalance` closes. A proxy opens a new one only when its pool is empty.
 */
const closesPerRebalance = 8
/** How many idle connections `trim` keeps. A proxy is most likely to use the latest ones next. */
const keptAfterTrim = 2

interface ParkingParts {
  readonly world: World
  readonly scheduler: Scheduler
  readonly delays: QueueDelay
  /** Aborted when the kid starts to drain. */
  readonly signal: AbortSignal
  readonly maxKids: number
  /** How many connections may be parked now. */
  readonly getLimit: () => number
}

export class ParkedConnections implements Parking {
  readonly maxKids: number
  /** Set by the parent's command `closing`. */
  isStopping = false
  /** Set by the scoreboard. */
  countClose: (reason: CloseReason) => void = () => {}
  readonly #unparkListeners = new Set<() => void>()
  readonly #excessListeners = new Set<(excess: number) => void>()
  readonly #drainPollListeners = new Set<() => void>()
  readonly #scheduler: Scheduler
  readonly #delays: QueueDelay
  readonly #signal: AbortSignal
  readonly #getLimit: () => number
  readonly #world: World
  #timer: object | undefined
  #toRebalance = 0
  /** Cached, because every response reads it. */
  #softLimit: number

  constructor({ world, scheduler, delays, signal, maxKids, getLimit }: ParkingParts) {
    this.maxKids = maxKids
    this.#world = world
    this.#scheduler = scheduler
    this.#delays = delays
    this.#signal = signal
    this.#getLimit = getLimit
    this.#softLimit = getLimit() * softLimitShare
  }

  // Called by protocols.

  get isDraining(): boolean {
    return this.#signal.aborted
  }

  get isRebalancing(): boolean {
    return this.#toRebalance > 0
  }

  get isNearParkedLimit(): boolean {
    return this.#scheduler.parked >= this.#softLimit
  }

  get isOverfull(): boolean {
    const { rules, working } = this.#scheduler
    return rules.isUnbounded && working > rules.slots && this.#delays.othersHaveRoom
  }

  onRebalanced(): void {
    this.#toRebalance--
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

  // Called by the kid.

  /** Stops further parking, because the server is about to stop. */
  close(): void {
    this.isStopping = true
  }

  /** Closes all parked connections. */
  unpark(): void {
    for (const listener of [...this.#unparkListeners]) listener()
  }

  /** Lets protocols close the connections that have become idle during the drain. */
  pollDrain(): void {
    for (const listener of this.#drainPollListeners) listener()
  }

  /** The parent wants some clients to move to other kids. Repeated requests do not add up. */
  rebalance(): void {
    this.#toRebalance = closesPerRebalance
  }

  /** Closes most idle connections, so that a proxy has to open a new one soon. */
  trim(): void {
    this.#closeBeyond(keptAfterTrim)
  }

  /** Call this when a connection is parked or accepted. */
  checkLimit(): void {
    const limit = this.#getLimit()
    this.#softLimit = limit * softLimitShare
    if (this.#scheduler.parked > limit) {
      this.#timer ??= this.#world.setTimeout(this.#notifyOfExcess, trimDelayMs)
    }
  }

  readonly #notifyOfExcess = (): void => {
    this.#timer = undefined
    this.#closeBeyond(this.#getLimit())
  }

  #closeBeyond(limit: number): void {
    const excess = this.#scheduler.parked - this.#scheduler.waiting - limit
    if (excess > 0) for (const listener of this.#excessListeners) listener(excess)
  }
}
