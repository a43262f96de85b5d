/**
 * Measures how long a request waited because this kid was busy, and tracks whether other kids had
 * room.
 */

import type { World } from './world.js'

/** Shorter waits are ignored, because TCP_INFO ages have a resolution of up to 10 ms. */
const longWait = 10
/**
 * Requests that are read in the same event loop turn share one delay, so one measurement per
 * millisecond is enough.
 */
const lookEvery = 1
/** How often to sample the kid's CPU wait time. A sample takes 13 us on a loaded machine. */
const noteEvery = 20
/** How long the parent's `room` command stays valid, and how often the kid may prompt one. */
const roomLasts = 1_000
const askEvery = 100

interface Note {
  readonly at: number
  readonly coreWait: number
}

export class Delays {
  readonly #world: World
  #roomUntil = Number.NEGATIVE_INFINITY
  #askedAt = Number.NEGATIVE_INFINITY
  #lookedAt = Number.NEGATIVE_INFINITY
  /** The last two samples of the kid's total CPU wait time. */
  #latest: Note
  #before: Note

  constructor(world: World) {
    this.#world = world
    this.#latest = { at: world.now(), coreWait: world.coreWait() }
    this.#before = this.#latest
  }

  /** Handles the parent's `room` command: other kids have had free slots for a while. */
  room(): void {
    this.#roomUntil = this.#world.now() + roomLasts
  }

  /** Whether other kids had free slots recently. */
  get haveOthersRoom(): boolean {
    return this.#world.now() < this.#roomUntil
  }

  /** Whether to report a wait now, which prompts the parent to send `room`. Rate-limited. */
  mayAsk(now: number): boolean {
    if (this.haveOthersRoom || now - this.#askedAt < askEvery) return false
    this.#askedAt = now
    return true
  }

  /**
   * How many milliseconds the request that starts on this connection has waited. Returns 0 for a
   * short wait, or if another request has just been measured.
   */
  of(fd: number, now: number): number {
    if (now - this.#lookedAt < lookEvery) return 0
    this.#lookedAt = now
    const age = this.#world.agesOf(fd).received
    const isDue = now - this.#latest.at >= noteEvery
    if (age < longWait && !isDue) return 0
    const coreWait = this.#world.coreWait()
    // Subtract the time spent waiting for a CPU, which any other kid would have lost too.
    const then = this.#latest.at <= now - age ? this.#latest : this.#before
    const waited = age - (coreWait - then.coreWait)
    if (isDue) {
      this.#before = this.#latest
      this.#latest = { at: now, coreWait }
    }
    return waited >= longWait ? waited : 0
  }
}
