/**
 * Limits the number of parked connections, and notifies protocols when some or all of them must
 * close.
 */

import type { Scheduler } from '../scheduler/types.js'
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

export class ParkedLimit {
  /** Called when all parked connections must close. */
  readonly unparkListeners = new Set<() => void>()
  /** Called with the number of connections over the limit. */
  readonly excessListeners = new Set<(excess: number) => void>()
  readonly #scheduler: Scheduler
  readonly #getLimit: () => number
  readonly #world: World
  #timer: object | undefined
  #isClosing = false
  #toRebalance = 0
  /**
   * From this many parked connections on, responses close their connections. Cached, because every
   * response reads it.
   */
  softLimit: number

  constructor(world: World, scheduler: Scheduler, getLimit: () => number) {
    this.#world = world
    this.#scheduler = scheduler
    this.#getLimit = getLimit
    this.softLimit = getLimit() * softLimitShare
  }

  /** Stops further parking, because the server is about to stop. */
  close(): void {
    this.#isClosing = true
    this.softLimit = 0
  }

  /** The parent wants some clients to move to other kids. Repeated requests do not add up. */
  rebalance(): void {
    this.#toRebalance = closesPerRebalance
  }

  /**
   * Whether the next response should close its connection for rebalancing. Each true result is
   * counted.
   */
  takeRebalance(): boolean {
    if (this.#toRebalance === 0) return false
    this.#toRebalance--
    return true
  }

  /** Closes most idle connections, so that a proxy has to open a new one soon. */
  trim(): void {
    this.#closeBeyond(keptAfterTrim)
  }

  /** Call this when a connection is parked or accepted. */
  checkLimit(): void {
    const limit = this.#getLimit()
    if (!this.#isClosing) this.softLimit = limit * softLimitShare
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
    if (excess > 0) for (const listener of this.excessListeners) listener(excess)
  }
}
