/**
 * Measures how long a request waited because this kid was busy, and tracks whether other kids had
 * room.
 */

import type { World } from './world.js'

/** Shorter waits are ignored, because TCP_INFO ages have a resolution of up to 10 ms. */
const minWaitMs = 10
/**
 * Requests that are read in the same event loop turn share one delay, so one measurement per
 * millisecond is enough.
 */
const measureIntervalMs = 1
/** How often to sample the kid's CPU wait time. A sample takes 13 us on a loaded machine. */
const sampleIntervalMs = 20
/** How long the parent's `room` command stays valid, and how often the kid may prompt one. */
const roomValidMs = 1_000
const askIntervalMs = 100

interface CpuWaitSample {
  readonly at: number
  readonly cpuWaitMs: number
}

export class QueueDelay {
  readonly #world: World
  #roomUntil = Number.NEGATIVE_INFINITY
  #askedAt = Number.NEGATIVE_INFINITY
  #measureAt = Number.NEGATIVE_INFINITY
  /** The last two samples of the kid's total CPU wait time. */
  #latestSample: CpuWaitSample
  #previousSample: CpuWaitSample

  constructor(world: World) {
    this.#world = world
    this.#latestSample = { at: world.now(), cpuWaitMs: world.cpuWaitMs() }
    this.#previousSample = this.#latestSample
  }

  /** Handles the parent's `room` command: other kids have had free slots for a while. */
  onRoom(): void {
    this.#roomUntil = this.#world.now() + roomValidMs
  }

  /** Whether other kids had free slots recently. */
  get othersHaveRoom(): boolean {
    return this.#world.now() < this.#roomUntil
  }

  /** Whether to report a wait now, which prompts the parent to send `room`. Rate-limited. */
  mayAsk(now: number): boolean {
    if (this.othersHaveRoom || now - this.#askedAt < askIntervalMs) return false
    this.#askedAt = now
    return true
  }

  /**
   * How many milliseconds the request that starts on this connection has waited, divided by the
   * time scale. Returns 0 for a short wait, or if another request has just been measured.
   */
  measureMs(fd: number, now: number): number {
    if (now < this.#measureAt) return 0
    const ageMs = this.#world.tcpAgesOf(fd).received
    // The next requests arrived later, so their waits stay short for at least the difference.
    this.#measureAt = now + Math.max(measureIntervalMs, minWaitMs - Math.max(0, ageMs))
    const isDue = now - this.#latestSample.at >= sampleIntervalMs
    if (ageMs < minWaitMs && !isDue) return 0
    const cpuWaitMs = this.#world.cpuWaitMs()
    // Subtract the time spent waiting for a CPU, which any other kid would have lost too.
    const baseline =
      this.#latestSample.at <= now - ageMs ? this.#latestSample : this.#previousSample
    const waitedMs = ageMs - (cpuWaitMs - baseline.cpuWaitMs)
    if (isDue) {
      this.#previousSample = this.#latestSample
      this.#latestSample = { at: now, cpuWaitMs }
    }
    const scaledMs = waitedMs / this.#world.timeScale
    return scaledMs >= minWaitMs ? scaledMs : 0
  }
}
