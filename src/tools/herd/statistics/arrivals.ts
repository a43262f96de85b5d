/**
 * Arrival processes that schedule the load client's connections, one for each kind of load. Pure.
 * Times are in microseconds.
 */

import type { ArrivalPlan } from '../lab/lab-load.js'

/** A schedule that the client polls in every iteration of its loop. */
export interface ArrivalSchedule {
  /**
   * When the next connection is due. Infinity if another must end first, or if the load is over.
   */
  nextDueTime(): number
  /** Consumes the connection that is due, and returns its scheduled start time. */
  takeDueArrival(now: number): number
  /** Reports that a connection has ended. */
  onConnectionEnded(now: number, ok: boolean): void
}

/** Delay after a failure, so that a refused client does not retry in a tight loop. */
const failureDelayUs = 1_000

/** Creates the schedule for a plan. No connection is due at or after `start + duration`. */
export function createArrivals(
  plan: ArrivalPlan,
  start: number,
  duration: number,
  random: () => number,
): ArrivalSchedule {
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

class ClosedLoopArrivals implements ArrivalSchedule {
  /**
   * When each idle client reconnects, earliest first. All wait equally long, except after failures.
   */
  readonly #dueTimes: number[]
  readonly #gapUs: number
  readonly #endTime: number

  constructor(clients: number, gap: number, start: number, end: number) {
    this.#dueTimes = new Array<number>(clients).fill(start)
    this.#gapUs = gap
    this.#endTime = end
  }

  nextDueTime(): number {
    const dueTime = this.#dueTimes[0]
    return dueTime === undefined || dueTime >= this.#endTime ? Number.POSITIVE_INFINITY : dueTime
  }

  takeDueArrival(now: number): number {
    this.#dueTimes.shift()
    // A closed loop has no fixed schedule, so a connection is never behind.
    return now
  }

  onConnectionEnded(now: number, ok: boolean): void {
    this.#dueTimes.push(now + (ok ? this.#gapUs : Math.max(this.#gapUs, failureDelayUs)))
  }
}

class PoissonArrivals implements ArrivalSchedule {
  readonly #ratePerSecond: number
  readonly #endTime: number
  readonly #random: () => number
  #dueTime: number

  constructor(rate: number, start: number, end: number, random: () => number) {
    this.#ratePerSecond = rate
    this.#endTime = end
    this.#random = random
    this.#dueTime = start + this.#gapUs()
  }

  #gapUs(): number {
    return (-Math.log(1 - this.#random()) / this.#ratePerSecond) * 1e6
  }

  nextDueTime(): number {
    return this.#dueTime >= this.#endTime ? Number.POSITIVE_INFINITY : this.#dueTime
  }

  takeDueArrival(): number {
    const dueTime = this.#dueTime
    this.#dueTime += this.#gapUs()
    return dueTime
  }

  onConnectionEnded(): void {}
}

class BurstArrivals implements ArrivalSchedule {
  readonly #burstSize: number
  readonly #gapUs: number
  readonly #endTime: number
  #burstDueTime: number
  /** When the current burst started. */
  #startedAt = 0
  #remainingInBurst: number
  #openConnectionCount = 0

  constructor(size: number, gap: number, start: number, end: number) {
    this.#burstSize = size
    this.#gapUs = gap
    this.#endTime = end
    this.#burstDueTime = start
    this.#remainingInBurst = size
  }

  nextDueTime(): number {
    if (this.#remainingInBurst === 0) return Number.POSITIVE_INFINITY
    // Always complete a burst that has started, even after the end of the load.
    const isDue = this.#remainingInBurst < this.#burstSize || this.#burstDueTime < this.#endTime
    return isDue ? this.#burstDueTime : Number.POSITIVE_INFINITY
  }

  takeDueArrival(now: number): number {
    if (this.#remainingInBurst === this.#burstSize) this.#startedAt = now
    this.#remainingInBurst--
    this.#openConnectionCount++
    return this.#startedAt
  }

  onConnectionEnded(now: number): void {
    this.#openConnectionCount--
    if (this.#openConnectionCount > 0 || this.#remainingInBurst > 0) return
    this.#remainingInBurst = this.#burstSize
    this.#burstDueTime = now + this.#gapUs
  }
}
