/**
 * Arrival processes that schedule the load client's connections, one for each kind of load. Pure.
 * Times are in microseconds.
 */

import type { ArrivalPlan } from '../lab/lab-load.js'

/** A schedule that the client polls in every iteration of its loop. */
export interface Arrivals {
  /**
   * When the next connection is due. Infinity if another must end first, or if the load is over.
   */
  next(): number
  /** Consumes the connection that is due, and returns its scheduled start time. */
  take(now: number): number
  /** Reports that a connection has ended. */
  ended(now: number, ok: boolean): void
}

/** Delay after a failure, so that a refused client does not retry in a tight loop. */
const failureDelayUs = 1_000

/** Creates the schedule for a plan. No connection is due at or after `start + duration`. */
export function createArrivals(
  plan: ArrivalPlan,
  start: number,
  duration: number,
  random: () => number,
): Arrivals {
  const end = start + duration
  switch (plan.kind) {
    case 'loop':
      return new ClosedLoopArrivals(plan.clients, plan.gapUs, start, end)
    case 'poisson':
      return new PoissonArrivals(plan.rate, start, end, random)
    case 'burst':
      return new BurstArrivals(plan.size, plan.gapUs, start, end)
  }
}

class ClosedLoopArrivals implements Arrivals {
  /**
   * When each idle client reconnects, earliest first. All wait equally long, except after failures.
   */
  readonly #due: number[]
  readonly #gap: number
  readonly #end: number

  constructor(clients: number, gap: number, start: number, end: number) {
    this.#due = new Array<number>(clients).fill(start)
    this.#gap = gap
    this.#end = end
  }

  next(): number {
    const due = this.#due[0]
    return due === undefined || due >= this.#end ? Number.POSITIVE_INFINITY : due
  }

  take(now: number): number {
    this.#due.shift()
    // A closed loop has no fixed schedule, so a connection is never behind.
    return now
  }

  ended(now: number, ok: boolean): void {
    this.#due.push(now + (ok ? this.#gap : Math.max(this.#gap, failureDelayUs)))
  }
}

class PoissonArrivals implements Arrivals {
  readonly #rate: number
  readonly #end: number
  readonly #random: () => number
  #due: number

  constructor(rate: number, start: number, end: number, random: () => number) {
    this.#rate = rate
    this.#end = end
    this.#random = random
    this.#due = start + this.#gap()
  }

  #gap(): number {
    return (-Math.log(1 - this.#random()) / this.#rate) * 1e6
  }

  next(): number {
    return this.#due >= this.#end ? Number.POSITIVE_INFINITY : this.#due
  }

  take(): number {
    const due = this.#due
    this.#due += this.#gap()
    return due
  }

  ended(): void {}
}

class BurstArrivals implements Arrivals {
  readonly #size: number
  readonly #gap: number
  readonly #end: number
  #due: number
  /** When the current burst started. */
  #startedAt = 0
  #remaining: number
  #open = 0

  constructor(size: number, gap: number, start: number, end: number) {
    this.#size = size
    this.#gap = gap
    this.#end = end
    this.#due = start
    this.#remaining = size
  }

  next(): number {
    // Always complete a burst that has started, even after the end of the load.
    if (this.#remaining > 0 && this.#remaining < this.#size) return this.#due
    if (this.#remaining === 0 || this.#due >= this.#end) return Number.POSITIVE_INFINITY
    return this.#due
  }

  take(now: number): number {
    if (this.#remaining === this.#size) this.#startedAt = now
    this.#remaining--
    this.#open++
    return this.#startedAt
  }

  ended(now: number): void {
    this.#open--
    if (this.#open > 0 || this.#remaining > 0) return
    this.#remaining = this.#size
    this.#due = now + this.#gap
  }
}
